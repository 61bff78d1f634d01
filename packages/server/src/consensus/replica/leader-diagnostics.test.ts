import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type MemberId, logIndex, memberId, term } from '@distrokv/base';
import type { RaftStatus, SoftState } from '@distrokv/raft';
import { LeaderlessTimer } from './leaderless-timer.ts';
import { ReplicationRecorder } from './replication-recorder.ts';

const [n1, n2, n3] = [1n, 2n, 3n].map(memberId) as [MemberId, MemberId, MemberId];

test('replication is recorded only on request, until all members have the entry', () => {
  let nowMs = 0;
  const recorder = new ReplicationRecorder(() => nowMs);
  const status = (last: number, durable: number, commit: number, applied: number, second: number, third: number): RaftStatus => {
    const [lastIndex, durableIndex] = [last, durable].map(logIndex);
    const match = new Map([
      [n2, logIndex(second)],
      [n3, logIndex(third)],
    ]);
    return { lastIndex, durableIndex, commit: logIndex(commit), applied: logIndex(applied), match } as unknown as RaftStatus;
  };
  assert.equal(recorder.isArmed, false);
  assert.deepEqual([recorder.poll().recording, recorder.isArmed], [undefined, true]);
  recorder.begin(logIndex(7));
  recorder.sample(status(7, 6, 6, 6, 6, 6));
  nowMs = 1;
  recorder.sample(status(7, 6, 6, 6, 6, 6));
  nowMs = 2;
  recorder.sample(status(7, 7, 7, 6, 7, 6));
  assert.deepEqual([recorder.isArmed, recorder.isRecording], [false, true]);
  nowMs = 10;
  recorder.sample(status(7, 7, 7, 7, 7, 7));
  const { recording, delays } = recorder.poll();
  assert.deepEqual(
    recording?.frames.map(({ ms }) => ms),
    [0, 2, 10],
  );
  assert.deepEqual([...delays], [[n2, 2], [n3, 10]]); // prettier-ignore
  assert.deepEqual([recorder.isArmed, recorder.isRecording], [true, false]);
  // The recording does not wait for a member that is down.
  recorder.begin(logIndex(8));
  recorder.sample(status(8, 7, 7, 7, 7, 7));
  nowMs = 3_000;
  recorder.sample(status(8, 8, 8, 8, 8, 7));
  assert.deepEqual([recorder.isRecording, recorder.poll().recording?.first], [false, 8]);
  recorder.clear();
  assert.deepEqual([recorder.poll().recording, recorder.poll().delays.size], [undefined, 0]);
});

test('a leaderless period starts at the last message from the leader, not when its loss is noticed', () => {
  let nowMs = 0;
  const timer = new LeaderlessTimer(() => nowMs);
  const state = (leader: MemberId | undefined, role: SoftState['role'] = 'follower'): SoftState => ({ role, leader, term: term(1) });
  nowMs = 1_000;
  assert.equal(timer.currentMs, 1_000);
  timer.changed(state(undefined), state(n1), 0);
  assert.deepEqual([timer.currentMs, timer.lastMs], [undefined, 1_000]);
  nowMs = 9_000;
  timer.changed(state(n1), state(undefined, 'pre-candidate'), 1_200);
  nowMs = 9_300;
  assert.equal(timer.currentMs, 1_500);
  timer.changed(state(undefined, 'candidate'), state(n2, 'leader'), 0);
  assert.equal(timer.lastMs, 1_500);
  timer.changed(state(n2, 'leader'), state(n1), 0);
  assert.equal(timer.lastMs, 0, 'leadership was transferred');
});
