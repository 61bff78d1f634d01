import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refusalOf } from './refusals.ts';

test('a message is recognized in each form in which etcd, gRPC or a member sends it', () => {
  for (const [message, code, detail] of [
    ['etcdserver: no leader', 'no-leader', ''],
    ['etcdserver: no leader has brought this member up to date yet', 'no-leader', ' has brought this member up to date yet'],
    ['etcdserver: request timed out, possibly due to connection lost', 'timed-out', ', possibly due to connection lost'],
    ['etcdserver: request timed out, leader transfer took too long', 'transfer-timed-out', ''],
    ['etcdserver: can only promote a learner member which is in sync with leader', 'learner-not-ready', ''],
    ['rpc error: code = PermissionDenied desc = etcdserver: permission denied', 'permission-denied', ''],
    ['auth: user name is empty', 'user-empty', ''],
    ['mvcc: required revision has been compacted', 'compacted', ''],
    ['grpc: received message larger than max (9 vs. 8)', 'received-too-large', ' (9 vs. 8)'],
    ['grpc: trying to send message larger than max (9 vs. 8)', 'sent-too-large', ' (9 vs. 8)'],
    ['member b is not connected, and may run an older version: start it', 'maybe-older-member', 'start it'],
  ] as const)
    assert.deepEqual(refusalOf(message), { code, detail }, message);
  for (const message of ['', 'cannot open /data: permission denied', 'no leader endpoint given', 'etcdserver: something new'])
    assert.equal(refusalOf(message), undefined, message);
});

test('a key in the details does not change the code', () => {
  for (const key of ['"too large"', '"etcdserver: no leader"', '"runs an older version"', '"too many requests"'])
    assert.deepEqual(refusalOf(`etcdserver: value is not an integer: ${key}`), { code: 'not-an-integer', detail: key });
});
