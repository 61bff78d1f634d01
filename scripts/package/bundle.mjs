// Bundles the compiled workspaces, and the libraries that they use, into the few files of the `distrokv` package. Entry
// points, commands and workers share their common code, and code that only one command needs is loaded on demand.
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { builtinModules } from 'node:module';
import { rolldown } from 'rolldown';
import { minifySync } from 'rolldown/utils';
import { libraryEntries, workerEntries } from './entry-points.mjs';
import { moduleSet } from './module-set.mjs';
import { plainMembers } from './plain-members.mjs';
import { thinMap } from './thin-map.mjs';

const within = (folder, names) => names.map((name) => `${folder}/${name}`);
const except = (names) => names.map((name) => `!${name}`);

/** The protobuf packages that only members use. */
const memberProtocols = ['health', 'lease', 'peer', 'reflection', 'v3election', 'v3lock'].flatMap((name) => [name, `${name}.codec`]);

/**
 * The modules of each chunk, lowest first. A chunk also takes the modules that define what its own modules import,
 * unless an earlier chunk has them. Most chunks therefore name only their roots, and a module that is imported
 * dynamically stays out of them. One more file costs a start as much as a thousand lines, so there are few.
 */
const chunks = {
  // Worker threads need this chunk, but not the next.
  env: [
    // `byte-size` would otherwise join `commands`, and an embedded store would load the CLI with it.
    ...['base', 'env/node', 'distrokv/byte-size'],
    ...except(within('env/node', ['lock', 'certificates/crl', 'certificates/crl-file', 'certificates/self-signed'])),
  ],
  client: [
    ...['http2', 'grpc/client', 'proto', 'client', ...within('distrokv', ['open', 'version'])],
    // A member needs no other module of `pictures`, and so need not load that chunk.
    'pictures/problems',
    ...except(within('proto/generated', ['descriptors', ...memberProtocols])),
  ],
  commands: [
    ...within('cli', ['program', 'process-host', 'runtime/gc-flags', 'runtime/gc-scheduler', 'kv/kv', 'kv/lease-id']),
    ...within('cli', ['host', 'integer', 'ports', 'dns-search', 'client/variables', 'output/record', 'output/simple']),
    'cli/program-file',
  ],
  pictures: ['pictures'],
  dashboard: ['dashboard'],
  lsm: ['lsm/open', 'env/node/lock/lock'],
  // `distrokv/cbor` is the only entry point that needs its codec. A snapshot needs `node:crypto`, which is slow to load.
  kv: ['kv', ...except(within('kv', ['codecs/cbor', 'parts/save-snapshot', 'parts/snapshot-file']))],
  server: ['server/start', 'distrokv/memory-limit'],
  embedded: ['distrokv/embedded/open-member'],
  peers: within('server', ['consensus/peers/grpc-peer-transport', 'port-probe']),
  ports: within('server', ['client-ports', 'http/routes']),
};

/**
 * A server loads this entry twice, before and after it re-executes itself, and without the compile cache. It therefore
 * gets its own copy of the few functions that it needs, instead of a whole chunk.
 */
const SELF_CONTAINED_ENTRY = 'runtime-flags';

/**
 * Writes the bundle into `folder`, with one entry file for each of `entryFiles`. Returns the paths of its modules.
 * `plugins` come first, so they can replace a module.
 */
export async function bundle(root, folder, entryFiles, plugins = []) {
  const { [SELF_CONTAINED_ENTRY]: alone, ...sharing } = entryFiles;
  if (alone !== undefined) await write(root, folder, { [SELF_CONTAINED_ENTRY]: alone }, false, plugins);
  const groups = [
    ...Object.entries(chunks).map(([name, modules]) => ({ name, test: moduleSet(root, modules) })),
    // One file instead of forty; only s3-bucket.ts imports it.
    { name: 'aws-sdk', test: /node_modules[\\/]@(aws|aws-sdk|smithy)[\\/]/ },
  ];
  return write(root, folder, sharing, { groups }, plugins);
}

async function write(root, folder, entryFiles, codeSplitting, plugins) {
  const { peerDependencies } = JSON.parse(readFileSync(`${root}/package.json`, 'utf8'));
  const entries = Object.entries(entryFiles).map(([name, file]) => [name, resolve(root, file)]);
  const build = await rolldown({
    input: Object.fromEntries(entries.map(([name, file]) => [name, name in libraryEntries ? FACADE_PREFIX + file : file])),
    cwd: root,
    platform: 'node',
    // ES module builds can be tree-shaken. The CommonJS build of the AWS SDK would bring every operation of S3.
    resolve: {
      mainFields: ['module', 'main'],
      conditionNames: ['module', 'node', 'import', 'default'],
      // https-proxy-agent imports this addon for an option that we never set. An application's bundler would warn about it.
      alias: { kerberos: false },
    },
    external: [/^node:/, ...builtinModules, ...Object.keys(peerDependencies)],
    plugins: [
      ...plugins,
      facades,
      compiledByTypeScript,
      plainMembers(root),
      lazySubcommands,
      builtinsByCall,
      requireWithoutUrl,
      prefixedWorkers,
      minifiedLibraries,
      inAscii,
      thinMaps,
    ],
    experimental: { chunkOptimization: { avoidRedundantChunkLoads: false } },
    // A chunk stays one file even if part of it is imported dynamically, and a slow machine is no reason to warn.
    checks: { ineffectiveDynamicImport: false, bundlerTimings: false },
    onLog: (level, { message }) => {
      if (level === 'warn') throw new Error(message);
    },
  });
  try {
    // One flat folder, because a worker's entry file is looked up beside the code that starts it.
    const { output } = await build.write({
      dir: folder,
      format: 'esm',
      entryFileNames: ({ name }) => `${name in workerEntries ? WORKER_PREFIX : ''}${name}.js`,
      chunkFileNames: 'part-[name].js',
      codeSplitting,
      minifyInternalExports: false,
      // The type declarations contain the TSDoc.
      comments: { jsdoc: false },
      sourcemap: true,
      // A stack trace needs only file names and lines. The text of the sources would be two fifths of the package.
      sourcemapExcludeSources: true,
    });
    return output.flatMap(({ moduleIds = [] }) => moduleIds);
  } finally {
    await build.close();
  }
}

const FACADE_PREFIX = '\0facade:';

/**
 * Each entry point of the library is a module that only re-exports its workspace. If the workspace's `index.js` were the
 * entry point, a chunk that imports one of its names would take all of them.
 */
const facades = {
  name: 'facades',
  resolveId: (id) => (id.startsWith(FACADE_PREFIX) ? id : undefined),
  load: (id) => (id.startsWith(FACADE_PREFIX) ? `export * from ${JSON.stringify(id.slice(FACADE_PREFIX.length))};` : undefined),
};

/** Passes on the compiler's source maps, so that stack traces name TypeScript. Libraries and generated code get none. */
const compiledByTypeScript = {
  name: 'compiled-by-typescript',
  load(id) {
    if (!/\.[cm]?js$/.test(id)) return undefined;
    const code = readFileSync(id, 'utf8').replace(/\n\/\/# sourceMappingURL=.*\s*$/, '\n');
    if (/node_modules|generated/.test(id)) return { code, map: { mappings: '' } };
    return { code, map: JSON.parse(readFileSync(`${id}.map`, 'utf8')) };
  },
};

/** Without this check, an old Node would fail with an obscure error about a missing function. */
const nodeCheck =
  'if (parseInt(process.versions.node) < 26) throw new Error(`distrokv needs Node 26 or later, and this is Node ${process.versions.node}`); ';

/**
 * `import { connect } from 'node:net'` builds a namespace object and evaluates every lazy export of the module. That
 * took a quarter of a short command's time, so the bundle calls `process.getBuiltinModule` instead.
 */
const builtinsByCall = {
  name: 'builtins-by-call',
  renderChunk(code, { name }) {
    const taken = code.replace(
      /^import (?:([\w$]+)(?:, )?)?(\* as [\w$]+|\{[^}]*\})? ?from "(?:node:)?([\w/]+)";$/gm,
      (line, whole, names, module) => {
        if (!builtinModules.includes(module)) return line;
        const parts = [whole, names?.replace('* as ', '').replaceAll(' as ', ': ')].filter(Boolean);
        return parts.map((part) => `const ${part} = process.getBuiltinModule("node:${module}");`).join(' ');
      },
    );
    // This chunk runs first for every entry point. No line moves, so the source maps stay valid.
    return { code: name === 'rolldown-runtime' ? nodeCheck + taken : taken, map: null };
  },
};

/** commander imports node:child_process for subcommands that are separate programs, of which we have none. */
const lazySubcommands = {
  name: 'lazy-subcommands',
  transform: {
    filter: { id: /node_modules[\\/]commander[\\/]lib[\\/]command\.js$/ },
    handler: (code) => ({
      code: code
        .replace("import childProcess from 'node:child_process';", '')
        .replaceAll('childProcess.', "process.getBuiltinModule('node:child_process')."),
      map: null,
    }),
  },
};

/**
 * An application's CommonJS bundle has no `import.meta.url`. The bundled libraries require only built-in modules and
 * optional ones, so any path will do instead.
 */
const requireWithoutUrl = {
  name: 'require-without-url',
  renderChunk: (code) => ({ code: code.replace(/(?<=createRequire\(import\.meta\.url)(?=\))/g, ' ?? process.execPath'), map: null }),
};

/**
 * In an application's bundle, a worker's entry file is looked up among the application's files, which may well include a
 * `background-worker.js` of its own.
 */
const WORKER_PREFIX = 'distrokv-';

const prefixedWorkers = {
  name: 'prefixed-workers',
  renderChunk: (code) => ({ code: code.replaceAll('resolveWorkerEntry("', `$&${WORKER_PREFIX}`), map: null }),
};

/** These chunks are almost all library code that few applications load, so size matters more than readability. */
const libraryChunks = new Set(['aws-sdk', 'config-file', 'crl', 'jwt', 'web-socket']);

const minifiedLibraries = {
  name: 'minified-libraries',
  renderChunk(code, { name, fileName }) {
    if (!libraryChunks.has(name)) return undefined;
    const minified = minifySync(fileName, code, { module: true, sourcemap: true });
    if (minified.errors.length > 0) throw new Error(minified.errors[0].message);
    return { code: minified.code, map: minified.map };
  },
};

/**
 * V8 parses one-byte source a fifth faster, and a single "…" makes a whole file two-byte. Rendered chunks are printed
 * once more, so the escaping must happen in `generateBundle`.
 */
const inAscii = {
  name: 'in-ascii',
  generateBundle(_options, files) {
    for (const chunk of Object.values(files))
      if (chunk.type === 'chunk')
        chunk.code = chunk.code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  },
};

const thinMaps = {
  name: 'thin-maps',
  generateBundle(_options, files) {
    for (const [name, file] of Object.entries(files)) if (name.endsWith('.map')) file.source = thinMap(file.source);
  },
};
