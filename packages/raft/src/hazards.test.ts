// Tests of matters that the paper leaves to the implementer: bugs found in other implementations, and flow control.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { LogIndex, MemberId, Term } from '@distrokv/base';
import { configurationOf } from './configuration.ts';
import type { AppendEntries, AppendEntriesResponse, Message } from './messages.ts';
import { MAX_PENDING_READS, ReadIndexQueue } from './read-index-queue.ts';
import { HEARTBEAT_TICKS } from './test-support/cluster.ts';
import { append, entry, heartbeat, only, Solo } from './test-support/solo.ts';

const kinds = (messages: readonly Message[]): string[] => messages.map(({ kind, to }) => `${kind}>${to}`);

test('a single server leads at once, and commits when the one write with its vote and entries is durable', () => {
  const solo = new Solo({ size: 1 });
  solo.raft.campaign();
  assert.equal(solo.status.role, 'leader');
  solo.raft.propose([new Uint8Array(1), new Uint8Array(2)]);
  const ready = solo.raft.ready();
  assert.deepEqual([ready.hardState?.term, ready.hardState?.vote], [1, 1n]);
  assert.deepEqual([ready.entries.length, ready.committed.length, solo.status.commit], [3, 0, 0]);
  solo.persist(ready);
  assert.equal(solo.raft.ready().committed.length, 3);
  solo.raft.readIndex(1);
  solo.drain();
  assert.deepEqual(solo.readStates, [{ context: 1, index: 3 }]);
});

test('hazard, etcd raft "append ABA": an earlier write of an entry that was replaced and restored does not make it durable', () => {
  const solo = new Solo({ term: 1, log: [1] });
  const writes = [];
  for (const [leader, term, entries] of [
    [2, 2, [entry(2, 2)]],
    [3, 3, [entry(2, 3)]],
    [2, 4, [entry(2, 2), entry(3, 4)]],
  ] as const) {
    solo.step(append({ from: leader, term, prev: [1, 1], entries }));
    writes.push(solo.raft.ready());
  }
  const [first, second, third] = writes;
  assert.ok(first && second && third);
  solo.persist(first);
  solo.step(heartbeat({ from: 2, term: 4, commit: 2 }));
  assert.deepEqual(
    solo.raft.ready().committed.map(({ index }) => index),
    [1],
    'no completed write contains the current entry 2',
  );
  solo.persist(second);
  assert.deepEqual(solo.raft.ready().committed, []);
  solo.persist(third);
  assert.deepEqual(
    solo.raft.ready().committed.map(({ term }) => term),
    [2],
  );
});

test('hazard: the acknowledgment of a duplicate append waits for the in-flight write of its entries', () => {
  const solo = new Solo({});
  const message: AppendEntries = append({ from: 2, term: 1, prev: [0, 0], entries: [entry(1, 1)] });
  solo.step(message);
  const first = solo.raft.ready();
  solo.step(message); // The duplicate adds no entries.
  const second = solo.raft.ready();
  assert.deepEqual(
    [second.writeId, second.entries, second.messages, kinds(second.messagesAfterPersist)],
    [2, [], [], ['append-entries-response>2']],
  );
  solo.persist(first);
  solo.persist(second);
  solo.step(message);
  const third = solo.raft.ready();
  assert.deepEqual([third.writeId, kinds(third.messages)], [0, ['append-entries-response>2']], 'no write is in flight');
});

test('hazard, etcd #20418: a read index response to a request from before a restart is ignored', () => {
  const startRead = (seed: number): { solo: Solo; wireContext: number } => {
    const solo = new Solo({ seed });
    solo.step(heartbeat({ from: 2, term: 1 }));
    solo.raft.readIndex(1);
    const [request] = only(solo.drain(), 'read-index');
    assert.ok(request);
    return { solo, wireContext: request.context };
  };
  const before = startRead(1);
  const after = startRead(2);
  const response = (context: number, readIndex: number): Message => ({
    kind: 'read-index-response',
    from: 2n as MemberId,
    to: 1n as MemberId,
    term: 1 as Term,
    context,
    readIndex: readIndex as LogIndex,
  });
  after.solo.step(response(before.wireContext, 3));
  after.solo.drain();
  assert.deepEqual(after.solo.readStates, []);
  after.solo.step(response(after.wireContext, 8));
  after.solo.step(response(after.wireContext, 9));
  after.solo.drain();
  assert.deepEqual(after.solo.readStates, [{ context: 1, index: 8 }], 'once');
});

test('a proposal forwarded in one term is not accepted in another', () => {
  const solo = Solo.as('leader');
  const { term, lastIndex } = solo.status;
  const propose = (of: number): Message => ({
    kind: 'propose',
    from: 2n as MemberId,
    to: 1n as MemberId,
    term: of as Term,
    commands: [new Uint8Array(1)],
  });
  solo.step(propose(term - 1));
  assert.equal(solo.status.lastIndex, lastIndex);
  solo.step(propose(term));
  assert.equal(solo.status.lastIndex, lastIndex + 1);
  solo.step(propose(term + 1));
  assert.deepEqual([solo.status.lastIndex, solo.status.role], [lastIndex + 1, 'follower']);
});

test('a leader rejects proposals beyond maxUncommittedBytes, but accepts one of any size when nothing is uncommitted', () => {
  const solo = Solo.as('leader', { maxUncommittedBytes: 10 });
  assert.equal(solo.raft.propose([new Uint8Array(50)]).outcome, 'appended');
  assert.equal(solo.raft.propose([new Uint8Array(1)]).outcome, 'overloaded');
  solo.drain();
  solo.accept(2, 2);
  assert.equal(solo.raft.propose([new Uint8Array(6)]).outcome, 'appended');
  assert.equal(solo.raft.propose([new Uint8Array(6)]).outcome, 'overloaded');
});

test('committed entries are returned in batches, and pause while maxApplyBytes are unapplied', () => {
  const solo = new Solo({ size: 1, limits: { maxApplyBytes: 10 } });
  solo.raft.campaign();
  solo.raft.propose(Array.from({ length: 6 }, () => new Uint8Array(4)));
  solo.persist(solo.raft.ready());
  const page = (): number[] => solo.raft.ready().committed.map(({ index }) => index);
  assert.deepEqual([page(), page(), page()], [[1, 2, 3], [4], []], '8 bytes, then the entry that crosses the limit');
  solo.raft.applied(3 as LogIndex);
  assert.deepEqual([page(), page(), page()], [[5], [6], []]);
  solo.raft.applied(6 as LogIndex);
  assert.deepEqual([page(), page()], [[7], []]);
  assert.equal(solo.raft.hasReady(), false);
});

test('appends pause at maxInflightBytes, but one of any size is sent when none is in flight', () => {
  const solo = Solo.as('leader', { maxInflightBytes: 10, maxAppendBytes: 1 });
  solo.drain();
  solo.accept(2, 1);
  solo.drain();
  solo.raft.propose([50, 4, 4, 4, 4].map((length) => new Uint8Array(length)));
  const sent = (): number[] =>
    only(solo.drain(), 'append-entries')
      .filter(({ to }) => to === 2n)
      .flatMap(({ entries }) => entries.map(({ index }) => index));
  assert.deepEqual(sent(), [2]);
  solo.accept(2, 2);
  assert.deepEqual(sent(), [3, 4, 5]);
  solo.accept(2, 3);
  assert.deepEqual(sent(), [6]);
});

test('up to maxInflightAppends appends of maxAppendBytes each are pipelined, one per Ready', () => {
  const solo = Solo.as('leader', { maxInflightAppends: 3, maxAppendBytes: 10 });
  solo.drain();
  solo.accept(2, 1);
  solo.drain();
  solo.raft.propose(Array.from({ length: 20 }, () => new Uint8Array(4)));
  const appends = (): number[][] =>
    only(solo.drain(), 'append-entries')
      .filter(({ to }) => to === 2n)
      .map(({ entries }) => entries.map(({ index }) => index));
  assert.deepEqual(appends(), [
    [2, 3],
    [4, 5],
    [6, 7],
  ]);
  solo.accept(2, 5);
  assert.deepEqual(appends(), [
    [8, 9],
    [10, 11],
  ]);
});

test('a stale rejection of a matched index does not reset the progress of a follower', () => {
  const solo = Solo.as('leader');
  solo.drain();
  solo.accept(2, 1);
  solo.drain();
  const rejection: AppendEntriesResponse = {
    kind: 'append-entries-response',
    from: 2n as MemberId,
    to: 1n as MemberId,
    term: solo.status.term,
    success: false,
    matchIndex: 1 as LogIndex,
    conflictIndex: 0 as LogIndex,
    conflictTerm: 0 as Term,
  };
  assert.equal(solo.step(rejection), undefined);
  solo.raft.propose([new Uint8Array(1)]);
  assert.deepEqual(
    only(solo.drain(), 'append-entries').map(({ prevLogIndex }) => prevLogIndex),
    [1],
  );
  assert.equal(solo.status.match.get(2n as MemberId), 1);
});

test('pending reads are bounded when no follower responds, and the oldest are dropped', () => {
  const self = 1n as MemberId;
  const reads = new ReadIndexQueue(self);
  reads.add({ from: self, context: 0 });
  reads.beginRound(1 as LogIndex);
  for (let context = 1; context <= MAX_PENDING_READS; context++) reads.add({ from: self, context });
  reads.beginRound(2 as LogIndex);
  reads.recordAck(2n as MemberId, 2);
  const [round, ...others] = reads.takeConfirmed(configurationOf([self, 2n as MemberId, 3n as MemberId]));
  assert.equal(others.length, 0, 'the first round is dropped');
  assert.deepEqual([round?.reads.length, round?.readIndex, round?.reads[0]?.context], [MAX_PENDING_READS, 2, 1]);
});

test('a leader retries a lost append or response once per heartbeat interval', () => {
  const solo = Solo.as('leader');
  assert.equal(only(solo.drain(), 'append-entries').length, 2);
  const resent = (ticks: number): number => {
    for (let i = 0; i < ticks; i++) solo.raft.tick();
    solo.ackHeartbeat(2, 0);
    solo.ackHeartbeat(2, 0);
    return only(solo.drain(), 'append-entries').length;
  };
  assert.equal(resent(0), 0, 'no interval has passed');
  assert.equal(resent(HEARTBEAT_TICKS), 1, 'probing');
  solo.accept(2, 1);
  solo.drain();
  solo.raft.propose([new Uint8Array(1)]);
  assert.equal(only(solo.drain(), 'append-entries').filter(({ to }) => to === 2n).length, 1);
  assert.equal(resent(HEARTBEAT_TICKS), 1, 'replicating');
});

test('a leader repeats a large probe without its entries, and sends them again once it knows that they were lost', () => {
  const solo = Solo.as('leader');
  solo.raft.propose([new Uint8Array(100_000)]);
  const entriesSent = (): number[] => only(solo.drain(), 'append-entries').flatMap(({ to, entries }) => (to === 2n ? entries.length : []));
  assert.deepEqual(entriesSent(), [2]);
  for (let i = 0; i < HEARTBEAT_TICKS; i++) solo.raft.tick();
  solo.ackHeartbeat(2, 0);
  assert.deepEqual(entriesSent(), [0]);
  solo.accept(2, 0);
  assert.deepEqual(entriesSent(), [2]);
});

test('a follower responds to a commit-only append only if it rejects it', () => {
  const responses = (prev: readonly [number, number]): boolean[] => {
    const solo = new Solo({ term: 1, log: [1, 1] });
    solo.step(append({ from: 2, term: 1, prev, entries: [], commit: 2, needsNoAnswer: true }));
    return only(solo.drain(), 'append-entries-response').map(({ success }) => success);
  };
  assert.deepEqual([responses([2, 1]), responses([3, 1])], [[], [false]]);
});

test('an append that probes for lost messages needs a response even if it also announces a commit', () => {
  const solo = Solo.as('leader');
  const toSecond = (): boolean[] =>
    only(solo.drain(), 'append-entries')
      .filter(({ to }) => to === 2n)
      .map(({ needsNoAnswer }) => needsNoAnswer);
  assert.deepEqual(toSecond(), [false]);
  solo.accept(2, 1);
  assert.deepEqual(toSecond(), [true]);
  solo.raft.propose([new Uint8Array(1)]);
  assert.deepEqual(toSecond(), [false]);
  for (let i = 0; i < HEARTBEAT_TICKS; i++) solo.raft.tick();
  solo.ackHeartbeat(2, 0);
  solo.accept(3, 2);
  assert.deepEqual(toSecond(), [false]);
});
