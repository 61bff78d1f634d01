// Tests the gate behind real queues, in front of a log that takes 10 ms for each command.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { SimulatedTime } from '@distrokv/env';
import { type Command, LARGE_DELETE_KEYS, LogCommand } from '@distrokv/mvcc';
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

function setUp(deletedKeys: number) {
  const time = new SimulatedTime();
  const proposed: string[] = [];
  const store = { deletions: { pending: [], affecting: () => [] }, reads: { countDeletedKeys: () => deletedKeys } };
  const gate = new WriteGate({
    env: time,
    store: store as unknown as WriteGateOptions['store'],
    run: () => assert.fail('no command has a compare'),
    submit(_logged, { flow }) {
      proposed.push(flow);
      return time.timers.sleep(10).then(() => undefined);
    },
  });
  const queues = new WriteQueues({ clock: time, timers: time.timers, capacityBytes: 1 << 20, gate });
  const submit = (flow: string, each: Command): Promise<unknown> => queues.submit({ flow, throttleMs: 0 } as Sender, new LogCommand(each));
  return { time, proposed, submit };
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

for (const command of WAITING)
  test(`${command.kind} waits for the large delete ahead of it, but not for another sender's later ones`, async () => {
    const { time, proposed, submit } = setUp(LARGE_DELETE_KEYS);
    const writes = [...Array.from({ length: 10 }, () => submit('busy', DELETE)), submit('quiet', command)];
    await time.advance(5);
    assert.deepEqual(proposed, ['busy']);
    await time.advance(10);
    assert.ok(proposed.includes('quiet'));
    await time.advance(200);
    await Promise.all(writes);
  });
