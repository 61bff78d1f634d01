// Tests the order in which held calls are served. `../../handover.test.ts` tests whole members.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedTime } from '@distrokv/env';
import type { ServerCall } from '@distrokv/grpc';
import { Handover, type ServingReplica } from './handover.ts';

test('a call that arrives in a new term does not overtake those that wait for the snapshot of the old one', () => {
  const replica = {
    term: 1,
    isReady: true,
    isStale: false,
    timeoutMs: 7000,
    onAcceptingChange() {},
    onLeaderChange() {},
    onReadinessChange() {},
    outages: { onLeaderless() {} },
  };
  const handover = new Handover(new SimulatedTime().timers);
  const member = handover.attach(replica as unknown as ServingReplica);
  const served: unknown[] = [];
  const serve = member.route('/put', (request) => served.push(request));
  const call = () => ({ signal: new AbortController().signal }) as ServerCall;
  handover.expect(true);
  void member.resume('/put', 'first', call());
  assert.deepEqual(served, []);
  replica.term++;
  serve('second', call());
  assert.deepEqual(served, ['first', 'second']);
});
