// Runs one cell of the sweep on a new cluster. A *row* tells how to make one call of the typed API (row.ts). A cell makes `count`
// such calls at once, lets one failure strike at one of their requests, and then checks their outcomes and effects (checks.ts).
import { Violation } from '../violation.ts';
import { range } from '../random-choice.ts';
import { World } from '../world/world.ts';
import { type CallRecord, checkCalls } from './checks.ts';
import { type Failure, TOPICS } from './failures.ts';
import { APP, type Row, type Scene } from './row.ts';
import { Site, TIMEOUT_MS } from './site.ts';

export interface Cell {
  readonly row: Row;
  /** Whether the server has only the etcd API. */
  readonly isEtcd: boolean;
  readonly count: number;
  /** Without one, the run only finds out which requests the calls make. */
  readonly failure: Failure | undefined;
  /** The number of the request at which it strikes. */
  readonly at: number;
  /** How many requests one call makes without a failure. */
  readonly requestsAlone: number;
  readonly seed: number;
}

export interface CellReport {
  readonly violation: string | undefined;
  /** The paths of the requests until the last call ended. */
  readonly requests: readonly string[];
  /** Whether the calls ended before the request at which the failure was to strike. */
  readonly hasMissed: boolean;
}

/** A failure with a `heal` lasts this long, unless all calls end sooner. */
export const FAILURE_MS: number = 2 * TIMEOUT_MS + 3000;
/** A lock may have to wait until the lease of a holder that was lost has expired. */
export const MAX_WAIT_MS = 120_000;
/** How long a request that the store has given up on gets to take effect after all. */
export const LATE_MS = 5000;

export async function runCell(cell: Cell): Promise<CellReport> {
  const world = new World({ seed: cell.seed, usesGrpc: true });
  const site = new Site(world, cell.failure?.members ?? 1);
  let requests: readonly string[] = [];
  await world.run(async () => {
    requests = await play(site, cell);
    await site.close();
  });
  return {
    violation: world.violation?.message,
    requests,
    hasMissed: !world.violation && cell.failure !== undefined && requests.length <= cell.at,
  };
}

async function play(site: Site, cell: Cell): Promise<readonly string[]> {
  const { row, failure, count, at } = cell;
  const { world, link } = site;
  const nowMs = (): number => world.time.monotonicMs();
  failure?.configure?.(site);
  await site.start(row.needsRoot && 'root');
  link.isEtcd = site.bypass.isEtcd = cell.isEtcd;
  // Prepare the row without any failure. An earlier write opens the store's write session, unless the row wants that tested too.
  const scene = sceneOf(site, cell);
  if (!row.isCold) await site.kv.set('warm', '');
  const call = await row.prepare(scene);
  site.bypass.isEtcd = false;
  const revision = (await site.root.get(APP)).header?.revision ?? 0;
  const strike = await failure?.arrange(site);

  // `link` carries the requests of the store under test, and runs the failure at request number `at`. No request has the number
  // -1.
  let struckMs: number | undefined;
  link.arm(strike === undefined ? -1 : at, async (request) => {
    const error = await strike?.(request).catch((cause: unknown) => world.spawn(() => Promise.reject(cause as Error)));
    struckMs = nowMs();
    return error;
  });
  const calls: CallRecord[] = [];
  let unfinished = count;
  let requests = link.requests;
  for (const i of range(count)) {
    const end = (error: unknown): void => {
      calls[i] = { error, endMs: nowMs() };
      if (--unfinished === 0) requests = [...link.requests];
    };
    call(i).then(
      () => end(undefined),
      (error: unknown) => end(error ?? 'undefined'),
    );
  }
  await world.until(MAX_WAIT_MS, () => unfinished === 0 || nowMs() - (struckMs ?? Infinity) >= FAILURE_MS, 'the calls did not end');
  // The failure must not strike at a request of the background, once the calls are over.
  link.arm(-1, async () => undefined);
  if (struckMs !== undefined) await failure?.heal?.(site);
  await world.until(
    MAX_WAIT_MS,
    () => unfinished === 0,
    () => `${unfinished} calls did not end after the failure`,
  );
  if (calls.some(({ error }) => error !== undefined)) await world.sleep(LATE_MS);
  // After a restore, the link leads to a second cluster, and the calls may have had effects in both.
  const clusters = row.discardsHistory ? [] : [...new Set([world, link.cluster])];
  const changes = await Promise.all(clusters.map((cluster) => site.changesAfter(revision, cluster)));
  const wrong = calls.find(({ error }) => error instanceof Violation);
  if (wrong !== undefined) throw wrong.error as Violation;
  checkCalls(cell, { calls, changes, struckMs, requests: requests.length });
  await site.kv.close({ timeout: '1s' });
  return requests;
}

export function sceneOf(site: Site, { failure, count }: Pick<Cell, 'failure' | 'count'>): Scene {
  const { world } = site;
  return {
    kv: site.kv,
    other: site.storeOn(site.client(site.bypass, 'root')),
    count,
    mayRollBack: failure?.topic === TOPICS.restored,
    // A signal takes a call off its fastest path, so only the failure that needs one has it.
    call: failure?.topic === TOPICS.cancelled ? { signal: site.cancellation.signal } : {},
    own: (resource) => resource,
    sleep: (ms) => world.sleep(ms),
  };
}
