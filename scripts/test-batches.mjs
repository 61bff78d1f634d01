// Divides test files among processes, and orders the processes so that the longest start first.
//
// A batch is a generated module that imports its test files, whose tests then run one after another. The unit tests of a
// package share a few batches, because a new process spends about a second of CPU time on loading and optimizing the
// same modules again. A file gets a batch of its own if it is expensive, could affect other files, or be affected by them.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { log } from './processes.mjs';
import { compiledPath } from './test-files.mjs';
import { parseMeterLog } from './test-times.mjs';

const FILES_PER_BATCH = 16;

/** A test file that matches one of these patterns needs its own process. */
const processWide = [
  // A top-level hook applies to every test of the process.
  /^(before|after)(Each)?\(/m,
  // Work that starts at import would run during the tests of other files.
  /^(\S.*)?\bawait /m,
  // The file changes or measures the state of the process.
  /globalThis|node:v8|setDefault|forceYields|(?<!\.)\bmock\.|\bprocess\.(?!platform|execPath|pid|env\['\w+'\] (\?\?|===))/,
];

/** The simulator's few files are long, and run faster side by side. */
const batchedPackage = /^packages\/(?!sim\/)[^/]+/;

/** Returns the sources of each batch, in the order in which the batches should start. */
export function planBatches(root, sources, budgets) {
  const batches = [];
  const shared = new Map();
  for (const source of sources) {
    const [folder] = batchedPackage.exec(source) ?? [];
    const text = readFileSync(join(root, source), 'utf8');
    if (folder === undefined || budgets.has(source) || processWide.some((pattern) => pattern.test(text))) batches.push([source]);
    else shared.set(folder, [...(shared.get(folder) ?? []), source]);
  }
  for (const tests of shared.values()) {
    const count = Math.ceil(tests.length / FILES_PER_BATCH);
    const startOf = (i) => Math.floor((i * tests.length) / count);
    for (let i = 0; i < count; i++) batches.push(tests.slice(startOf(i), startOf(i + 1)));
  }
  const expectedSeconds = (batch) => batch.reduce((sum, source) => sum + (budgets.get(source)?.wall ?? 0.5), 0);
  return batches.sort((a, b) => expectedSeconds(b) - expectedSeconds(a));
}

/**
 * Writes the batches, calls `use` with their paths, and deletes them afterward. Resolves to the result of `use`, with the
 * time of each file as `times`.
 */
export async function withBatches(root, batches, use) {
  mkdirSync(join(root, '.cache'), { recursive: true });
  const directory = mkdtempSync(join(root, '.cache', 'batches-'));
  const meterLog = join(directory, 'times');
  try {
    const paths = batches.map((sources, i) => {
      // `node --test` starts its files in the order of their names.
      const name = `${String(i).padStart(3, '0')}.${sources[0].replaceAll('/', '.')}${sources.length > 1 ? '.and-others' : ''}.mjs`;
      writeFileSync(join(directory, name), batchModule(root, sources, meterLog));
      return relative(root, join(directory, name)).replaceAll('\\', '/');
    });
    const result = await use(paths);
    const times = parseMeterLog(readFileSync(meterLog, { encoding: 'utf8', flag: 'a+' }));
    const unfinished = batches.find((sources) => !times.some(({ file }) => file === sources.at(-1)));
    if (result.code !== 0 || unfinished === undefined) return { ...result, times };
    log(`the process of ${unfinished.join(', ')} exited before its tests had ended`);
    return { ...result, code: 1, times };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function batchModule(root, sources, meterLog) {
  return sources
    .flatMap((file) => [
      pathToFileURL(join(root, compiledPath(file))).href,
      `${import.meta.resolve('./test-meter.mjs')}?${new URLSearchParams({ file, log: meterLog, isLast: `${file === sources.at(-1)}` }).toString()}`,
    ])
    .map((url) => `import ${JSON.stringify(url)};\n`)
    .join('');
}
