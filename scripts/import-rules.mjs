// Checks the import rules that neither the compiler nor oxlint can express (decisions/0004-import-rules.md):
//
// - A package imports its own files by relative path, and the dependencies in its package.json by name.
// - Its tests may also import every package below it, and the development dependencies of the repository.
// - `server`, `distrokv` and `cli` import the simulator only through its light entry points, and only from certain files.
// - Inside `lsm`, `kv` and `server`, a folder imports only from lower layers.
// - No file imports itself through other files.
//
// Type imports count for all of these. tests/repo/conventions.test.ts checks which packages may depend on which.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/**
 * Matches `import … from 'x'`, `export … from 'x'`, `import 'x'` and `import('x')` as oxfmt formats them. A backtick
 * ends a match, so that it cannot run from an exported declaration into a code example in a comment.
 */
const importPattern = /^(?:import|export)\s(?:[^'";`]*?\sfrom\s)?'([^']+)'|\bimport\('([^']+)'\)/gm;

/**
 * The layers inside a package, lowest first. Each lists folders, subfolders, or files of the package's root. Anything that is not
 * listed forms the top layer. Entries of one layer may import each other only in the lowest and the top layer.
 */
const layersByPackage = {
  '@distrokv/lsm': [
    ['api', 'engine.ts', 'errors.ts', 'fail-stop.ts', 'file-names.ts', 'options.ts', 'pages.ts'],
    ['keys'],
    ['log', 'memtable', 'table'],
    ['tree'],
    ['row-cache'],
    ['read'],
    ['compaction'],
    ['write'],
    ['tools'],
  ],
  '@distrokv/kv': [
    ['arguments', 'common', 'errors'],
    ['codecs'],
    ['api'],
    ['order'],
    ['session'],
    ['requests'],
    ['spaces'],
    ['coordination', 'parts', 'indexes/definition'],
    ['indexes/entries'],
    ['indexes/calls'],
    ['indexes/migration'],
    ['indexes/commands', 'transactions'],
    ['queue/common'],
    ['queue/calls', 'queue/groups'],
    ['queue/inspect'],
    ['queue/attempts'],
    ['queue/steps'],
    ['queue/worker'],
    ['queue'],
  ],
  '@distrokv/server': [
    ['common'],
    ['consensus/raft-log'],
    ['consensus/replica'],
    ['consensus/peers'],
    ['consensus/snapshot'],
    ['consensus/membership'],
    ['data-dir'],
    ['data-dir/snapshot'],
    ['data-dir/storage'],
    ['operations/recovery'],
    ['operations/etcd-snapshot'],
    ['operations/backup'],
    ['operations/migration'],
    ['admission'],
    ['api/auth'],
    ['api/audit'],
    ['api'],
    ['http/observability'],
    ['http/gateway'],
    ['http/dashboard'],
    ['http'],
  ],
};

/** The index.ts of `kv` leaves this codec out, so that only its users load the library. */
const CBOR_ENTRY = '@distrokv/kv/cbor';

const SIMULATOR = /^@distrokv\/sim(\/|$)/;

/** For the packages that run members on simulated machines: each entry point of the simulator, and who may import it. */
const simulatorEntriesByPackage = {
  '@distrokv/server': { '@distrokv/sim/world': isTest },
  distrokv: { '@distrokv/sim/world': isTest, '@distrokv/sim/cluster': (file) => isTest(file) || dirname(file) === 'testing' },
  '@distrokv/cli': { '@distrokv/sim/world': isTest },
};

/** Returns one line for each violation, starting with the path of the file. */
export function importViolations(root) {
  const packages = packagesOf(root);
  const devDependencies = Object.keys(manifestOf(root).devDependencies ?? {});
  return packages.flatMap(({ src, name, dependencies }) => {
    const allowedInTests = [...transitiveDependencies(name, packages), ...devDependencies];
    const imports = new Map(sourcesOf(src).map((file) => [file, importsOf(join(src, file))]));
    const forbidden = [...imports].flatMap(([file, specifiers]) =>
      specifiers.flatMap((specifier) => {
        const entries = SIMULATOR.test(specifier) ? simulatorEntriesByPackage[name] : undefined;
        if (entries)
          return entries[specifier]?.(file) ? [] : [[file, `'${specifier}' is a part of the simulator that this file may not use`]];
        const problem = checkImport(specifier, file, isTest(file) ? allowedInTests : dependencies, layersByPackage[name]);
        return problem === undefined ? [] : [[file, `'${specifier}' ${problem}`]];
      }),
    );
    const cycles = findCycles(imports).map((cycle) => [cycle[0], `import cycle: ${cycle.join(' → ')}`]);
    return [...forbidden, ...cycles].map(([file, problem]) => `${relative(root, join(src, file))}: ${problem}`);
  });
}

export function packagesOf(root) {
  return readdirSync(join(root, 'packages'))
    .filter((folder) => existsSync(join(root, 'packages', folder, 'package.json')))
    .map((folder) => {
      const { name, dependencies = {} } = manifestOf(join(root, 'packages', folder));
      return { folder, name, dependencies: Object.keys(dependencies), src: join(root, 'packages', folder, 'src') };
    });
}

function transitiveDependencies(name, packages, found = new Set()) {
  for (const dependency of packages.find((candidate) => candidate.name === name)?.dependencies ?? []) {
    if (!found.has(dependency)) transitiveDependencies(dependency, packages, found.add(dependency));
  }
  return found;
}

/** Describes what is wrong with an import in `file`, a path relative to src/. Returns undefined if it is allowed. */
function checkImport(specifier, file, allowed, layers = []) {
  if (specifier.startsWith('.')) {
    const target = join(dirname(file), specifier);
    if (target.startsWith('..')) return 'is outside the package';
    if (!target.endsWith('.ts')) return 'does not end in .ts';
    if (isTest(file)) return undefined;
    if (isTest(target)) return 'is test code';
    return respectsLayers(file, target, layers) ? undefined : 'is not in a lower layer';
  }
  if (specifier.startsWith('node:')) return undefined; // .oxlintrc.json restricts these.
  const name = specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');
  if (!allowed.includes(name)) return 'is not a dependency of the package';
  if (specifier === CBOR_ENTRY) return undefined;
  return name.startsWith('@distrokv/') && specifier !== name ? "bypasses the package's index.ts" : undefined;
}

function respectsLayers(importer, target, layers) {
  const [fromFolder, toFolder] = [importer, target].map((path) => {
    const [first, second] = path.split(/[/\\]/);
    return layers.flat().includes(`${first}/${second}`) ? `${first}/${second}` : first;
  });
  const [from, to] = [fromFolder, toFolder].map((folder) => {
    const layer = layers.findIndex((folders) => folders.includes(folder));
    return layer < 0 ? layers.length : layer;
  });
  return to < from || (to === from && (fromFolder === toFolder || from === 0 || from === layers.length));
}

/**
 * Returns cycles as paths that start and end with the same file, by depth-first search. Generated code is exempt: each
 * message type and its codec refer to each other.
 */
function findCycles(imports) {
  const cycles = [];
  const finished = new Set();
  const visit = (file, path) => {
    if (path.includes(file)) return void cycles.push([...path.slice(path.indexOf(file)), file]);
    if (finished.has(file) || file.split(/[/\\]/).includes('generated')) return;
    for (const specifier of imports.get(file) ?? []) if (specifier.startsWith('.')) visit(join(dirname(file), specifier), [...path, file]);
    finished.add(file);
  };
  for (const file of [...imports.keys()].sort()) visit(file, []);
  return cycles;
}

function importsOf(file) {
  return [...readFileSync(file, 'utf8').matchAll(importPattern)].map(([, fixed, dynamic]) => fixed ?? dynamic);
}

/** Lists the TypeScript files below `folder`, as relative paths. */
export function sourcesOf(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { recursive: true }).filter((file) => file.endsWith('.ts'));
}

function isTest(file) {
  return file.endsWith('.test.ts') || file.split(/[/\\]/).includes('test-support');
}

function manifestOf(folder) {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
}
