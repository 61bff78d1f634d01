// The scripts that hold an engine to its bounds on memory, space, writes and reads. The task states each workload and
// each bound, so a change here is a change there.
//
// All of them count bytes on the disk, which is exact and the same on every machine. Memory cannot be counted like that,
// so it is inferred: what an engine has not read since it was opened is not in its memory, and what it can return without
// reading is.
import { range } from '../checks/property.ts';
import type { Call } from './disk.ts';
import { type Rule, Violation } from './rules.ts';
import type { Run } from './run.ts';
import { OPEN } from './scripts.ts';
import { PLAIN_CRASH, SCAN_ALL, type Step, count, describeCalls, describeOperation, kib, sizeOf } from './steps.ts';
import type { Script } from './trial.ts';
import type { Workload } from './workload.ts';

const [KIB, MIB] = [1024, 1024 * 1024];

const TABLES_BYTES = 512 * KIB;
/** An open may read this much, a quarter of the live data, and as much as it writes, in case it compacts. */
const OPEN_BYTES = 96 * KIB;
const [OVERWRITES_BYTES, OVERWRITTEN_KEYS, SPACE_BYTES] = [6 * MIB, 64, 2 * MIB];
const [FIRST_DELETED_BYTES, LAST_DELETED_BYTES, QUEUE_KEYS, RECLAIMED_BYTES] = [MIB, 6 * MIB, 50, 512 * KIB];
/**
 * At these sizes, leveled compaction of random keys costs almost as much as rewriting everything at every fourth flush.
 * Ascending keys tell them apart, because they are cheap in any design that leaves old data alone.
 */
const GROWTH: Readonly<Record<Order, { totalBytes: number; factor: number }>> = {
  ascending: { totalBytes: 8 * MIB, factor: 30 },
  random: { totalBytes: 4 * MIB, factor: 60 },
};
const [READS_BYTES, READ_ROUNDS, WARM_UP_GETS, BLOCK_BYTES] = [2 * MIB, 4, 400, 4 * KIB];

export type Order = 'ascending' | 'random';
/** The lengths of a key and of a value. */
export type Lengths = readonly [key: number, value: number];

const reads = (calls: readonly Call[]): Call[] => calls.filter(({ method }) => method === 'read');
const bytesOf = (calls: readonly Call[]): number => calls.reduce((sum, { length }) => sum + length, 0);
const bytesRead = ({ calls }: Run): number => bytesOf(reads(calls));
export const bytesWritten = (run: Run): number => bytesOf(run.calls) - bytesRead(run);
const told = (step: Step, calls: readonly Call[]): string[] => [
  describeOperation(step),
  ...(calls.length === 0 ? ['    no I/O'] : describeCalls(calls)),
];

function limit({ usage }: Run, rule: Rule, what: string, share: number, describe: () => [problem: string, ...evidence: string[]]): void {
  usage.set(what, Math.max(share, usage.get(what) ?? 0));
  if (share <= 1) return;
  const [problem, ...evidence] = describe();
  throw new Violation(rule, problem, { evidence });
}

const newPut = (workload: Workload, [key, value]: Lengths): Step & { key: string } => ({
  kind: 'put',
  key: workload.text(key),
  value: workload.text(value),
});

/** Plays puts, and now and then opens a copy of the disk. */
async function fillAndOpen(run: Run, workload: Workload, next: () => Step, what: string): Promise<void> {
  await run.play(OPEN);
  for (let bytes = 0, nextOpen = 0; bytes < TABLES_BYTES;) {
    const step = next();
    bytes += sizeOf(step);
    await run.play(step, bytes >= nextOpen);
    if (bytes < nextOpen) continue;
    nextOpen = bytes + workload.random.between(16 * KIB, 48 * KIB);
    const { liveBytes } = run.expected;
    await run.branchOff(async (branch) => {
      await branch.crash(PLAIN_CRASH, false);
      const [read, written] = [bytesRead(branch), bytesWritten(branch)];
      const allowed = OPEN_BYTES + KIB * Math.ceil(liveBytes / 4 / KIB);
      limit(run, 'Bounded Open', 'open', (read - written) / allowed, () => [
        `openEngine read ${kib(read)}, and with ${kib(liveBytes)} of live data it may read ${kib(allowed)} more than it writes`,
        `${kib(bytes)} are put, ${what}.`,
        'CRASH',
        ...told(OPEN, branch.calls),
      ]);
    });
  }
}

export const opensAfterOverwrites =
  (workload: Workload): Script =>
  (run) => {
    const keys = range(10).map(() => workload.text(16));
    return fillAndOpen(run, workload, () => ({ ...newPut(workload, [16, 240]), key: workload.pick(keys) }), 'always to the same 10 keys');
  };

export const keepsDataOnDisk =
  (workload: Workload, lengths: Lengths, getsAll: boolean): Script =>
  async (run) => {
    const what = `as new keys of ${lengths[0]} characters with values of ${count(lengths[1])}`;
    await fillAndOpen(run, workload, () => newPut(workload, lengths), what);
    const gets = run.steps.flatMap((step): Step[] => (step.kind === 'put' ? [{ kind: 'get', key: step.key }] : []));
    const { liveBytes } = run.expected;
    const intro = `${kib(liveBytes)} are put, ${what}.`;

    const first: Step = { kind: 'scan', start: '', limit: 1 };
    await run.play(first);
    limit(run, 'Bounded Memory', 'first entry', bytesRead(run) / ((liveBytes * 3) / 4), () => [
      `a scan read ${kib(bytesRead(run))} before its first entry, and may read three quarters of the ${kib(liveBytes)} of live data`,
      intro,
      ...told(first, run.calls),
    ]);

    for (const [name, steps] of [['a scan of all keys', [SCAN_ALL]] as const, ...(getsAll ? [['a get of each key', gets] as const] : [])]) {
      await run.playAll(steps);
      let bytes = 0;
      for (const step of steps) {
        await run.play(step);
        bytes += bytesRead(run);
      }
      limit(run, 'Bounded Memory', 'second read', liveBytes / 2 / bytes, () => [
        `${name} read ${kib(bytes)} from the disk, so more than half of the ${kib(liveBytes)} of live data was in memory`,
        intro,
        'All keys are read twice. The second time ends with:',
        ...told(steps.at(-1) as Step, run.calls),
      ]);
    }
  };

/** Remembers the last write that did more than append to a log, as evidence. */
class LastFlush {
  #step: Step | undefined;
  #calls: readonly Call[] = [];

  get evidence(): string[] {
    if (this.#step === undefined) return ['No write has created a file.'];
    return ['The last write that created a file:', ...told(this.#step, this.#calls)];
  }

  note(step: Step, calls: readonly Call[]): void {
    if (calls.some(({ method }) => method === 'create')) [this.#step, this.#calls] = [step, calls];
  }
}

export const reclaimsOverwrites =
  (workload: Workload, crashes: boolean): Script =>
  async (run) => {
    const keys = range(OVERWRITTEN_KEYS).map(() => workload.text(24));
    const flush = new LastFlush();
    await run.play(OPEN);
    for (let bytes = KIB; bytes <= OVERWRITES_BYTES; bytes += KIB) {
      const step = { ...newPut(workload, [24, 1000]), key: workload.pick(keys) };
      const mayCrash = crashes && workload.random.chance(0.3);
      await run.play(step, mayCrash);
      flush.note(step, run.calls);
      // A crash leaves garbage behind only in a write that does more than append to the log.
      if (mayCrash && run.calls.some(({ method }) => method === 'create')) await run.crash(workload.crash(0));
      limit(run, 'Bounded Space', 'space', run.disk.totalBytes / SPACE_BYTES, () => [
        `the files take ${kib(run.disk.totalBytes)} for ${kib(run.expected.liveBytes)} of live data, and may take ${kib(SPACE_BYTES)}`,
        `${kib(bytes)} are put, always to the same ${OVERWRITTEN_KEYS} keys${crashes ? ', with crashes in between' : ''}.`,
        ...flush.evidence,
      ]);
    }
    await run.play(SCAN_ALL);
  };

/** A tiered engine may keep its tombstones for long, so the files have to be small only once, and not all the time. */
export const reclaimsDeletes =
  (workload: Workload): Script =>
  async (run) => {
    const queue: string[] = [];
    const flush = new LastFlush();
    let [deletedBytes, smallest] = [0, Infinity];
    await run.play(OPEN);
    while (deletedBytes + 500 <= LAST_DELETED_BYTES && smallest > RECLAIMED_BYTES) {
      const put = newPut(workload, [500, 12]);
      const steps: Step[] = queue.push(put.key) > QUEUE_KEYS ? [put, { kind: 'delete', key: queue.shift() as string }] : [put];
      for (const step of steps) {
        await run.play(step);
        flush.note(step, run.calls);
        if (step.kind === 'delete') deletedBytes += sizeOf(step);
        if (deletedBytes >= FIRST_DELETED_BYTES) smallest = Math.min(smallest, run.disk.totalBytes);
      }
    }
    limit(run, 'Bounded Space', 'deletes', smallest > RECLAIMED_BYTES ? Infinity : deletedBytes / LAST_DELETED_BYTES, () => [
      `deleted keys keep their space: the files never shrank to ${kib(RECLAIMED_BYTES)} again, and now take ${kib(run.disk.totalBytes)}`,
      `${kib(deletedBytes)} of keys are put and soon deleted, so that only ${QUEUE_KEYS} are live at a time.`,
      ...flush.evidence,
    ]);
    await run.play(SCAN_ALL);
  };

export const writesLittle =
  (workload: Workload, order: Order): Script =>
  async (run) => {
    const { totalBytes, factor } = GROWTH[order];
    let [written, largest] = [0, { bytes: 0, step: OPEN, calls: run.calls }];
    await run.play(OPEN);
    for (let bytes = 2 * KIB; bytes <= totalBytes; bytes += 2 * KIB) {
      const put = newPut(workload, [24, 2024]);
      const step = order === 'random' ? put : { ...put, key: String(bytes).padStart(24, '0') };
      await run.play(step);
      const now = bytesWritten(run);
      written += now;
      if (now >= largest.bytes) largest = { bytes: now, step, calls: run.calls };
      // The first MiB is judged as a whole, so that a fixed cost, such as a preallocated log, does not count for much.
      limit(run, 'Bounded Writes', `${order} writes`, written / (factor * Math.max(bytes, MIB)), () => [
        `the engine wrote ${kib(written)} for ${kib(bytes)} of keys and values, and may write ${factor} times as much`,
        `${kib(bytes)} are put, as new keys in ${order} order. The put that wrote the most:`,
        ...told(largest.step, largest.calls),
      ]);
    }
    await run.play(SCAN_ALL);
  };

/** A kind of read, the blocks that it may touch on average, and how many of them each round measures. */
export interface Lookup {
  readonly name: string;
  readonly blocks: number;
  readonly samples: number;
  readonly draw: (workload: Workload, keys: readonly string[]) => Step;
}

export const LOOKUPS: readonly Lookup[] = [
  { name: 'a get of a key that exists', blocks: 4, samples: 80, draw: (workload, keys) => ({ kind: 'get', key: workload.pick(keys) }) },
  { name: 'a get of a key that was never put', blocks: 1, samples: 80, draw: (workload) => ({ kind: 'get', key: workload.text(23) }) },
  {
    name: 'a scan that stops after 10 entries',
    blocks: 60,
    samples: 10,
    draw: (workload) => ({ kind: 'scan', start: workload.text(24), limit: 10 }),
  },
  {
    name: 'a scan of a range of 10 entries',
    blocks: 60,
    samples: 10,
    draw(workload, keys) {
      const at = workload.random.below(keys.length - 10);
      return { kind: 'scan', start: keys[at] as string, end: keys[at + 10] };
    },
  },
];

export const blocksOf = (calls: readonly Call[]): number =>
  reads(calls).reduce((sum, { length }) => sum + Math.ceil(length / BLOCK_BYTES), 0);

/** These gets do not count, because an engine may load an index or a filter when it first needs it. */
export const warmUp = (run: Run, workload: Workload, keys: readonly string[]): Promise<void> =>
  run.playAll(range(WARM_UP_GETS).map((i) => ({ kind: 'get', key: i % 2 === 0 ? workload.pick(keys) : workload.text(23) })));

/** Measures in several rounds, since the number of tables rises and falls while a store grows. */
export const readsLittle =
  (workload: Workload): Script =>
  async (run) => {
    const keys: string[] = [];
    const measured = new Map(LOOKUPS.map((lookup) => [lookup, [] as { step: Step; calls: readonly Call[] }[]]));
    await run.play(OPEN);
    for (const round of range(READ_ROUNDS)) {
      const goal = READS_BYTES * (0.5 + (0.5 * (round + workload.random.float())) / READ_ROUNDS);
      while (run.expected.liveBytes < goal) {
        const step = newPut(workload, [24, 232]);
        keys.push(step.key);
        await run.play(step);
      }
      // The last rounds follow a restart, which loses a filter or an index that was only in memory.
      if (round >= 2) await run.play({ kind: 'get', key: '', crash: PLAIN_CRASH });
      keys.sort();
      await warmUp(run, workload, keys);
      for (const [{ name, blocks, samples, draw }, taken] of measured) {
        for (const step of range(samples).map(() => draw(workload, keys))) {
          await run.play(step);
          taken.push({ step, calls: run.calls });
        }
        const total = taken.reduce((sum, { calls }) => sum + blocksOf(calls), 0);
        limit(run, 'Bounded Reads', name, total / (blocks * samples * READ_ROUNDS), () => [
          `${name} touched ${(total / taken.length).toFixed(1)} blocks on average, and may touch ${blocks}`,
          `${kib(run.expected.liveBytes)} are put, as new keys in random order${round >= 2 ? ', with restarts' : ''}. Some of the reads:`,
          ...taken
            .filter(({ calls }) => blocksOf(calls) > blocks)
            .slice(-2)
            .flatMap(({ step, calls }) => told(step, calls)),
        ]);
      }
    }
  };
