// Tests the gate behind real queues, in front of a log that takes 10 ms for each command.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { SimulatedTime } from '@distrokv/env';
import { type Command, LARGE_DELETE_KEYS, LogCommand, type Steps } from '@distrokv/mvcc';
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import type { Sender } from './sender.ts';
import { WriteGate, type WriteGateOptions } from './write-gate.ts';
import { WriteQueues } from './write-queues.ts';

const DELETE: Command = { kind: 'delete-range', request: pb.DeleteRangeRequest.create({ key: utf8('a/'), rangeEnd: utf8('a0') }) };
const WAITING: readonly Command[] = [
  { kind: 'put', request: pb.PutRequest.create({ key: utf8('a/1') }) },
  { kind: 'resolve-write', request: keyspb.WriteId.create() },
  DELETE,
];

const putOf = (key: string): Command => ({ kind: 'put', request: pb.PutRequest.create({ key: utf8(key) }) });

function compareOf(prefix: string): Command {
  const compare = [pb.Compare.create({ key: utf8(`${prefix}/`), rangeEnd: utf8(`${prefix}0`) })];
  return { kind: 'txn', request: pb.TxnRequest.create({ compare }) };
}

/** The prefix "a/" has `keyCount` keys, and a scan of it lasts until its entry in `scans` is resolved. Other prefixes have one key. */
function setUp(keyCount: number) {
  const time = new SimulatedTime();
  const proposed: Command[] = [];
  const scans: (() => void)[] = [];
  const isInA = (range: { readonly key: Uint8Array } | undefined): boolean => range?.key[0] === utf8('a')[0];
  const reads = {
    countKeys: ([first]: pb.Compare[]) => (isInA(first) ? keyCount : 1),
    *scanCompares(txn: pb.TxnRequest): Steps<pb.TxnRequest> {
      const end = Promise.withResolvers<void>();
      if (isInA(txn.compare[0]) && scans.push(() => end.resolve()) > 0) yield end.promise;
      return txn;
    },
  };
  const queues = new WriteQueues({
    env: { clock: time, timers: time.timers },
    capacityBytes: 1 << 20,
    timeoutMs: 5000,
    submit(logged) {
      proposed.push(logged.decode());
      return time.timers.sleep(10).then(() => undefined);
    },
  });
  const gate = new WriteGate({
    store: { deletions: { pending: [], affecting: () => [] }, leases: { get: () => ({}) }, reads } as unknown as WriteGateOptions['store'],
    queues,
    async run(steps) {
      for (let step = steps.next(); ; step = steps.next()) {
        if (step.done === true) return step.value;
        await step.value;
      }
    },
  });
  const senders = { busy: { flow: 'busy', throttleMs: 0 } as Sender, quiet: { flow: 'quiet', throttleMs: 0 } as Sender };
  const submit = (flow: keyof typeof senders, each: Command): Promise<unknown> => gate.submit(senders[flow], new LogCommand(each), {});
  return { time, proposed, queues, reads, scans, submit };
}

test('small deletes of one range share a commit, and each takes the window of its keys', async () => {
  for (const [deletedKeys, atOnce] of [
    [1, 100],
    [400, 11],
  ] as const) {
    const { time, proposed, submit } = setUp(deletedKeys);
    const writes = Array.from({ length: 100 }, () => submit('busy', DELETE));
    assert.equal(proposed.length, atOnce);
    await time.advance(200);
    await Promise.all(writes);
  }
});

test('a queued delete takes the window of the keys that the deletes ahead of it have left', async () => {
  const { time, proposed, reads, submit } = setUp(400);
  const writes = Array.from({ length: 100 }, () => submit('busy', DELETE));
  reads.countKeys = () => 1;
  await time.advance(15);
  assert.equal(proposed.length, 100);
  await time.advance(100);
  await Promise.all(writes);
});

for (const command of WAITING)
  test(`${command.kind} waits for the large delete ahead of it, but not for another sender's later ones`, async () => {
    const { time, proposed, submit } = setUp(LARGE_DELETE_KEYS);
    const writes = Array.from({ length: 10 }, () => submit('busy', DELETE));
    let isApplied = false;
    writes.push(submit('quiet', command).then(() => (isApplied = true)));
    await time.advance(5);
    assert.equal(proposed.length, 1);
    await time.advance(20);
    assert.ok(isApplied && proposed.length < 6, `${proposed.length} commands were proposed`);
    await time.advance(200);
    await Promise.all(writes);
  });

test("a write that waits for a large delete does not hold up its sender's writes of other keys", async () => {
  const { time, proposed, submit } = setUp(LARGE_DELETE_KEYS);
  const [waiting, other] = [putOf('a/1'), putOf('b/1')];
  const writes = [DELETE, waiting, other].map((command) => submit('busy', command));
  await time.advance(100);
  await Promise.all(writes);
  assert.deepEqual(proposed, [DELETE, other, waiting]);
});

test("a large scan is finished once it has started, and holds up only its sender's later writes of the same keys", async () => {
  const { time, proposed, queues, scans, submit } = setUp(LARGE_DELETE_KEYS);
  const started = submit('busy', compareOf('a'));
  const refused = assert.rejects(submit('busy', putOf('a/1')), { message: 'etcdserver: too many requests' });
  const short = [submit('busy', compareOf('b')), submit('quiet', putOf('a/1'))];
  await time.advance(20);
  await Promise.all(short);
  assert.deepEqual([scans.length, proposed.length], [1, 2]);
  await time.advance(10_000);
  await refused;
  const later = submit('busy', putOf('a/2'));
  scans[0]?.();
  await time.advance(100);
  await Promise.all([started, later]);
  assert.deepEqual([proposed.slice(2).map(({ kind }) => kind), queues.queuedBytes], [['txn', 'put'], 0]);
});

test('a repeated revocation does not enter the log behind the first, and that of another lease does', async () => {
  const { time, proposed, submit } = setUp(1);
  const revocations = [1n, 1n, 2n].map((id): Command => ({ kind: 'lease-revoke', request: { id } }));
  const writes = revocations.map((each) => submit('busy', each));
  assert.deepEqual(proposed, [revocations[0], revocations[2]]);
  await time.advance(50);
  await Promise.all(writes);
  assert.equal(proposed.length, 3);
});
