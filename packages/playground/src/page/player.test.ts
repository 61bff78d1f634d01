// Plays a lesson through the player, with the simulation in place of the worker.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ENDLESS_MS, InteractiveSimulation, preloadServer } from '@distrokv/sim';
import { simulationOptions } from '../scene.ts';
import { election } from '../scenes/election.ts';
import { Player } from './player.ts';

async function checkPauses(open: (player: Player) => void): Promise<void> {
  await preloadServer();
  const player = new Player({ send: (command) => command.kind === 'inject' && simulation.inject(command.fault), onChange: () => {} });
  open(player);
  const simulation: InteractiveSimulation = new InteractiveSimulation({
    ...simulationOptions(election.scene),
    record: (event) => player.recording.add([event]),
  });
  const playUntilPause = async (limitMs: number): Promise<string> => {
    while (player.isPlaying && player.atMs < limitMs) {
      await simulation.advanceTo((player.simulatedMs = Math.floor(player.atMs) + 1));
      player.tick(1000);
    }
    assert.ok(!player.isPlaying && player.windowMs < 100, `${player.windowMs} ms are shown at ${player.atMs} ms`);
    return player.recording.notes.flatMap(({ atMs, value }) => (atMs > player.atMs - player.windowMs ? value.text : [])).join();
  };
  assert.match(await playUntilPause(2000), /became pre-candidate.*became leader/);
  player.inject({ kind: 'kill', machine: 2, downMs: ENDLESS_MS, atMs: 0 });
  assert.match(await playUntilPause(10_000), /became candidate.*became leader/);
  assert.match(player.closeUp?.title ?? '', /^n[12] wins term/);
}

test('playback pauses on the whole election, and again on the one that a fault of the user causes', () =>
  checkPauses((player) => player.openLesson(election)));

test('the scene of a shared link pauses on its elections too', () =>
  checkPauses((player) => {
    player.openShared(election.scene);
    player.restart();
  }));
