// Tests how the core gets through the incidents of one member: applying ahead of a slow disk, replacing a crashed
// leader, and leader placement.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberId, seededRandom } from '@distrokv/base';
import type { Entry } from './messages.ts';
import { Cluster, ELECTION_TICKS } from './test-support/cluster.ts';
import { Solo, append, entry, heartbeat, only } from './test-support/solo.ts';
import type { Handover, Ready, SelfReport } from './types.ts';

const applied = ({ committed }: Ready): number[] => committed.map(({ index }) => index);
const tenBytes = (index: number): Entry => ({ ...entry(index, 1), data: new Uint8Array(10) });

test('a member applies ahead of its disk only what is committed, within its limit, and allowed', () => {
  for (const [commit, maxBytes, forbidden] of [
    [2, 100, 0],
    [3, 25, 0],
    [3, 100, 3],
  ] as const) {
    const solo = new Solo({ limits: { applyAhead: { maxBytes, allows: ({ index }) => index !== forbidden } } });
    solo.step(append({ from: 2, term: 1, prev: [0, 0], entries: [1, 2, 3].map(tenBytes), commit }));
    const ready = solo.raft.ready();
    assert.deepEqual([applied(ready), ready.messages, solo.raft.hasReady()], [[1, 2], [], false]);
    solo.persist(ready);
    solo.step(append({ from: 2, term: 1, prev: [3, 1], entries: [tenBytes(4)], commit: 4 }));
    assert.deepEqual([...applied(solo.raft.ready()), ...applied(solo.raft.ready())], [3, 4]);
  }
});

test('an entry is not applied while the disk holds the one that it replaces', () => {
  const solo = new Solo({ term: 1, log: [1], limits: { applyAhead: { maxBytes: 100, allows: () => true } } });
  solo.step(append({ from: 2, term: 2, prev: [0, 0], entries: [entry(1, 2)], commit: 1 }));
  const ready = solo.raft.ready();
  assert.deepEqual(applied(ready), []);
  solo.persist(ready);
  assert.deepEqual(applied(solo.raft.ready()), [1]);
});

function ledByFirst(size: number): Cluster {
  const cluster = new Cluster({ size, random: seededRandom(1) });
  cluster.node(1).running.campaign();
  cluster.settle();
  return cluster;
}

test('followers replace a crashed leader in one term and without a tick, in whatever order they notice', () => {
  for (const order of [
    [2, 3],
    [3, 2],
    [2, 3, 4, 5],
    [5, 4, 3, 2],
    [3, 5, 2, 4],
  ])
    for (const isSimultaneous of [true, false])
      for (const lagging of [0, 2]) {
        const cluster = ledByFirst(order.length + 1);
        cluster.cutLink(1, lagging);
        cluster.propose(cluster.node(1));
        cluster.settle();
        cluster.crash(cluster.node(1));
        for (const id of order) {
          cluster.node(id).running.peerDown(memberId(1n));
          if (!isSimultaneous) cluster.settle();
        }
        cluster.settle();
        assert.equal(cluster.leader()?.running.status().term, 2, JSON.stringify({ order, isSimultaneous, lagging }));
      }
});

test('a pre-candidate that goes first but cannot win grants pre-votes again after an election timeout', () => {
  const solo = new Solo({});
  solo.step(heartbeat({ from: 2, term: 1 }));
  solo.raft.peerDown(memberId(2n));
  const grants = (): boolean => {
    solo.requestPreVote({ from: 3, term: 1 });
    return only(solo.drain(), 'pre-vote-response').some(({ granted }) => granted);
  };
  assert.equal(grants(), false);
  for (let i = 0; i < ELECTION_TICKS; i++) solo.raft.tick();
  assert.equal(grants(), true);
});

/** Returns the handovers that member 1 wants in 45 election timeouts. A member without fitness runs an older version. */
function handovers(...members: readonly (Partial<SelfReport> | undefined)[]): Handover[] {
  const cluster = ledByFirst(members.length);
  for (const [i, fitness] of members.entries())
    if (fitness) cluster.node(i + 1).running.selfReport = { priority: 1, syncMs: 2, stallMs: 0, canLead: true, ...fitness };
  return Array.from({ length: 45 * ELECTION_TICKS }).flatMap(() => {
    cluster.tickAll();
    return cluster.node(1).running.takeHandover() ?? [];
  });
}

test('a leader hands over to the healthy voter with the highest priority', () => {
  assert.deepEqual(handovers({}, { priority: 2 }, { priority: 3 }), [{ to: 3n, reason: 'priority' }]);
  assert.deepEqual(handovers({}, {}, {}), []);
  assert.deepEqual(handovers({}, { priority: 2, canLead: false }, { priority: 2, syncMs: 200 }), []);
  assert.deepEqual(handovers({ priority: 0 }, undefined, undefined), []);
});

test('a leader hands over for its disk only if that is slow and much slower than another, and rarely retries', () => {
  const attempt = { to: 3n, reason: 'slow-disk' };
  assert.deepEqual(handovers({ priority: 9, syncMs: 200 }, { priority: 0 }, {}), [attempt, attempt]);
  assert.deepEqual(handovers({ syncMs: 40 }, {}, {}), []);
  assert.deepEqual(handovers({ syncMs: 200 }, { syncMs: 100 }, { syncMs: 0 }), []);
});
