// Locates the entry file of a worker thread, which sits next to the module that starts the thread.
import { existsSync } from 'node:fs';
import { emitWarning } from 'node:process';

let hasWarned = false;

/**
 * Resolves the file `name` relative to `importer`, which is an `import.meta.url`.
 *
 * Returns undefined if the file is missing, and emits a process warning the first time. That happens when an
 * application is bundled into a single file, in which case the bundler may also have removed the URL. The caller must
 * then do the work on its own thread.
 *
 * The arguments are separate because webpack recognizes `new URL('…', import.meta.url)` and would copy that file
 * without its imports.
 */
export function resolveWorkerEntry(name: string, importer: string | undefined): URL | undefined {
  const entry = importer === undefined ? undefined : new URL(name, importer);
  if (entry !== undefined && (entry.protocol !== 'file:' || existsSync(entry))) return entry;
  if (hasWarned) return undefined;
  hasWarned = true;
  emitWarning(
    `DistroKV is running flushes and compactions on the main thread because its worker files are missing from the bundle. ` +
      'To use worker threads, mark the package as external (--external:distrokv for esbuild, externals for webpack, ssr.external for ' +
      "Vite), or add './node_modules/distrokv/**' to outputFileTracingIncludes for Next.js.",
    { type: 'DistroKVWarning', code: 'DISTROKV_NO_THREAD' },
  );
  return undefined;
}
