// The entry points of the published `distrokv` package (decisions/0012-one-package.md). Each key names a file in
// the package's dist/, and each value is a compiled workspace file. The `exports` of package.json map import paths to
// these files.
import { existsSync, readFileSync } from 'node:fs';

/** The modules that applications import: `distrokv` is `index`, `distrokv/lsm` is `lsm`, and so on. */
export const libraryEntries = {
  index: 'packages/distrokv/dist/index.js',
  cbor: 'packages/kv/dist/codecs/cbor.js',
  keyv: 'packages/keyv/dist/index.js',
  level: 'packages/abstract-level/dist/index.js',
  lsm: 'packages/lsm/dist/published.js',
  s3: 'packages/distrokv/dist/s3/index.js',
  server: 'packages/server/dist/published.js',
  testing: 'packages/distrokv/dist/testing/index.js',
  unstorage: 'packages/unstorage/dist/index.js',
};

/** The modules that `bin/distrokv.mjs` loads. */
export const cliEntries = {
  main: 'packages/cli/dist/main.js',
  'runtime-flags': 'packages/cli/dist/runtime/runtime-flags.js',
};

/** Worker thread entry points. Each must be a separate file, which is looked up beside the code that starts it. */
export const workerEntries = {
  'backup-worker': 'packages/server/dist/operations/backup/shipping/backup-worker.js',
  'background-worker': 'packages/lsm/dist/compaction/background-worker.js',
  'password-worker': 'packages/server/dist/api/auth/password-worker.js',
  'write-worker': 'packages/server/dist/operations/etcd-snapshot/write-worker.js',
};

/** The workspaces that contain these entry points. Compiling them also compiles their dependencies. */
export const bundledWorkspaces = [
  ...new Set(Object.values({ ...libraryEntries, ...cliEntries, ...workerEntries }).map((file) => file.replace(/\/dist\/.*/, ''))),
];

/** Returns the contents of a text file, or undefined if it does not exist. */
export function readIfExists(file) {
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined;
}
