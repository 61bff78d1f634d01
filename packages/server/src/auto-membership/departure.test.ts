import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberId } from '@distrokv/base';
import { peer as pb } from '@distrokv/proto';
import { configurationOf } from '@distrokv/raft';
import type { ListenerOptions } from '../common/network/listeners.ts';
import { Departure } from './departure.ts';
import { addressOf } from './members-file.ts';

test('when all pods stop, the second one waits for the first unless DNS has forgotten the whole cluster', async () => {
  const urlsOf = (id: bigint): string[] => [`http://pod-${id}.peers:2380`];
  const ids = [1n, 2n, 3n].map(memberId);
  const configuration = configurationOf(ids, [], new Map(ids.map((id) => [id, urlsOf(id)])));
  const desired = ids.map((id) => ({ name: `pod-${id}`, peerUrls: urlsOf(id) }));
  const own = pb.MemberReport.create({ clusterId: 1n, memberId: 2n, peerUrls: urlsOf(2n), desired, isStopping: true });
  const survey = { reports: new Map([[addressOf(own.peerUrls), own]]), failures: new Map<string, string>() };
  const mayExit = (knownName: string, code: string): Promise<boolean> => {
    const resolve = (name: string) =>
      name === knownName ? Promise.resolve(['address']) : Promise.reject(Object.assign(new Error(code), { code }));
    const config = { initialAdvertisePeerUrls: [{ host: 'pod-2.peers' }], autoMembership: { stopWaitMs: 1000 } };
    return new Departure({ env: { net: { resolve } }, config } as unknown as ListenerOptions).mayExit(configuration, own, survey);
  };
  assert.equal(await mayExit('peers', 'ENOTFOUND'), false);
  assert.equal(await mayExit('pod-3.peers', 'ENOTFOUND'), false);
  assert.equal(await mayExit('pod-2.peers', 'EAI_AGAIN'), false);
  assert.equal(await mayExit('pod-2.peers', 'ENOTFOUND'), true);
});
