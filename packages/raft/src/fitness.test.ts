// Tests the judgment of fitness: every gray failure, on every set of members.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '@distrokv/base';
import { FIT } from './fitness.ts';
import type { Problem } from './messages.ts';
import { Cluster, ELECTION_TICKS, type TestNode } from './test-support/cluster.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';

type Failure = 'hung-disk' | 'starved' | 'stuck-applier' | 'cut-off';
const PROBLEM_OF: Readonly<Record<Failure, Problem>> = {
  'hung-disk': 'stalled-disk',
  starved: 'starved',
  'stuck-applier': 'lagging',
  'cut-off': 'isolated',
};

/** A cluster led by member 1, whose members write and apply at every tick unless they have a failure. */
class GrayCluster {
  readonly cluster: Cluster;
  readonly failures = new Map<TestNode, Failure>();
  /** The ticks that a write takes on each member. */
  readonly writeTicks = new Map<TestNode, number>();
  /** The members that have stepped aside at any tick. */
  readonly everAside = new Set<number>();
  isIdle = false;
  readonly #writingTicks = new Map<TestNode, number>();

  constructor(size: number, spares = 0) {
    this.cluster = new Cluster({ size, spares, random: seededRandom(1), limits: { applyAhead: { maxBytes: 1e9, allows: () => true } } });
    this.cluster.node(1).running.campaign();
    this.cluster.settle();
    this.run(3);
    this.everAside.clear();
  }

  fail(failure: Failure, ids: readonly number[]): void {
    for (const id of ids) {
      this.failures.set(this.cluster.node(id), failure);
      if (failure === 'cut-off') for (const { id: other } of this.cluster.nodes) this.cluster.cutLink(id, other);
    }
  }

  heal(): void {
    this.failures.clear();
    this.cluster.cut.clear();
  }

  run(timeouts: number): void {
    for (let i = 0; i < timeouts * ELECTION_TICKS; i++) this.#tick();
  }

  get problems(): (Problem | undefined)[] {
    return this.cluster.nodes.map(({ running }) => running.verdict.problem);
  }

  get aside(): number[] {
    return this.cluster.nodes.filter(({ running }) => running.verdict.stepsAside).map(({ id }) => Number(id));
  }

  get leadership(): [leader: number, term: number | undefined] {
    const leader = this.cluster.leader();
    return [Number(leader?.id), leader?.running.status().term];
  }

  #tick(): void {
    const { cluster } = this;
    for (const node of cluster.nodes) {
      const raft = node.running;
      raft.selfReport = { priority: 1, syncMs: 1, stallMs: this.failures.get(node) === 'starved' ? 80 : 0, canLead: true };
      raft.tick();
      const handover = raft.takeHandover();
      if (handover !== undefined) raft.transferLeadership(handover.to);
      if (!this.isIdle && raft.status().role === 'leader') cluster.propose(node);
      this.#writingTicks.set(node, node.ioDisk.pending > 0 ? (this.#writingTicks.get(node) ?? 0) + 1 : 0);
    }
    for (let round = 0; round < 8; round++) {
      for (const node of cluster.nodes) this.#work(node);
      for (const message of cluster.network.splice(0)) cluster.deliver(message);
      for (const snapshot of [...cluster.snapshots]) cluster.deliverSnapshot(snapshot);
    }
    for (const id of this.aside) this.everAside.add(id);
  }

  #work(node: TestNode): void {
    const failure = this.failures.get(node);
    this.cluster.drain(node);
    const isDue = (this.#writingTicks.get(node) ?? 0) >= (this.writeTicks.get(node) ?? 0);
    if (failure !== 'hung-disk' && isDue && node.ioDisk.pending > 0) {
      this.cluster.sync(node);
      this.#writingTicks.set(node, 0);
    }
    while (failure !== 'stuck-applier' && node.toApply.length > 0) this.cluster.apply(node);
  }
}

function subsetsOf(size: number): number[][] {
  const ids = Array.from({ length: size }, (_, i) => i + 1);
  return Array.from({ length: 2 ** size - 1 }, (_, mask) => ids.filter((id) => (mask + 1) & (1 << (id - 1))));
}

for (const failure of Object.keys(PROBLEM_OF) as Failure[])
  test(`a minority steps aside and gives up leadership, a majority does neither, and all return: ${failure}`, () => {
    for (const size of isSampled ? [3] : [3, 5])
      for (const failed of subsetsOf(size)) {
        const which = `${failed.join()} of ${size}`;
        const gray = new GrayCluster(size);
        gray.fail(failure, failed);
        gray.run(7);
        if (2 * failed.length < size) {
          const expected = gray.problems.map((_, i) => (failed.includes(i + 1) ? PROBLEM_OF[failure] : undefined));
          assert.deepEqual([gray.problems, [...gray.everAside].sort((a, b) => a - b)], [expected, failed], which);
          const [leader] = gray.leadership;
          assert.ok(failed.includes(1) ? !failed.includes(leader) : leader === 1, which);
          assert.deepEqual(
            gray.cluster
              .node(leader)
              .running.unfitMembers.map(Number)
              .sort((a, b) => a - b),
            failed,
            which,
          );
        } else if (failure === 'cut-off') assert.equal(gray.aside.length, size, which);
        else {
          assert.deepEqual([[...gray.everAside], gray.leadership], [[], [1, 1]], which);
          if (failure === 'hung-disk') assert.ok(!gray.problems.includes(undefined), `${which}: no member is fit if nothing can commit`);
        }
        gray.heal();
        gray.run(4);
        for (const { running } of gray.cluster.nodes) assert.deepEqual(running.verdict, FIT, which);
      }
  });

test('a disk that hangs in an idle cluster is noticed', () => {
  const gray = new GrayCluster(3);
  gray.isIdle = true;
  gray.run(1);
  gray.fail('hung-disk', [2]);
  gray.run(3);
  assert.deepEqual(gray.problems, [undefined, 'stalled-disk', undefined]);
});

test('equally slow disks cause no election and no problem, although they are out of phase', () => {
  for (const ticks of [7, 15, 30]) {
    const gray = new GrayCluster(3);
    for (const [i, node] of gray.cluster.nodes.entries()) gray.writeTicks.set(node, ticks + i);
    gray.run(30);
    assert.deepEqual([gray.leadership, [...gray.everAside], gray.problems], [[1, 1], [], [undefined, undefined, undefined]], `${ticks}`);
  }
});

test('a follower that has lost only the link to or from its leader steps aside, and no other member does', () => {
  for (const links of [['1>2'], ['2>1'], ['1>2', '2>1']]) {
    const gray = new GrayCluster(3);
    for (const link of links) gray.cluster.cut.add(link);
    gray.run(5);
    assert.deepEqual([gray.aside, [...gray.everAside], gray.leadership], [[2], [2], [1, 1]], links.join());
  }
});

test('the last members do not step aside, even if each has a problem of its own', () => {
  const gray = new GrayCluster(3);
  gray.fail('starved', [1]);
  gray.fail('hung-disk', [2]);
  gray.fail('stuck-applier', [3]);
  gray.run(4);
  assert.deepEqual([gray.problems, gray.aside], [['starved', 'stalled-disk', 'lagging'], []]);
});

test('a member whose problem comes and goes stays aside, unless the others need it', () => {
  const gray = new GrayCluster(3);
  const returns: boolean[] = [];
  for (let flap = 0; flap < 6; flap++) {
    gray.fail('starved', [3]);
    gray.run(1);
    gray.heal();
    gray.run(3);
    returns.push(gray.aside.length === 0);
  }
  assert.deepEqual(returns, [true, true, false, false, false, false]);
  gray.fail('starved', [2]);
  gray.run(1);
  assert.deepEqual(gray.aside, [2]);
});

test('a joining member with a slow disk becomes a voter under load, and one with a hung disk does not', () => {
  for (const isHung of [false, true]) {
    const gray = new GrayCluster(3, 1);
    const [leader, added] = [gray.cluster.node(1), gray.cluster.node(4)];
    gray.cluster.configure(leader, [1, 2, 3], [4]);
    gray.run(2);
    gray.writeTicks.set(added, 8);
    if (isHung) gray.fail('hung-disk', [4]);
    gray.run(2);
    gray.cluster.configure(leader, [1, 2, 3], [], [4]);
    gray.run(6);
    assert.equal(leader.running.status().configuration.voters.length, isHung ? 3 : 4);
  }
});
