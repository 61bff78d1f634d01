import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClusterCondition, type MemberCondition, plainText, summarizeCluster } from './health-summary.ts';
import { problemOf } from './problems.ts';

function member(name: string, role: MemberCondition['role'], overrides: Partial<MemberCondition> = {}): MemberCondition {
  const host = `10.0.0.1${name.slice(1)}`;
  return { name, role, host, peerAddress: `${host}:2380`, isVoter: role !== 'learner', ...overrides };
}

/** Returns the headline, the detail and each step as plain text. */
function read(members: readonly MemberCondition[], overrides: Partial<ClusterCondition> = {}): string[] {
  const { headline, detail, steps } = summarizeCluster({ seenFrom: 'n1', members, ...overrides });
  return [headline, detail, ...steps].map(plainText);
}

const [n1, n2, n3] = [member('n1', 'leader'), member('n2', 'follower'), member('n3', 'follower')];
const silent = (name: string): MemberCondition => member(name, 'silent');

test('a healthy cluster reports its quorum size and failure tolerance', () => {
  assert.deepEqual(read([n1, n2, n3]), [
    'n1 is the leader. The cluster is healthy.',
    'Every write is on two disks before it is acknowledged, and the cluster can tolerate one failure.',
  ]);
  assert.equal(read([n1, n2])[1], 'Every write is on two disks before it is acknowledged, but the cluster cannot tolerate a failure.');
  const five = [n1, n2, n3, member('n4', 'follower'), member('n5', 'follower'), member('n6', 'learner')];
  assert.equal(read(five)[1], 'Every write is on three disks before it is acknowledged, and the cluster can tolerate two failures.');
});

test('a member that was added but not started is not reported as failed', () => {
  const added = member('n4', 'learner', { isNew: true });
  assert.deepEqual(read([n1, n2, n3, added]), [
    'n1 is the leader. The cluster is healthy.',
    'Every write is on two disks before it is acknowledged, and the cluster can tolerate one failure. n4 has been added but not started yet.',
  ]);
});

test('a single-member cluster warns that its data is not replicated', () => {
  assert.deepEqual(read([n1]), ['Single-member cluster n1 is healthy.', 'Data is not replicated: losing the disk loses the data.']);
});

test('an election is reported as a problem only after three seconds', () => {
  const members = [member('n1', 'candidate'), n2, silent('n3')];
  assert.deepEqual(read(members, { leaderlessMs: 3_000 }), ['No leader yet.', 'An election is in progress. Writes are delayed, not lost.']);
  assert.deepEqual(read(members, { leaderlessMs: 3_001 }), [
    'No leader. Writes are blocked.',
    'Quorum requires 2 of 3 members, and 2 are reachable. Check connectivity between 10.0.0.11:2380, 10.0.0.12:2380 and 10.0.0.13:2380.',
  ]);
});

test('a loss of quorum names the members to start', () => {
  assert.deepEqual(read([member('n1', 'follower'), silent('n2'), silent('n3')], { leaderlessMs: 9_000 }), [
    'n1 cannot reach a leader. Its writes are blocked.',
    'Quorum requires 2 of 3 members, and 1 is reachable. Start n2 or n3. If they are running, they may have a leader: check the network.',
  ]);
});

test('an unreachable member is reported with recovery steps', () => {
  assert.deepEqual(read([n1, n2, silent('n3')]), [
    'n1 is the leader. n3 is unreachable.',
    'Writes continue, but the cluster cannot tolerate another failure.',
    'Check that n3 is running on 10.0.0.13 and that n1 can reach 10.0.0.13:2380.',
    'If it is running, "distrokv status --cluster" names its problem.',
    'If its disk is lost, restart the member with --initial-cluster-state existing --rejoin. Never restore a stale copy of its data directory.',
  ]);
  const slow = member('n2', 'follower', { isDiskSlow: true });
  assert.equal(
    read([n1, slow, silent('n3')])[1],
    'Writes continue, but the cluster cannot tolerate another failure. n2 has a slow disk; every write waits for it.',
  );
  assert.match(
    read([member('n1', 'leader', { isDiskSlow: true }), slow, silent('n3')])[1] ?? '',
    / n1 and n2 have slow disks; every write waits for them\.$/,
  );
});

test('a five-member cluster reports its remaining failure tolerance', () => {
  const members = [n1, n2, n3, silent('n4'), silent('n5')];
  assert.deepEqual(read(members).slice(0, 2), [
    'n1 is the leader. n4 and n5 are unreachable.',
    'Writes continue, but the cluster cannot tolerate another failure.',
  ]);
  assert.equal(
    read(members.slice(0, 4).concat(member('n5', 'follower')))[1],
    'Writes continue, and the cluster can tolerate one more failure.',
  );
});

test('a slow disk is noted, with its effect on writes', () => {
  const slow = member('n3', 'follower', { isDiskSlow: true });
  assert.match(read([n1, n2, slow])[1] ?? '', /one failure\. n3 has a slow disk; writes do not wait for it\.$/);
});

test('an alarm is reported once, by its cause if its member names one', () => {
  const problems = [problemOf('nospace-alarm', 'n2'), problemOf('quota', 'n2'), problemOf('nospace-alarm', 'n2')];
  assert.deepEqual(read([n1, n2, n3], { problems }), [
    'n1 is the leader. n2 has reached its storage quota.',
    'Puts are rejected, but reads and deletes still work.',
    'Member n2 has reached its storage quota: delete keys ("distrokv del") and compact ("distrokv compact"), or raise --quota-backend-bytes.',
  ]);
  assert.equal(read([n1, n2, silent('n3')], { problems })[0], 'n1 is the leader. n3 is unreachable. n2 has reached its storage quota.');
});

test('an unfit member uses up the tolerance, and writes are blocked once no majority has a working disk', () => {
  const [second, third] = [problemOf('stalled-disk', 'n2'), problemOf('stalled-disk', 'n3')];
  assert.deepEqual(read([n1, n2, n3], { problems: [second] }).slice(0, 2), [
    'n1 is the leader. n2 has a stalled disk.',
    'Writes continue, but the cluster cannot tolerate another failure.',
  ]);
  assert.deepEqual(read([n1, n2, n3], { problems: [third, second] }).slice(0, 2), [
    'Writes are blocked. n2 and n3 have a stalled disk.',
    'n1 is the leader, but no majority makes a write durable.',
  ]);
  assert.match(read([n1, n2, silent('n3')], { problems: [second] })[0] ?? '', /^Writes are blocked/);
  assert.equal(read([n1], { problems: [problemOf('stalled-disk', 'n1')] })[0], 'Writes are blocked. n1 has a stalled disk.');
});

test('a problem of a kind that only a later release knows is reported in its own words', () => {
  const [headline, , step] = read([n1, n2, n3], { problems: [{ kind: 'constructor', member: 'n2', text: 'the fan has stopped' }] });
  assert.deepEqual([headline, step], ['n1 is the leader. n2 reports an error.', 'On n2, the fan has stopped.']);
});

test('a broken link is reported once, with the member that the cluster now depends on', () => {
  const apart = [n1, member('n2', 'follower', { cannotReach: ['n3'] }), member('n3', 'follower', { cannotReach: ['n2'] })];
  assert.deepEqual(read(apart), [
    'n1 is the leader. n2 cannot reach n3.',
    'Writes continue, but the others cannot form a majority without n1.',
    'Member n2 cannot reach n3: check that both ends are running, and the network between their peer ports.',
  ]);
  const five = [...apart, member('n4', 'follower'), member('n5', 'follower')];
  assert.equal(read(five)[1], 'Writes continue, and the cluster can tolerate one more failure.');
});

test('the status is marked stale when the reporting member is unreachable', () => {
  assert.deepEqual(read([n1, n2, n3], { goneMs: 12_000 }), ['n1 is unreachable.', 'This status is 12 s old.']);
});

test('automatic membership shows its progress and warnings, and a lost disk needs no flags', () => {
  const membership = { progress: ['adding n4 as a learner'], warnings: ['voter n3 has been unreachable for over 5 minutes'] };
  const { detail, steps } = summarizeCluster({ seenFrom: 'n1', members: [n1, n2, silent('n3')], membership });
  assert.match(plainText(detail), /another failure\. Membership: adding n4 as a learner\.$/);
  assert.equal(steps.map(plainText)[0], 'Warning: voter n3 has been unreachable for over 5 minutes.');
  assert.match(steps.map(plainText).at(-1) ?? '', /restart the member with an empty one, and it rejoins automatically\./);
});
