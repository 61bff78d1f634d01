// Tests the turns in which a user's connections are read.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedTime } from '@distrokv/env';
import { InputTurns } from './input-turns.ts';

/** Floods three connections with input that takes 1 ms a piece. Returns the pieces of each that are read in a second. */
async function piecesRead(restMs: number): Promise<number[]> {
  const time = new SimulatedTime();
  const turns = new InputTurns({ timers: time.timers, debtor: { restMs }, charge: () => {} });
  const pieces = [0, 0, 0];
  const read = (i: number): void => {
    for (; !turns.mustWait; pieces[i] = (pieces[i] ?? 0) + 1) turns.charge(1);
    turns.defer(() => read(i));
  };
  for (const i of pieces.keys()) read(i);
  await time.advance(1000);
  return pieces;
}

test('the connections of a user in debt share short turns, which never stop', async () => {
  assert.deepEqual(await piecesRead(10), [70, 66, 66]);
  assert.deepEqual(await piecesRead(2000), [30, 26, 26]);
});
