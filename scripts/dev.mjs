// `npm run dev`: rebuilds and reruns tests whenever a source file changes.
import { existsSync, watch } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { packagesOf } from './import-rules.mjs';
import { run, log } from './processes.mjs';
import { testSources } from './test-files.mjs';

/** Editors write a file in several steps, and formatters write it again. */
const DEBOUNCE_MS = 200;

/** `args` are those of `npm test`. Without a test name among them, each run selects the tests nearest to the change. */
export async function dev({ root }, args) {
  const changed = new Set();
  let wake = () => {};
  for (const folder of [...packagesOf(root).map(({ folder }) => `packages/${folder}/src`), 'labs/src', 'tests'])
    watch(`${root}/${folder}`, { recursive: true }, (_event, name) => {
      const file = `${folder}/${name}`.replaceAll('\\', '/');
      if (!file.endsWith('.ts') || /\/(dist|generated)\//.test(file)) return;
      changed.add(file);
      wake();
    });
  // A separate process, so that a failed build or test ends only that run.
  const runCommand = async (command) => {
    const { signal } = await run(process.execPath, [`${root}/scripts/run.mjs`, ...command], { cwd: root });
    if (signal !== null) process.kill(process.pid, signal);
  };
  const hasNames = args.some((arg) => !arg.startsWith('-'));
  if (hasNames) await runCommand(['test', ...args]);
  for (;;) {
    log('waiting for changes (Ctrl-C to stop)');
    if (changed.size === 0) await new Promise((resolve) => (wake = resolve));
    await sleep(DEBOUNCE_MS);
    const names = hasNames ? [] : [...new Set([...changed].flatMap((file) => nearestTests(root, file)))];
    changed.clear();
    await runCommand(hasNames || names.length > 0 ? ['test', ...names, ...args] : ['build']);
  }
}

/** Returns the file's own test if it has one, and otherwise the tests in the same folder. */
function nearestTests(root, file) {
  const ownTest = file.replace(/(\.test)?\.ts$/, '.test.ts');
  return existsSync(`${root}/${ownTest}`) ? [ownTest] : testSources(root).filter((test) => dirname(test) === dirname(file));
}
