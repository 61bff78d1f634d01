import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type LogTail, tail } from './log-tail.ts';
import { shapeToString } from './shape.ts';

const logOf = (last: number, terms: LogTail['terms']): LogTail => ({ log: { last, onDisk: last, commit: 0, applied: 0 }, terms });
const captionsOf = (svg: string): string => [...svg.matchAll(/--quiet[^>]*>([^<]+)</g)].map(([, text]) => text).join(', ');

function draw(member: LogTail, newest: number): string {
  const leader = logOf(newest, [
    [1, 1],
    [8, 2],
  ]);
  return shapeToString(tail(member, { newest, cells: 6, leader }, 'n1'));
}

test('each cell has its index, and long indexes leave room for each other', () => {
  assert.equal(captionsOf(draw(logOf(7, [[1, 1]]), 8)), '3, 4, 5, 6, 7');
  assert.equal(captionsOf(draw(logOf(1006, [[1, 2]]), 1006)), '1002, 1004');
});

test('a member that is far behind still shows its last entries, and those that will be overwritten', () => {
  const svg = draw(logOf(9, [[1, 1]]), 40);
  assert.equal(captionsOf(svg), '7, 8, 9, 31 entries behind');
  assert.equal(svg.match(/--danger/g)?.length, 2);
});
