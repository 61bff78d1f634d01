// Checks the repository conventions that neither the compiler nor the linter enforces, like TigerBeetle's "tidy" tests.
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../../', import.meta.url));

/** The package layering. Each package may depend on `base` and on the packages listed for it. */
const allowedDependencies: Readonly<Record<string, readonly string[]>> = {
  base: [],
  pictures: [],
  dashboard: ['pictures', 'proto', 'queue-store'],
  env: [],
  'log-file': ['env'],
  lsm: ['env', 'log-file'],
  'abstract-level': ['env', 'lsm'],
  raft: [],
  proto: [],
  'queue-store': ['proto'],
  http2: [],
  grpc: ['http2', 'proto', 'env'],
  mvcc: ['lsm', 'proto'],
  server: ['pictures', 'dashboard', 'env', 'log-file', 'lsm', 'raft', 'proto', 'grpc', 'mvcc'],
  sim: ['env', 'lsm', 'raft', 'proto', 'grpc', 'server', 'client', 'kv'],
  playground: ['pictures', 'sim'],
  client: ['env', 'grpc', 'proto'],
  kv: ['env', 'proto', 'queue-store', 'client'],
  keyv: ['kv'],
  unstorage: ['kv'],
  distrokv: ['env', 'proto', 'server', 'client', 'kv', 'sim'],
  cli: ['pictures', 'env', 'lsm', 'proto', 'queue-store', 'server', 'client', 'kv', 'distrokv'],
};
const purePackages = ['base', 'pictures', 'dashboard', 'raft', 'proto', 'queue-store', 'http2'];

interface Manifest {
  readonly name: string;
  readonly private?: boolean;
  readonly type: string;
  readonly license: string;
  readonly engines: { readonly node: string };
  readonly exports: Readonly<Record<string, unknown>>;
  readonly files: readonly string[];
  readonly scripts?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
}

interface Project {
  readonly references: readonly { readonly path: string }[];
  readonly compilerOptions: { readonly types: readonly string[] };
}

interface Lockfile {
  readonly packages: Readonly<
    Record<string, Pick<Manifest, 'optionalDependencies'> & { readonly hasInstallScript?: boolean; readonly dev?: boolean }>
  >;
}

function readJson<T>(...path: string[]): T {
  return JSON.parse(readText(join(...path))) as T;
}

function readText(file: string): string {
  return readFileSync(join(root, file), 'utf8');
}

function filesIn(folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (path === './docs/api' || path === './site' || path === './lab-work') return [];
    if (entry.isDirectory())
      return /^(node_modules|dist|generated|\.git|\.cache|\.next|.*\.distrokv)$/.test(entry.name) ? [] : filesIn(path);
    return [path.replace(/^\.\//, '')];
  });
}

const allFiles = filesIn('.');
const sourceFiles = allFiles.filter((file) => /\.(ts|mjs)$/.test(file));
const packages = readdirSync(join(root, 'packages'));
/** These directories have lockfiles of their own. */
const installedOnDemand = [
  'examples/webhook-relay',
  'scripts/api-docs',
  'scripts/package-checks',
  'scripts/site',
  'tests/hosts/frameworks',
];
const packageName = (folder = ''): string => (folder === 'distrokv' ? folder : `@distrokv/${folder}`);
const workspaceNames = (dependencies: object = {}): string[] => Object.keys(dependencies).filter((name) => /^@?distrokv\b/.test(name));

test('every package is listed in the layering table', () => {
  assert.deepEqual([...packages].sort(), Object.keys(allowedDependencies).sort());
});

for (const name of packages) {
  describe(name, () => {
    const manifest = readJson<Manifest>('packages', name, 'package.json');
    const project = readJson<Project>('packages', name, 'tsconfig.json');

    test('depends only on allowed packages, and its project references match its dependencies', () => {
      const allowed = ['base', ...(allowedDependencies[name] ?? [])].filter((each) => each !== name).map(packageName);
      const dependencies = workspaceNames(manifest.dependencies);
      assert.deepEqual(
        dependencies.filter((each) => !allowed.includes(each)),
        [],
      );
      assert.deepEqual(project.references.map(({ path }) => packageName(path.replace('../', ''))).sort(), dependencies.sort());
      assert.deepEqual(project.compilerOptions.types, purePackages.includes(name) ? [] : ['node']);
    });

    test('lists its dependencies in its README (`base` may be omitted)', () => {
      const listed = /^May import:? ([^.]*)\./m.exec(readText(`packages/${name}/README.md`))?.[1] ?? '';
      const named = [...listed.matchAll(/`([^`]+)`/g)].map(([, each]) => packageName(each));
      const withoutBase = (names: readonly string[]): string[] => names.filter((each) => each !== '@distrokv/base').sort();
      assert.deepEqual(
        withoutBase(named),
        withoutBase(workspaceNames(manifest.dependencies)),
        'the README needs a line "May import: `x`, `y`."',
      );
    });

    test('contains every file that the tables of its README name', () => {
      const files = filesIn(`packages/${name}`);
      for (const [, cell = ''] of readText(`packages/${name}/README.md`).matchAll(/^\| (`.*?) \|/gm))
        for (const [, file] of cell.matchAll(/`([\w./-]+\.ts)`/g))
          assert.ok(
            files.some((each) => each.endsWith(`/${file}`)),
            file,
          );
    });

    test('has a manifest with its entry points, its sources, and no scripts or development dependencies', () => {
      assert.equal(manifest.name, packageName(name));
      assert.equal(manifest.private, true, 'only the root package is published');
      assert.equal(manifest.type, 'module');
      assert.equal(manifest.license, 'MIT');
      assert.equal(manifest.engines.node, '>=26');
      assert.deepEqual(Object.keys(manifest.exports), [
        '.',
        ...(name === 'sim' ? ['./cluster', './world', './loads', './bursts'] : []),
        ...(name === 'kv' ? ['./cbor'] : []),
        ...(name === 'distrokv' ? ['./internal/*'] : []),
        './package.json',
      ]);
      assert.ok(manifest.files.includes('dist') && manifest.files.includes('src'));
      assert.equal(manifest.scripts, undefined);
      assert.equal(manifest.devDependencies, undefined, 'development dependencies belong in the root package.json');
    });
  });
}

test('every dependency is pinned to an exact version', () => {
  for (const folder of ['.', 'scripts', ...installedOnDemand, ...packages.map((name) => `packages/${name}`)]) {
    const { dependencies, devDependencies, optionalDependencies } = readJson<Manifest>(folder, 'package.json');
    for (const [name, version] of Object.entries({ ...dependencies, ...devDependencies, ...optionalDependencies })) {
      assert.match(version, /^((npm:[\w-]+@)?\d+\.\d+\.\d+|file:scripts\/unused-dependency)$/, `${name} in ${folder}`);
    }
  }
});

test('the only npm lifecycle scripts are those that build the package', () => {
  const scripts = Object.keys(readJson<Manifest>('package.json').scripts ?? {});
  assert.deepEqual(
    scripts.filter((name) => /^(pre|post)|^install$/.test(name)),
    ['prepare', 'prepack', 'postpack'],
  );
});

test('the published package has no dependencies', () => {
  const { dependencies, optionalDependencies } = readJson<Manifest>('package.json');
  assert.deepEqual({ ...dependencies, ...optionalDependencies }, {});
});

test('the package imports each of its peers, because npm refuses to install it beside another version of one', () => {
  const shipped = sourceFiles.filter((file) => /^packages\/[^/]+\/src\//.test(file) && !/\.test\.ts$|\/test-support\//.test(file));
  const imports = shipped.flatMap((file) => readText(file).match(/^import [^;]*;/gm) ?? []).join();
  for (const name of Object.keys(readJson<Manifest>('package.json').peerDependencies ?? {})) assert.ok(imports.includes(`'${name}'`), name);
});

test('no runtime dependency has an install script', () => {
  const { packages: locked } = readJson<Lockfile>('package-lock.json');
  assert.deepEqual(
    Object.keys(locked).filter((path) => locked[path]?.hasInstallScript === true && locked[path].dev !== true),
    [],
  );
});

test('the lockfile lists the optional dependencies of every platform, as `npm ci` requires', () => {
  const { packages: locked } = readJson<Lockfile>('package-lock.json');
  for (const [path, { optionalDependencies = {} }] of Object.entries(locked)) {
    for (const name of Object.keys(optionalDependencies)) {
      assert.ok(
        `node_modules/${name}` in locked || `${path}/node_modules/${name}` in locked,
        `${name}, an optional dependency of ${path}, is missing from package-lock.json`,
      );
    }
  }
});

test('the lockfiles contain no registry URLs', () => {
  for (const folder of ['.', ...installedOnDemand])
    assert.doesNotMatch(readText(`${folder}/package-lock.json`), /"resolved": "http/, folder);
});

test('every source file starts with a header comment', () => {
  const exempt = /(index|errors|\.test)\.ts$/;
  assert.deepEqual(
    sourceFiles.filter((file) => !exempt.test(file) && !/^(#!.*\n)?\/[/*]/.test(readText(file))),
    [],
  );
});

test('source files contain no to-do markers, focused tests or suppression comments', () => {
  // The patterns are split so that this file does not match them.
  const forbidden = new RegExp(
    [
      'TO' + 'DO',
      'FIX' + 'ME',
      'XX' + 'X',
      '\\.on' + 'ly\\(',
      '\\bon' + 'ly: true',
      '@ts-' + '(ignore|nocheck|expect-error)',
      '(ox|es)lint-' + 'disable',
    ].join('|'),
  );
  for (const file of sourceFiles.filter((each) => forbidden.test(readText(each)))) {
    const lines = readText(file).split('\n');
    for (const [i, line] of lines.entries()) assert.doesNotMatch(line, forbidden, `${file}:${i + 1}`);
  }
});

/** Returns the anchors that GitHub generates for the headings of a page. */
function anchorsOf(page: string): Set<string> {
  const headings = readText(page)
    .replace(/^```[^]*?^```/gm, '')
    .matchAll(/^#+ (.*)$/gm);
  const stripMarkup = (heading = ''): string => heading.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').replace(/[^\p{L}\p{N}\s_-]/gu, '');
  return new Set([...headings].map(([, heading]) => stripMarkup(heading).toLowerCase().replace(/\s/g, '-')));
}

test('every relative Markdown link points to an existing file and heading', () => {
  for (const file of allFiles.filter((each) => each.endsWith('.md'))) {
    for (const [link, target = '', anchor] of readText(file).matchAll(/\]\(([^)#\s]*)(?:#([^)]*))?\)/g)) {
      if (/^[a-z]+:/.test(target)) continue;
      const page = target === '' ? file : join(file, '..', target);
      assert.ok(existsSync(join(root, page)), `${file} links to ${target}, which does not exist`);
      if (anchor !== undefined) assert.ok(anchorsOf(page).has(anchor), `${file} links to ${link.slice(1)}, but there is no such heading`);
    }
  }
});
