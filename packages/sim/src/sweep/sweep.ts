// The sweep of calls against failures. Every call of the typed API (the tables of rows) meets every failure (`failures.ts`)
// at each of its requests, alone and as one of 100 at once, on DistroKV and on a server with only the etcd API.
//
// A *row* tells how to make one call, and a *cell* is one run of a row with one failure at one request.
// A run without a failure finds the requests, so the sweep follows the code. `checks.ts` has what must hold in each cell.
import { messageOf } from '@distrokv/base';
import { hashOf, range } from '../random-choice.ts';
import { type Cell, type CellReport, runCell } from './cell.ts';
import { FAILURES, TOPICS, type Topic } from './failures.ts';
import type { Row } from './row.ts';
import { ROWS } from './rows.ts';

const MANY = 100;
/** Of the requests of many calls, the failure strikes at each that one call alone has, and at these fractions of all. */
const FRACTIONS = [0.25, 0.5, 0.75, 1];

export interface SweepOptions {
  /** Varies the timing within each cell. */
  readonly seed: number;
  /** Selects the cells whose names start with this text. */
  readonly prefix?: string;
  /** Whether to run the cells of a row at all. */
  readonly includesRow?: (name: string) => boolean;
  /** Runs only the cells of one call on DistroKV, which are the cheapest. */
  readonly isAloneOnly?: boolean;
  /** Whether to run a cell. */
  readonly includes?: (name: string) => boolean;
  /** Returns what has been thrown outside any call since it was last called. */
  readonly takeUncaught: () => Promise<readonly unknown[]>;
}

export interface CellResult extends CellReport {
  readonly name: string;
}

/** Yields the result of each cell. The modules that the server imports lazily must be loaded; see host/preload.ts. */
export async function* sweep(options: SweepOptions): AsyncGenerator<CellResult, void, undefined> {
  for (const [name, row] of ROWS) {
    if (options.includesRow?.(name) === false) continue;
    let requests: string | undefined;
    for (const isEtcd of options.isAloneOnly ? [false] : [false, true]) {
      const group = `${name} on ${isEtcd ? 'etcd' : 'DistroKV'}`;
      if (!maySelect(options, group)) continue;
      const run = runner(options, group, { row, isEtcd });
      const alone = await run(1, undefined, 0, Infinity);
      // A read that needs none of DistroKV's extensions would only repeat its cells.
      if (row.kind === 'read' && requests === alone.requests.join()) continue;
      requests = alone.requests.join();
      yield* sweepRow(options, row, isEtcd, alone, run);
    }
  }
}

/** Whether the prefix can select a cell whose name starts with `start`. */
const maySelect = ({ prefix = '' }: SweepOptions, start: string): boolean => start.startsWith(prefix) || prefix.startsWith(start);

type Run = ReturnType<typeof runner>;

/**
 * Yields the cells of one row on one server: those without a failure, and then each failure at each request. `alone` is the run
 * of one call without a failure.
 */
async function* sweepRow(
  options: SweepOptions,
  row: Row,
  isEtcd: boolean,
  alone: CellResult,
  run: Run,
): AsyncGenerator<CellResult, void, undefined> {
  const includes = (name: string): boolean => name.startsWith(options.prefix ?? '') && options.includes?.(name) !== false;
  const needsMany = !options.isAloneOnly && maySelect(options, run.startOf(MANY));
  const many = needsMany ? await run(MANY, undefined, 0, alone.requests.length) : undefined;
  yield* (many ? [alone, many] : [alone]).filter(({ name, violation }) => violation !== undefined || includes(name));
  const first = range(alone.requests.length);
  const requestsOfMany = many?.requests.length ?? 0;
  const later = FRACTIONS.map((fraction) => Math.ceil(fraction * requestsOfMany) - 1);
  const positions = [...new Set([...first, ...later])].filter((at) => at >= 0 && at < requestsOfMany);
  for (const [failure, { topic }] of Object.entries(FAILURES)) {
    if (!canMeet(row, isEtcd, topic)) continue;
    for (const [count, places] of [
      [1, first],
      [MANY, positions],
    ] as const)
      for (const at of places) if (includes(run.nameOf(count, failure, at))) yield await run(count, failure, at, alone.requests.length);
  }
}

/**
 * Returns whether a kind of failure applies to a row. A call without a signal cannot be cancelled. On etcd, writes have no
 * numbers that a proxy could drop. Background work makes only small requests, which no real member would refuse for their size.
 */
function canMeet(row: Row, isEtcd: boolean, topic: Topic): boolean {
  if (topic === TOPICS.cancelled) return !row.isUncancellable;
  return !(topic === TOPICS.proxy && isEtcd) && !(topic === TOPICS.size && row.kind === 'background');
}

/** Returns a function that runs the cells of one row on one server. A cell's name determines its seed. */
function runner({ seed, takeUncaught }: SweepOptions, group: string, setting: Pick<Cell, 'row' | 'isEtcd'>) {
  const startOf = (count: number): string => `${group}, ${count === 1 ? 'alone' : `${count} at once`}`;
  const nameOf = (count: number, failure: string | undefined, at: number): string =>
    `${startOf(count)}, ${failure === undefined ? 'no failure' : `${failure} at request ${at + 1}`}`;
  const run = async (count: number, failure: string | undefined, at: number, requestsAlone: number): Promise<CellResult> => {
    const name = nameOf(count, failure, at);
    const report = await runCell({
      ...setting,
      count,
      failure: FAILURES[failure ?? ''],
      at,
      requestsAlone,
      seed: hashOf(name, seed),
    });
    const [uncaught] = await takeUncaught();
    return { name, ...report, ...(uncaught !== undefined && { violation: `thrown outside any call: ${messageOf(uncaught)}` }) };
  };
  return Object.assign(run, { startOf, nameOf });
}
