// `npm run soak`: the long run. The other tiers repeat fixed seeds, so that a failure points to a change. This one looks
// for the bugs that those seeds miss. It runs in parts (parts.mjs), and skips those that have passed on this code.
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { Failure, log, run } from '../processes.mjs';
import { commandOf, defaultSizes, soakParts } from './parts.mjs';
import { keyOfCode, readRecord, writeRecord } from './record.mjs';

const HELP = `npm run soak -- [OPTION…]   run the parts of the soak that have not passed on this code yet

  --list          print the parts, their commands and which have passed, and run nothing
  --only TEXT     run only the parts whose name contains TEXT
  --from N        first seed (default: that of this code's soak, or a random one); only one seed is recorded
  --seeds N       number of simulator seeds (default ${defaultSizes.seeds})
  --calls N       number of slices of the sweep of calls against failures, which has 24 (default ${defaultSizes.calls})
  --leaks N       repetitions of each call and ending in the leak sweep (default ${defaultSizes.leaks})
  --scale N       multiplier for the iterations of randomized tests (default ${defaultSizes.scale})
  --mutations N   number of seeds within which each mutation must be detected (default ${defaultSizes.mutations})
  --clients N     most rounds of each failure in \`npm run bench -- clients\`, which needs root and etcd (default ${defaultSizes.clients})

A size of 0 omits those parts. A release needs every part at its default size. A failed part does not stop the others.
`;

/** A variable that is left over from debugging would shrink a part, which would still be recorded at its full size. */
const DEBUG_VARIABLES = /^(DISTROKV_TEST_(SEEDS?|SCALE|SWEEP)|RAFT_(SEEDS|FIRST_SEED)|SEED)$/;

export async function runSoak({ root }, args) {
  if (args.includes('--help')) {
    process.stdout.write(HELP);
    return;
  }
  const { list, only = '', numbers } = parseOptions(args);
  const key = keyOfCode(root);
  const record = readRecord(root, key);
  const from = numbers.from ?? record.from ?? randomInt(1_000_000, 900_000_000);
  const parts = soakParts(root, { ...defaultSizes, ...numbers, from }).filter(({ name }) => name.includes(only));
  if (parts.length === 0) throw new Failure('these options select no part of the soak; `npm run soak -- --list` shows the parts');
  if (list) return printParts(parts, record);

  // An edit of the code during the run changes what the remaining parts test.
  const save = (passed) => {
    if (from !== (record.from ?? from))
      log(`the soak of this code has seed ${record.from}, so nothing is recorded; omit --from to go on with it`);
    else if (key === undefined || keyOfCode(root) !== key)
      log('the code is uncommitted or has changed during the run, so nothing is recorded');
    else writeRecord(root, key, { from, passed: { ...readRecord(root, key).passed, ...passed } });
  };
  save({});
  // The simulator ends a campaign normally on Ctrl-C. That part has not passed, and the next must not start.
  let isInterrupted = false;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => (isInterrupted = true));

  const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !DEBUG_VARIABLES.test(name)));
  const failed = [];
  for (const [i, part] of parts.entries()) {
    const command = commandOf(part);
    const title = `part ${i + 1} of ${parts.length}, ${part.name}`;
    if (record.passed[command] !== undefined) {
      log(`${title}: has passed already`);
      continue;
    }
    log(`${title}: ${command}`);
    const started = performance.now();
    const env = { ...inherited, ...part.env };
    const { code, signal } = await run(process.execPath, [`${root}/scripts/run.mjs`, part.script, ...part.args], { cwd: root, env });
    if (isInterrupted || signal !== null) throw new Failure(`${part.name} was interrupted; the same command resumes the soak`);
    if (code === 0) save({ [command]: Math.round((performance.now() - started) / 1_000) });
    else failed.push(`  ${part.name}: ${command}`);
  }
  if (failed.length > 0) throw new Failure(`these parts failed:\n${failed.join('\n')}`);
  log(`${parts.length === 1 ? 'one part' : `${parts.length} parts`} of the soak from seed ${from} passed`);
}

function printParts(parts, { passed }) {
  for (const part of parts) {
    const command = commandOf(part);
    const state = passed[command] === undefined ? 'to do' : `passed in ${Math.ceil(passed[command] / 60)} min`;
    process.stdout.write(`${part.name.padEnd(20)}${state.padEnd(19)}${command}\n`);
  }
}

function parseOptions(args) {
  const numeric = Object.fromEntries(['from', ...Object.keys(defaultSizes)].map((name) => [name, { type: 'string' }]));
  try {
    const { list, only, ...texts } = parseArgs({
      args,
      options: { ...numeric, list: { type: 'boolean' }, only: { type: 'string' } },
    }).values;
    const entries = Object.entries(texts);
    for (const [name, text] of entries)
      if (!/^\d{1,9}$/.test(text)) throw new TypeError(`--${name} must be an integer from 0 to 999999999, got ${JSON.stringify(text)}`);
    return { list, only, numbers: Object.fromEntries(entries.map(([name, text]) => [name, Number(text)])) };
  } catch (error) {
    throw new Failure(`${error.message}; see --help`);
  }
}
