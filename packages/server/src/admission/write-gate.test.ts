// Tests the gate behind real queues, in front of a log that takes 10 ms for each command.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8 } from '@distrokv/base';
import { SimulatedTime } from '@distrokv/env';
import { type Command, LogCommand } from '@distrokv/mvcc';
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

for (const command of WAITING)
  test(`${command.kind} waits for the delete ahead of it, but not for another sender's later ones`, async () => {
    const time = new SimulatedTime();
    const proposed: string[] = [];
    const gate = new WriteGate({
      env: time,
      store: { deletions: { pending: [], affecting: () => [] } } as unknown as WriteGateOptions['store'],
      run: () => assert.fail('no command has a compare'),
      submit(_logged, { flow }) {
        proposed.push(flow);
        return time.timers.sleep(10).then(() => undefined);
      },
    });
    const queues = new WriteQueues({ clock: time, timers: time.timers, capacityBytes: 1 << 20, gate });
    const submit = (flow: string, each: Command): Promise<unknown> =>
      queues.submit({ flow, throttleMs: 0 } as Sender, new LogCommand(each));
    const writes = [...Array.from({ length: 10 }, () => submit('busy', DELETE)), submit('quiet', command)];
    await time.advance(5);
    assert.deepEqual(proposed, ['busy']);
    await time.advance(10);
    assert.ok(proposed.includes('quiet'));
    await time.advance(200);
    await Promise.all(writes);
  });
