// Tests the turns in which a user's connections are read.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InputTurns } from './input-turns.ts';

test("a user's connections share one short turn in each event-loop iteration", () => {
  const deferred: (() => void)[] = [];
  const turns = new InputTurns({ defer: (run) => void deferred.push(run) });
  // Three connections are flooded with input that takes 1 ms a piece.
  const pieces = [0, 0, 0];
  const read = (i: number): void => {
    for (; !turns.mustWait; pieces[i] = (pieces[i] ?? 0) + 1) turns.charge(1);
    turns.defer(() => read(i));
  };
  for (const i of pieces.keys()) read(i);
  for (let iteration = 0; iteration < 30; iteration++) for (const run of deferred.splice(0)) run();
  assert.deepEqual(pieces, [22, 20, 20]);
});
