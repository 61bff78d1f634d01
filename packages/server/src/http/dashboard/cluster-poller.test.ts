import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type MemberId, hexId, memberId } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import { conditionOf, logTable, plainText, statusAtPlayback, summarizeCluster } from '@distrokv/pictures';
import type { ServiceContext } from '../../api/handlers/context.ts';
import { ClusterPoller } from './cluster-poller.ts';

const [local, mute, gone, added] = [1n, 2n, 3n, 4n].map(memberId) as [MemberId, MemberId, MemberId, MemberId];

test('the position of a member that has not responded comes from the leader, and an unreachable member shows the age of its last status', async () => {
  const env = createMemoryEnv({ seed: 1 });
  let isReachable = true;
  const observe = async (id: MemberId): Promise<pb.ObserveResponse> => {
    if (id === mute || !isReachable) throw new GrpcError('unavailable', 'connection refused');
    return pb.ObserveResponse.create({ leader: local, lastIndex: 9, durableIndex: 9, commit: 9, applied: 9, syncMicros: 1_100 });
  };
  const members = [local, mute, gone].map((id) => {
    const urls = { peerURLs: [`http://10.0.0.1${id}:2380`], clientURLs: [`http://10.0.0.1${id}:2379`] };
    return { id, name: `n${id}`, isLearner: false, ...urls };
  });
  const replica = {
    leader: local,
    term: 3,
    unfitMembers: [] as MemberId[],
    leaderless: { currentMs: undefined },
    status: { configuration: { voters: [local, mute, gone] } },
  };
  const context = {
    env,
    memberId: local,
    replica,
    peers: { observe },
    store: { members },
  } as unknown as ServiceContext;
  const followers = [
    { memberId: mute, match: 8, delayMicros: 600 },
    { memberId: gone, match: 9, delayMicros: 0 },
  ];
  const localResponse = pb.ObserveResponse.create({ leader: local, lastIndex: 10, durableIndex: 9, commit: 9, applied: 8, followers });
  const poller = new ClusterPoller(context, () => localResponse);
  const pollStatus = async () => {
    poller.poll();
    await env.time.advance(250);
    return poller.status();
  };
  const { rows } = logTable(await pollStatus());
  assert.deepEqual(
    rows.map(({ role, log, description }) => [role, typeof log === 'string' ? log : log.onDisk, description]),
    [
      ['leader', 9, 'no lag'],
      ['silent', 8, 'unreachable'],
      ['follower', 9, 'behind'],
    ],
  );
  isReachable = false;
  for (let i = 0; i < 12; i++) await pollStatus();
  const status = await pollStatus();
  assert.equal(status.members.find(({ id }) => id === hexId(gone))?.heardMsAgo, 3_500);
  assert.equal(plainText(summarizeCluster(conditionOf('n1', status)).headline), 'n1 is the leader. n2 and n3 are unreachable.');
  assert.equal(status.members[2]?.peerAddress, '10.0.0.13:2380');
});

test('a newly added member is not a voter until the configuration includes it', () => {
  const members = [local, mute, added].map((id) => ({ id, name: '', isLearner: false, peerURLs: [], clientURLs: [] }));
  const context = {
    env: createMemoryEnv({ seed: 1 }),
    memberId: local,
    replica: { leader: local, term: 3, leaderless: { currentMs: undefined }, status: { configuration: { voters: [local, mute] } } },
    store: { members },
  } as unknown as ServiceContext;
  const status = new ClusterPoller(context, () => pb.ObserveResponse.create({ leader: local })).status();
  assert.deepEqual(
    status.members.map(({ isVoter }) => isVoter),
    [true, true, false],
  );
});

test('the log of a member that has never responded to this leader is unknown, also during playback', () => {
  const members = [local, gone].map((id) => ({ id, name: `n${id}`, isLearner: false, peerURLs: [], clientURLs: [] }));
  const status = { configuration: { voters: [local, gone] } };
  const context = {
    env: createMemoryEnv({ seed: 1 }),
    memberId: local,
    replica: { leader: local, term: 3, unfitMembers: [], leaderless: { currentMs: undefined }, status },
    store: { members, alarms: { list: () => [] } },
    space: { isFull: false },
  } as unknown as ServiceContext;
  const log = { lastIndex: 305, durableIndex: 305, commit: 305, applied: 305 };
  const followers = [{ memberId: gone, match: 0, delayMicros: 0 }];
  const response = pb.ObserveResponse.create({ leader: local, ...log, followers, recording: [{ ...log, micros: 0, followerLags: [305] }] });
  const shown = new ClusterPoller(context, () => response).status();
  assert.equal(shown.members[1]?.log, undefined);
  assert.ok(shown.film);
  assert.equal(statusAtPlayback(shown, shown.film, 0).members[1]?.log, undefined);
});
