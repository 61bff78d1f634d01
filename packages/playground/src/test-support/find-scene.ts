// Searches for a seed and fault times that make a lesson work. Run it when a change to the server has shifted the
// timing of a scene:
//
//   node packages/playground/dist/test-support/find-scene.js NAME [SEEDS]
//
// It runs the lesson's script on one seed after another, and writes the first scene that shows all of the lesson's
// claims into `scenes/NAME.ts`. The lesson's text stays true, but its close-ups must be moved to the new times,
// which scenes.test.ts then prints.
import { readFileSync, writeFileSync } from 'node:fs';
import { ENDLESS_MS, preloadServer } from '@distrokv/sim';
import type { SceneSettings } from '../scene.ts';
import type { Lesson } from '../scenes/lessons.ts';
import { falseClaimOf } from './claims.ts';
import { noteMs } from './recording-queries.ts';
import { SceneRunner } from './scene-runner.ts';

interface Script {
  readonly setting: Omit<SceneSettings, 'seed'>;
  /** Injects the faults, and returns the time at which playback starts. Throws if the seed does not suit the lesson. */
  readonly run: (runner: SceneRunner) => Promise<number>;
}

const forMs = ENDLESS_MS;
const allMembers = [0, 1, 2, 3, 4];

const scripts: Readonly<Record<string, Script>> = {
  election: {
    setting: { members: 3 },
    async run(runner) {
      await runner.until(() => runner.leader >= 0);
      return noteMs(runner.recording, /candidate/) - 20;
    },
  },
  'split-vote': {
    setting: { members: 4, delayMs: [15, 25] },
    async run(runner) {
      await runner.until(() => runner.leader >= 0);
      await runner.advanceBy(500);
      runner.inject({ kind: 'kill', machine: runner.leader, downMs: forMs });
      await runner.until(() => [0, 1, 2, 3].some((member) => runner.view(member)?.role === 'pre-candidate'));
      return runner.nowMs - 150;
    },
  },
  'figure-8': {
    setting: { members: 5, clients: 1, thinkMs: 600, valueBytes: 1.1e6, asks: 8, delayMs: [8, 12], memtableBytes: 8 << 20 },
    async run(runner) {
      const [n1, n2, n3, n4, n5] = [0, 1, 2, 3, 4];
      const cut = (from: number[], to: number[]): void => runner.inject({ kind: 'partition', from, to, both: true, forMs });
      const untilStored = (member: number): Promise<void> => runner.until(() => (runner.view(member)?.onDisk ?? 0) >= 7, 2000);
      const kill = async (machine: number): Promise<void> => {
        runner.inject({ kind: 'kill', machine, downMs: forMs });
        // This leaves the viewer time to look at the logs.
        await runner.advanceBy(600);
      };
      // No other member can reach a majority, so the one that returns is elected.
      const elect = async (machine: number): Promise<void> => {
        runner.inject({ kind: 'help', machine });
        for (const to of [n3, n4]) runner.inject({ kind: 'mend', from: machine, to });
        await runner.until(() => runner.leader === machine);
      };
      await runner.until(() => runner.leader >= 0);
      if (runner.leader !== n1) throw new Error('n1 is not the first leader');
      await runner.until(() => (runner.view(n1)?.last ?? 0) >= 7);
      if (runner.view(n5)?.commit !== 6) throw new Error('the entries before 7 are not committed');
      const fromMs = runner.nowMs - 100;
      // The entry is so large that it travels in an append of its own.
      cut([n1, n2], [n3, n4, n5]);
      await untilStored(n2);
      cut([n1, n3], [n2, n4]);
      await kill(n1);
      await runner.until(() => runner.leader === n5);
      cut([n5], [n3, n4]);
      await untilStored(n5);
      await kill(n5);
      await elect(n1);
      cut([n1], [n4]);
      await untilStored(n3);
      await kill(n1);
      await elect(n5);
      runner.inject({ kind: 'mend', from: n5, to: n2 });
      return fromMs;
    },
  },
  partition: {
    setting: { members: 5, clients: 3, thinkMs: 200 },
    async run(runner) {
      await runner.until(() => runner.leader >= 0);
      await runner.advanceBy(1000);
      const { leader } = runner;
      const [follower = 0, ...others] = allMembers.filter((member) => member !== leader);
      runner.inject({ kind: 'partition', from: [leader, follower], to: others, both: true, forMs });
      return runner.nowMs - 100;
    },
  },
  'new-member': {
    setting: { members: 3, spare: 1, keptEntries: 10, thinkMs: 60 },
    async run(runner) {
      await runner.until(() => runner.leader >= 0);
      // The leader rejects a new member until the existing members have been healthy for a while.
      await runner.advanceBy(6000);
      const fromMs = runner.nowMs - 50;
      runner.inject({ kind: 'add-member', machine: 3, asLearner: true });
      await runner.until(() => runner.view(3)?.state === 'up' && (runner.view(3)?.applied ?? 0) > 10);
      await runner.advanceBy(500);
      runner.inject({ kind: 'promote-member', machine: 3 });
      return fromMs;
    },
  },
  'read-index': {
    setting: { members: 3, clients: 3, thinkMs: 100 },
    async run(runner) {
      await runner.until(() => runner.leader >= 0);
      await runner.advanceBy(800);
      const { leader } = runner;
      const others = [0, 1, 2].filter((member) => member !== leader);
      runner.inject({ kind: 'pause', machine: leader, forMs });
      runner.inject({ kind: 'partition', from: [leader], to: others, both: true, forMs });
      await runner.until(() => runner.leader !== leader && runner.leader >= 0);
      await runner.advanceBy(400);
      runner.inject({ kind: 'help', machine: leader });
      await runner.advanceBy(60);
      for (const other of others) runner.inject({ kind: 'mend', from: leader, to: other });
      return runner.nowMs - 80;
    },
  },
  memtable: {
    setting: { members: 1, clients: 2, thinkMs: 20, valueBytes: 200, memtableBytes: 16_384 },
    async run(runner) {
      await runner.until(() => (runner.view(0)?.tables.length ?? 0) > 3 && (runner.view(0)?.memtableBytes ?? 0) > 13_000);
      runner.inject({ kind: 'crash', machine: 0, mode: 'lost', downMs: 150 });
      return runner.nowMs - 300;
    },
  },
  merge: {
    setting: { members: 1, clients: 2, thinkMs: 20, valueBytes: 200, memtableBytes: 16_384 },
    async run(runner) {
      await runner.advanceBy(5000);
      runner.inject({ kind: 'compact' });
      return 4980;
    },
  },
  lease: {
    setting: { members: 3, clients: 0, guest: { comesMs: 2000, ttlSeconds: 5 } },
    async run(runner) {
      await runner.until(() => runner.nowMs >= 6000);
      runner.inject({ kind: 'kill', machine: runner.leader, downMs: forMs });
      return 2500;
    },
  },
  watch: {
    setting: { members: 3, clients: 2, thinkMs: 60, isWatched: true },
    async run(runner) {
      await runner.until(() => runner.leader >= 0);
      await runner.advanceBy(1200);
      // Find the watcher's member. It must not be the leader, which has to survive to compact the history.
      const machine = runner.recording.bars(0, Infinity).find(({ text }) => text.startsWith('watch'))?.machine ?? 0;
      if (machine === runner.leader) throw new Error('the watcher is connected to the leader');
      runner.inject({ kind: 'kill', machine, downMs: forMs });
      await runner.advanceBy(150);
      runner.inject({ kind: 'compact' });
      return runner.nowMs - 350;
    },
  },
};

type Found = Pick<Lesson, 'name' | 'scene' | 'fromMs'>;

/** Returns the scene of the first seed on which the script completes and all claims of the lesson hold. */
async function find(name: string, seeds: number): Promise<Found | undefined> {
  const script = scripts[name];
  if (!script) throw new Error(`unknown scene “${name}”; expected one of: ${Object.keys(scripts).join(', ')}`);
  for (let seed = 1; seed <= seeds; seed++) {
    const runner = new SceneRunner({ setting: { seed, ...script.setting }, faults: [] });
    try {
      const fromMs = Math.floor(await script.run(runner));
      const found = { name, scene: runner.scene, fromMs };
      const claim = await falseClaimOf(found);
      if (claim === undefined) return found;
      process.stderr.write(`${seed}: not shown: ${claim}\n`);
    } catch (error) {
      process.stderr.write(`${seed}: ${(error as Error).message}\n`);
    }
  }
  return undefined;
}

/** Writes a scene and its starting time into the lesson's file. */
function write({ name, scene, fromMs }: Found): void {
  const file = new URL(`../../src/scenes/${name}.ts`, import.meta.url);
  const literal = JSON.stringify(scene)
    .replaceAll(/"(\w+)":/g, '$1: ')
    .replaceAll('"', "'")
    .replaceAll(String(ENDLESS_MS), 'ENDLESS_MS');
  const text = readFileSync(file, 'utf8')
    .replace(/^ {2}scene: [^]*?,\n(?= {2}fromMs)/m, `  scene: ${literal},\n`)
    .replace(/fromMs: [\d_]+/, `fromMs: ${fromMs}`);
  writeFileSync(file, text);
}

const [name, seeds = '300'] = process.argv.slice(2);
if (name !== undefined) {
  await preloadServer();
  const found = await find(name, Number(seeds));
  if (found) write(found);
  else process.exitCode = 1;
}
