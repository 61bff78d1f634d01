// The `lsm bench` command: a quick benchmark of the storage engine on this machine. Each read checks that the key
// exists or is missing as expected, and that the value has the right length.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { isSystemFile, seededRandom, utf8 } from '@distrokv/base';
import { createNodeEnv } from '@distrokv/env';
import { type Engine, openEngine } from '@distrokv/lsm';
import { parseByteSize } from 'distrokv/internal/byte-size';
import { stopSignal } from '../client/stop-signal.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { renderTable } from '../output/table.ts';
import { type LsmFormat, toJson } from './json.ts';
import { ProgressBar } from './progress-bar.ts';

const BATCH = 1000;
/** Limits the size of a batch of large values, because the storage engine rejects oversized batches. */
const BATCH_BYTES = 16 << 20;
/** The number of reads between checks for a stop request. */
const SLICE = 1000;
const GETS = 100_000;
const KEYSPACE = 'bench';
/** The subdirectories of the two stores. */
const SEQUENTIAL = 'sequential';
const RANDOM = 'random';

interface Result {
  readonly workload: string;
  readonly operations: number;
  readonly perSecond: number;
}

export async function runBench(host: Host, flags: { keys: string; valueBytes: string; dir?: string }, format: LsmFormat): Promise<void> {
  const keys = integerInRange(flags.keys, '--keys', 1000, 100_000_000);
  const valueBytes = parseByteSize(flags.valueBytes) ?? 0;
  if (valueBytes < 1 || valueBytes > 1 << 20)
    throw usage(`--value-bytes: invalid value ${JSON.stringify(flags.valueBytes)}: expected a size from 1 to 1MiB`);
  if (flags.dir !== undefined && !(await createNodeEnv().fs.readDirectory(flags.dir)).every(isSystemFile))
    throw new CommandError('failed', `--dir: ${flags.dir} is not empty`);
  const directory = flags.dir ?? (await mkdtemp(join(tmpdir(), 'distrokv-bench-')));
  // Two fills and the scan each visit every key, and there are three workloads of gets.
  const run = new BenchRun(host, 3 * keys + 3 * Math.min(keys, GETS));
  try {
    const results = await measure(run, directory, keys, valueBytes);
    run.end();
    if (format === 'json') host.stdout.write(`${toJson(results)}\n`);
    else
      host.stdout.write(
        renderTable(
          ['WORKLOAD', 'OPERATIONS', 'PER SECOND'],
          results.map((one) => [one.workload, one.operations, one.perSecond]),
        ),
      );
  } finally {
    run.end();
    // In a directory chosen by the user, remove only the two stores: other files may have appeared in the meantime.
    for (const path of flags.dir === undefined ? [directory] : [join(directory, SEQUENTIAL), join(directory, RANDOM)])
      await rm(path, { recursive: true, force: true });
  }
}

/** One run of the benchmark. It times the workloads, draws the progress bar, and watches for a stop request. */
class BenchRun {
  readonly #bar: ProgressBar;
  readonly #stop: AbortSignal;
  readonly #host: Host;
  readonly #totalOperations: number;
  #doneOperations = 0;
  #workload = '';
  readonly results: Result[] = [];

  constructor(host: Host, totalOperations: number) {
    this.#host = host;
    this.#totalOperations = totalOperations;
    this.#bar = new ProgressBar(host);
    this.#stop = stopSignal(host);
  }

  async time(workload: string, operations: number, work: () => Promise<void>): Promise<void> {
    this.#workload = workload;
    const start = this.#host.nowMs();
    await work();
    const seconds = Math.max(this.#host.nowMs() - start, 0.001) / 1000;
    this.results.push({ workload, operations, perSecond: Math.round(operations / seconds) });
  }

  /** Records progress and yields to the event loop. Throws CommandError if the command was interrupted. */
  async step(operations: number): Promise<void> {
    this.#doneOperations += operations;
    this.#bar.show(this.#doneOperations / this.#totalOperations, this.#workload);
    await yieldToEventLoop();
    if (this.#stop.aborted) throw new CommandError('failed', "interrupted; the benchmark's files were removed");
  }

  end(): void {
    this.#bar.end();
  }
}

async function measure(run: BenchRun, directory: string, keys: number, valueBytes: number): Promise<readonly Result[]> {
  const random = seededRandom(1);
  const value = random.bytes(valueBytes);
  const order = shuffled(keys, (n) => random.below(n));
  const batches = `batches of ${putsPerBatch(valueBytes)}`;
  await withEngine(join(directory, SEQUENTIAL), (engine) =>
    run.time(`fill sequential, ${batches}`, keys, () => fill(run, engine, keys, (i) => i, value)),
  );
  await withEngine(join(directory, RANDOM), async (engine) => {
    await run.time(`fill random, ${batches}`, keys, () => fill(run, engine, keys, (i) => order[i] as number, value));
    await read(run, engine, keys, order, valueBytes);
  });
  return run.results;
}

async function withEngine(directory: string, use: (engine: Engine) => Promise<void>): Promise<void> {
  const keyspaces = [{ name: KEYSPACE, versions: 'latest' }] as const;
  const engine = await openEngine({ env: createNodeEnv(), directory, keyspaces, wal: 'nosync' });
  try {
    await use(engine);
  } finally {
    await engine.close();
  }
}

async function fill(run: BenchRun, engine: Engine, keys: number, keyAt: (i: number) => number, value: Uint8Array): Promise<void> {
  const keyspace = engine.keyspace(KEYSPACE);
  const perBatch = putsPerBatch(value.length);
  for (let i = 0; i < keys;) {
    const batch = engine.batch();
    const start = i;
    for (const end = Math.min(keys, i + perBatch); i < end; i++) batch.put(keyspace, keyOf(keyAt(i)), value);
    await engine.write(batch);
    await run.step(i - start);
  }
}

/** Returns the number of puts in one batch. */
function putsPerBatch(valueBytes: number): number {
  return Math.min(BATCH, Math.floor(BATCH_BYTES / valueBytes));
}

async function read(run: BenchRun, engine: Engine, keys: number, order: Int32Array, valueBytes: number): Promise<void> {
  await engine.flush();
  await engine.settle();
  const keyspace = engine.keyspace(KEYSPACE);
  const gets = Math.min(keys, GETS);
  const inSlices = async (count: number, operation: (i: number) => void): Promise<void> => {
    for (let i = 0; i < count;) {
      const start = i;
      for (const end = Math.min(count, i + SLICE); i < end; i++) operation(i);
      await run.step(i - start);
    }
  };
  await run.time('getSync, random', gets, () =>
    inSlices(gets, (i) => check(keyspace.getSync(keyOf(order[i] as number))?.length === valueBytes)),
  );
  await run.time('get, random, one at a time', gets, async () => {
    for (let i = 0; i < gets;) {
      check((await keyspace.get(keyOf(order[i] as number)))?.length === valueBytes);
      if (++i % SLICE === 0) await run.step(SLICE);
    }
  });
  await run.time('getSync, missing', gets, () =>
    inSlices(gets, (i) => check(keyspace.getSync(keyOf(keys + (order[i] as number))) === undefined)),
  );
  await run.time('scan', keys, async () => {
    const iterator = keyspace.iterator();
    try {
      await inSlices(keys, () => check(iterator.next() && iterator.value.length === valueBytes));
      check(!iterator.next());
    } finally {
      iterator.close();
    }
  });
}

function check(isCorrect: boolean): void {
  if (!isCorrect)
    throw new CommandError('failed', 'the storage engine returned data that differs from what was written: please report this bug');
}

/** Returns a 16-byte key. Keys sort in numeric order. */
function keyOf(i: number): Uint8Array {
  return utf8(String(i).padStart(16, '0'));
}

function shuffled(n: number, below: (n: number) => number): Int32Array {
  const order = Int32Array.from({ length: n }, (_, i) => i);
  for (let i = n - 1; i > 0; i--) {
    const j = below(i + 1);
    [order[i], order[j]] = [order[j] as number, order[i] as number];
  }
  return order;
}

function integerInRange(text: string, flag: string, low: number, high: number): number {
  const n = /^\d{1,9}$/.test(text) ? Number(text) : NaN;
  if (!(n >= low && n <= high)) throw usage(`${flag}: invalid value ${JSON.stringify(text)}: expected an integer from ${low} to ${high}`);
  return n;
}
