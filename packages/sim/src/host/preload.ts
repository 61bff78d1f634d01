// The server and the typed API import some modules lazily. Loading them takes real time, during which simulated time would
// keep advancing, so a run is deterministic only if they are all loaded beforehand.
import { readFileSync, readdirSync } from 'node:fs';

let loaded: Promise<unknown> | undefined;

/** Loads every module of theirs that is the target of a dynamic import. */
export function preloadServer(): Promise<unknown> {
  const directories = ['@distrokv/server', '@distrokv/kv'].map((name) => new URL('.', import.meta.resolve(name)));
  return (loaded ??= Promise.all(directories.flatMap(dynamicImports).map(({ href }) => import(href))));
}

function dynamicImports(directory: URL): URL[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.js') && !path.endsWith('.test.js'))
    .flatMap((path) => {
      const file = new URL(path.replaceAll('\\', '/'), directory);
      const specifiers = readFileSync(file, 'utf8').matchAll(/\bimport\(['"](\.[^'"]+)['"]\)/g);
      return [...specifiers].map(([, specifier = '']) => new URL(specifier, file));
    });
}
