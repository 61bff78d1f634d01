// Bundles the compiled workspaces, and the libraries that they use, into the few files of the `distrokv` package. Entry
// points, commands and workers share their common code, and code that only one command needs is loaded on demand.
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { builtinModules } from 'node:module';
import { rolldown } from 'rolldown';
import { minifySync } from 'rolldown/utils';
import { workerEntries } from './entry-points.mjs';
import { moduleSet } from './module-set.mjs';
import { plainMembers } from './plain-members.mjs';
import { thinMap } from './thin-map.mjs';

const within = (folder, names) => names.map((name) => `${folder}/${name}`);
const except = (names) => names.map((name) => `!${name}`);

/** Code that a member needs only if it listens for clients: HTTP beside gRPC, and everything that is served there. */
const clientPorts = within('server', ['client-ports', 'common/call-latency', 'http']);
/** Code that a member needs only if it has peers or uses TLS. */
const peerPorts = within('server', ['common/tls-files', 'consensus/membership/join', 'consensus/peers', 'port-probe']);
/** The part of peers/ that every member needs. */
const peerBasics = within('server/consensus/peers', ['address', 'handshake', 'transport']);

/**
 * The modules of each chunk, lowest first. A chunk also takes what its modules import, unless an earlier chunk has it.
 * One more file costs a short command as much as a thousand lines, so one chunk holds what every client needs, and
 * another what most commands need.
 */
const chunks = {
  // `byte-size` would otherwise join `commands`, and an embedded store would load the CLI with it.
  client: ['base', 'env/node', 'http2', 'grpc/client', 'proto', 'client', ...within('distrokv', ['byte-size', 'open', 'version'])],
  commands: [
    ...within('distrokv/cli', ['program', 'process-host', 'runtime/gc-flags', 'runtime/gc-scheduler', 'kv/kv', 'kv/lease-id']),
    ...within('distrokv/cli', ['host', 'integer', 'ports', 'dns-search', 'client/variables', 'output/record', 'output/simple']),
    'distrokv/program-file',
  ],
  pictures: ['pictures'],
  dashboard: ['dashboard'],
  lsm: ['env', 'log-file', 'lsm', '!lsm/tools'],
  // The chunks that follow import all of `lsm`, and a member needs none of the tools that are left for this one.
  'lsm-tools': ['lsm/tools'],
  kv: ['kv'],
  raft: ['raft'],
  mvcc: ['mvcc'],
  grpc: ['grpc', '!grpc/server/reflection'],
  // `peerBasics` come along as imports.
  server: ['server', ...except(clientPorts), ...except(peerPorts)],
  peers: [...peerPorts, ...except(peerBasics)],
  ports: [...clientPorts, 'grpc/server/reflection'],
};

/** Modules that join a chunk only through imports: clients do not need them, or members need them only on demand. */
const onDemand = [
  'base/checksum',
  ...within('env', ['memory', 'node/lock', 'node/certificates/crl', 'node/certificates/crl-file', 'node/certificates/self-signed']),
  ...within('proto/generated', ['descriptors', 'health', 'lease', 'peer', 'reflection', 'v3election', 'v3lock']).flatMap((name) =>
    name.endsWith('descriptors') ? [name] : [name, `${name}.codec`],
  ),
  ...within('server/data-dir', ['evidence', 'losses', 'new-history', 'new-member', 'rebuild', 'replay', 'salvage-store']),
  ...within('proto/recipes', ['queue-control', 'queue-keys', 'queue-records']),
  ...within('server/api', ['audit', 'auth/bcrypt', 'auth/http-credentials', 'auth/jwt']),
  ...within('server/operations', ['backup', 'etcd-snapshot', 'recovery']),
  ...within('server', [
    'common/thread-entry',
    'common/dates',
    'common/http-responses',
    'http/gateway/web-socket',
    'data-dir/timeline-record',
  ]),
];

/** Writes the bundle into `folder`, with one entry file for each of `entryFiles`. Returns the paths of its modules. */
export async function bundle(root, folder, entryFiles) {
  const { peerDependencies } = JSON.parse(readFileSync(`${root}/package.json`, 'utf8'));
  const entries = Object.entries(entryFiles).map(([name, file]) => [name, resolve(root, file)]);
  const files = new Set(entries.map(([, file]) => file));
  const isOnDemand = moduleSet(root, onDemand);
  const build = await rolldown({
    input: Object.fromEntries(entries),
    cwd: root,
    platform: 'node',
    // ES module builds can be tree-shaken. The CommonJS build of the AWS SDK would bring every operation of S3.
    resolve: { mainFields: ['module', 'main'], conditionNames: ['module', 'node', 'import', 'default'] },
    external: [/^node:/, ...builtinModules, ...Object.keys(peerDependencies)],
    plugins: [
      compiledByTypeScript,
      plainMembers(root),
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
      codeSplitting: {
        groups: [
          ...Object.entries(chunks).map(([name, modules]) => {
            const contains = moduleSet(root, modules);
            return { name, test: (id) => contains(id) && !files.has(id) && !isOnDemand(id) };
          }),
          // One file instead of forty; only s3-bucket.ts imports it.
          { name: 'aws-sdk', test: /node_modules[\\/]@(aws|aws-sdk|smithy)[\\/]/ },
        ],
      },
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
  'if (!process.getBuiltinModule) throw new Error(`distrokv needs Node 20.19 or later, and this is Node ${process.versions.node}`); ';

/**
 * `import { connect } from 'node:net'` builds a namespace object and evaluates every lazy export of the module. That
 * took a quarter of a short command's time, so the bundle calls `process.getBuiltinModule` instead.
 */
const builtinsByCall = {
  name: 'builtins-by-call',
  renderChunk(code, { name }) {
    const taken = code.replace(
      /^import (?:(\w+)(?:, )?)?(\* as \w+|\{[^}]*\})? ?from "(?:node:)?([\w/]+)";$/gm,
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
const libraryChunks = new Set(['aws-sdk', 'config-file', 'crl', 'web-socket']);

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
