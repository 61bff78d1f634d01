// Tests that steering leaves time for the calls that a member answers from its own state.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Fixture, GO, KEY, OWN, isDrainedByPut } from '../../test-support/steering.ts';

for (const readTimeoutMs of [400, 700, 1200])
  for (const client of [GO, OWN])
    test(`an isolated member serves reads of ${readTimeoutMs} ms to ${client ?? 'its own client'}, which also writes`, async (t) => {
      const fixture = await Fixture.start(t);
      const channel = fixture.channel(fixture.victim, client);
      const read = pb.RangeRequest.create({ key: KEY, serializable: true });
      await fixture.call(channel, pb.KV.methods.range, read, { timeoutMs: readTimeoutMs });
      await fixture.cutOff(2000);
      const failures: unknown[] = [];
      for (let i = 0; i < 80; i++) {
        if (i % 2 === 0) void channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: KEY }), { timeoutMs: 5000 }).catch(() => {});
        if (i % 3 === 1) void channel.unary(pb.KV.methods.range, read, { timeoutMs: readTimeoutMs }).catch((error) => failures.push(error));
        await fixture.members.time.advance(125);
      }
      assert.deepEqual(failures, []);
    });

test('a local call stops steering only if its timeout is short, and for at most two minutes', async (t) => {
  for (const [timeoutMs, waitMs, isSteered] of [
    [400, 1000, false],
    [2000, 1000, true],
    [400, 124_000, true],
  ] as const) {
    const fixture = await Fixture.start(t);
    const channel = fixture.channel(fixture.victim, GO);
    await fixture.call(channel, pb.Maintenance.methods.status, {}, { timeoutMs });
    // Calls with longer timeouts must not keep the short one from being forgotten.
    for (let i = 0; i < 4; i++) {
      await fixture.members.time.advance(waitMs / 4);
      await fixture.call(channel, pb.Maintenance.methods.status, {}, { timeoutMs: 2000 });
    }
    await fixture.cutOff();
    assert.equal(await isDrainedByPut(fixture, channel), isSteered, `${timeoutMs} ms, ${waitMs} ms ago`);
  }
});
