// The workload and the checkers of the membership scenario. Clients write to every process that listens, listed or not,
// and read their writes back through another one. The checkers verify four things:
//
// - No acknowledged write is lost.
// - There are never two clusters: all acknowledgments carry one cluster ID, and revisions only grow.
// - A recovery keeps what the survivors had, and marks the earlier history as compacted.
// - The voters converge to the desired list.
import { fromUtf8, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { ignoreStatus } from '../world/session.ts';
import type { World } from '../world/world.ts';
import type { Machine } from '../world/machine.ts';

const TIMEOUT_MS = 1000;
const WRITE_INTERVAL_MS = 400;
const CONVERGENCE_MS = 60_000;
const EVERYTHING = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/** The constructor starts one writer for each machine, which runs until the simulation ends. */
export class MembershipChecker {
  /** While set, the writers start no new write. */
  isPaused = false;
  /** While set, the cluster has lost its quorum and was not told to recover, so no write may succeed. */
  mustBeDown = false;
  readonly #cluster: World;
  readonly #acknowledged: string[] = [];
  #clusterId: bigint | undefined;
  /** Whether the next acknowledgment may come from a restored cluster. */
  #expectsSuccessor = false;
  #revision = 0;
  #count = 0;
  #lastWriteMs = 0;
  #longestPauseMs = 0;

  constructor(cluster: World) {
    this.#cluster = cluster;
    for (const machine of cluster.machines)
      cluster.spawn(async () => {
        for (;;) {
          await cluster.sleep(WRITE_INTERVAL_MS * (0.5 + cluster.random.float() / 2));
          if (!this.isPaused && machine.process?.server !== undefined) await this.#writeAndRead(machine).catch(ignoreStatus);
        }
      });
  }

  /** Allows the cluster ID to change once. */
  expectSuccessor(): void {
    this.#expectsSuccessor = true;
  }

  /** Returns a function that allows the loss of the writes that are acknowledged between now and its call. */
  markWrites(): () => void {
    const { length } = this.#acknowledged;
    return () => void this.#acknowledged.splice(length);
  }

  /** The highest revision that has been acknowledged. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Checks that a client cannot continue from the revision `seen`, which it saw before a recovery. A restore keeps the history
   * that its backup had and skips the revisions after it, so the read is at the first skipped revision if that is later.
   */
  async checkCompacted(machine: Machine, seen: number): Promise<void> {
    const revision = Math.max(seen, (machine.store.skipped.after(0).at(-1)?.from ?? 0) + 1);
    const range = pb.RangeRequest.create({ ...EVERYTHING, revision, countOnly: true });
    if (await machine.channel.unary(pb.KV.methods.range, range, { timeoutMs: TIMEOUT_MS }).catch(ignoreStatus))
      throw new Violation('membership', `${machine.name} still serves revision ${revision} after a recovery`);
  }

  /** Returns the longest time without an acknowledged write while `work` ran. */
  async longestPauseDuring(work: () => Promise<void>): Promise<number> {
    [this.#lastWriteMs, this.#longestPauseMs] = [this.#cluster.time.monotonicMs(), 0];
    await work();
    return Math.max(this.#longestPauseMs, this.#cluster.time.monotonicMs() - this.#lastWriteMs);
  }

  async #writeAndRead(machine: Machine): Promise<void> {
    const { machines, random, time } = this.#cluster;
    const key = `k${++this.#count}`;
    const revisionBefore = this.#revision;
    const put = pb.PutRequest.create({ key: utf8(key), value: random.bytes(100) });
    const { clusterId = 0n, revision = 0 } = (await machine.channel.unary(pb.KV.methods.put, put, { timeoutMs: TIMEOUT_MS })).header ?? {};
    if (this.mustBeDown) throw new Violation('membership', `${machine.name} acknowledged a write although the cluster had to wait`);
    if (clusterId !== (this.#clusterId ?? clusterId) && !this.#expectsSuccessor)
      throw new Violation('membership', `two clusters: ${machine.name} acknowledged a write under another cluster ID`);
    if (revision <= revisionBefore)
      throw new Violation('membership', `${machine.name} assigned revision ${revision} after ${revisionBefore} had been acknowledged`);
    this.#clusterId = clusterId;
    this.#expectsSuccessor = false;
    this.#revision = Math.max(this.#revision, revision);
    this.#acknowledged.push(key);
    this.#longestPauseMs = Math.max(this.#longestPauseMs, time.monotonicMs() - this.#lastWriteMs);
    this.#lastWriteMs = time.monotonicMs();
    const reader = pick(random, machines);
    if (reader.process?.server === undefined || !random.chance(0.3)) return;
    // The read is not awaited, because a slow reader must not look like a pause in the writes.
    this.#cluster.spawn(async () => {
      const range = pb.RangeRequest.create({ key: put.key });
      const response = await reader.channel.unary(pb.KV.methods.range, range, { timeoutMs: TIMEOUT_MS }).catch(ignoreStatus);
      if (response?.count === 0)
        throw new Violation('membership', `${reader.name} does not have ${key}, which ${machine.name} acknowledged`);
    });
  }

  /**
   * Waits until exactly `desired` are the voters and each has every acknowledged write. Returns their member IDs.
   */
  async converge(desired: readonly Machine[], extraMs = 0): Promise<Map<Machine, bigint>> {
    const { time, trace } = this.#cluster;
    const limitMs = CONVERGENCE_MS + extraMs;
    for (const deadlineMs = time.monotonicMs() + limitMs; time.monotonicMs() < deadlineMs; await this.#cluster.sleep(500)) {
      const ids = await this.#verify(desired).catch(ignoreStatus);
      if (ids === undefined) continue;
      trace.note('checker', `the voters are ${desired.map(({ name }) => name).join()}`);
      return ids;
    }
    throw new Violation('liveness', `the voters are not ${desired.map(({ name }) => name).join()} after ${limitMs / 1000} s`);
  }

  /** Returns the member IDs, or undefined if the cluster has not converged yet. Throws a Violation if a write is lost. */
  async #verify(desired: readonly Machine[]): Promise<Map<Machine, bigint> | undefined> {
    const ids = new Map<Machine, bigint>();
    const options = { timeoutMs: TIMEOUT_MS };
    for (const machine of desired) {
      const { header, members } = await machine.channel.unary(pb.Cluster.methods.memberList, { linearizable: true }, options);
      const isVoter = ({ name, process }: Machine): boolean =>
        members.some((m) => m.name === name && m.id === process?.server?.memberId && !m.isLearner);
      if (members.length !== desired.length || !desired.every(isVoter)) return undefined;
      ids.set(machine, header?.memberId ?? 0n);
    }
    for (const machine of desired) {
      const status = await machine.channel.unary(pb.Maintenance.methods.status, {}, options);
      const hasAlarm = status.errors.some((error) => error.includes('NOSPACE'));
      if (hasAlarm || status.membershipProgress.length + status.warnings.length > 0) return undefined;
      const expected = [...this.#acknowledged];
      const { kvs } = await machine.channel.unary(pb.KV.methods.range, pb.RangeRequest.create({ ...EVERYTHING, keysOnly: true }), options);
      const present = new Set(kvs.map(({ key }) => fromUtf8(key)));
      const lost = expected.filter((key) => !present.has(key));
      if (lost.length > 0)
        throw new Violation('membership', `${machine.name} lacks ${lost.length} acknowledged writes, such as ${lost[0]}`);
    }
    return ids;
  }
}
