// Enumerates the runs of the damage sweep: every damage on every recovery path, and a power loss at every step of each.
import assert from 'node:assert/strict';
import { defined, seededRandom } from '@distrokv/base';
import { type CrashMode, MemoryFileSystem } from '@distrokv/env';
import { recordsByPart } from '@distrokv/mvcc';
import { type Fixture, type Variant, buildFixture, siteOf, standbyOf } from './fixture.ts';
import * as procedures from './procedures.ts';
import type { Scene } from './procedures.ts';
import { type Damage, FILE_KINDS, type FileKind, damagesOf } from './units.ts';
import type { Outcome } from './verdict.ts';

const CRASH_MODES: readonly CrashMode[] = ['lost', 'kept', 'torn', 'reordered'];

export interface Run {
  readonly name: string;
  readonly run: () => Promise<Outcome>;
}

type Procedure = (scene: Scene) => Promise<Outcome>;

/** A fixture, with the damages of each of its members. */
interface Subject {
  readonly fixture: Fixture;
  readonly damages: readonly (readonly Damage[])[];
}

const subjects = new Map<string, Promise<Subject>>();

function subjectOf(variant: Variant, isStandby = false): Promise<Subject> {
  const build = async (): Promise<Subject> => {
    const fixture = isStandby ? await standbyOf((await subjectOf(variant)).fixture, new MemoryFileSystem()) : await buildFixture(variant);
    const found = await Promise.all(fixture.disks.map(damagesOf));
    if (variant.hasAuth && !variant.compacts && !isStandby)
      for (const { parts } of found)
        assert.deepEqual(
          [...parts].sort(),
          recordsByPart()
            .map(([part]) => part)
            .sort(),
          'the store has every state part',
        );
    return { fixture, damages: found.map(({ damages }) => damages) };
  };
  const key = JSON.stringify([variant, isStandby]);
  if (!subjects.has(key)) subjects.set(key, build());
  return defined(subjects.get(key), 'the subject');
}

/** `damages` has an element for each member. The operator works on the first damaged one. */
async function sceneOf(fixture: Fixture, damages: readonly (Damage | undefined)[]): Promise<Scene> {
  const site = await siteOf(fixture);
  for (const [i, machine] of site.machines.entries()) await damages[i]?.apply(machine.disk.fs);
  const at = Math.max(0, damages.findIndex(Boolean));
  return { site, fixture, machine: defined(site.machines[at], 'a machine'), damages, losses: [] };
}

async function play(scene: Scene, procedure: Procedure): Promise<Outcome> {
  try {
    return await procedure(scene);
  } catch (error) {
    const said = [...new Set(scene.site.said)].slice(0, 12).join('\n');
    throw new Error(
      `${error instanceof Error ? error.message : String(error)}\nlosses: ${scene.losses.map(({ kind }) => kind).join()}\n${said}`,
      { cause: error },
    );
  } finally {
    await scene.site.stop();
  }
}

function runOf(path: string, fixture: Fixture, damages: readonly (Damage | undefined)[], procedure: Procedure): Run {
  const name = `${path}: ${damages.map((damage) => damage?.name ?? 'intact').join(' | ')}`;
  return { name, run: async () => play(await sceneOf(fixture, damages), procedure) };
}

/** Every damage of a single member, with a start and with a repair. */
export async function singleRuns(variant: Variant): Promise<Run[]> {
  const {
    fixture,
    damages: [damages = []],
  } = await subjectOf(variant);
  return damages.flatMap((damage) => [
    runOf('start', fixture, [damage], procedures.startSingle),
    runOf('repair', fixture, [damage], procedures.repairSingle),
  ]);
}

/** Every damage of a stopped standby, with a promotion. */
export async function standbyRuns(variant: Variant): Promise<Run[]> {
  const {
    fixture,
    damages: [damages = []],
  } = await subjectOf(variant, true);
  return damages.map((damage) => runOf('promote', fixture, [damage], procedures.promote));
}

/** Every damage of one member, with a start of the whole cluster. */
export async function memberRuns(variant: Variant): Promise<Run[]> {
  const {
    fixture,
    damages: [damages = []],
  } = await subjectOf(variant);
  return damages.map((damage) => runOf('start', fixture, [damage, undefined, undefined], procedures.startCluster));
}

/**
 * Every damage on the only survivor of three, and on one, two and all three members, which take turns. Then every
 * combination of intact members and kinds of files, with damages that `seed` picks.
 */
export async function clusterRuns(variant: Variant, seed: number): Promise<Run[]> {
  const { fixture, damages } = await subjectOf(variant);
  const runs: Run[] = [];
  for (let i = 0; i < Math.max(...damages.map(({ length }) => length)); i++) {
    const nth = damages.map((own) => own[i % own.length]);
    runs.push(runOf('force', fixture, nth.slice(0, 1), procedures.force));
    const [one, two] = [[i % 3], [i % 3, (i + 1) % 3]];
    for (const subset of [one, two, [0, 1, 2]])
      runs.push(
        runOf(
          'start',
          fixture,
          nth.map((damage, member) => (subset.includes(member) ? damage : undefined)),
          procedures.startCluster,
        ),
      );
  }
  const random = seededRandom(seed);
  const kinds = [undefined, ...FILE_KINDS];
  const pick = (kind: FileKind | undefined, member: number): Damage | undefined => {
    const candidates = damages[member]?.filter((damage) => damage.kind === kind) ?? [];
    return kind && candidates[random.below(candidates.length)];
  };
  for (const first of kinds)
    for (const second of kinds)
      for (const third of kinds) runs.push(runOf('start', fixture, [first, second, third].map(pick), procedures.startCluster));
  return runs;
}

/** A command that installs a store, the damage that calls for it, and what the operator does after the power is back. */
export interface Installer {
  readonly name: string;
  readonly variant: Variant;
  readonly disk?: 'empty' | 'standby';
  readonly damage?: RegExp;
  readonly command: (scene: Scene) => Promise<unknown>;
  readonly afterward: Procedure;
}

/** Cuts the power at each operation that changes the disk, for as long as the command runs. */
export async function powerLossRuns({ variant, disk, damage: pattern, command, afterward }: Installer): Promise<Run[]> {
  const subject = await subjectOf(variant, disk === 'standby');
  const fixture = disk === 'empty' ? { ...subject.fixture, disks: [new MemoryFileSystem()] } : subject.fixture;
  const damages = pattern
    ? [
        defined(
          subject.damages[0]?.findLast(({ name }) => pattern.test(name)),
          `a damage like ${pattern}`,
        ),
      ]
    : [];
  const interrupt = async (scene: Scene, step: number): Promise<number> => {
    const { fs } = scene.machine.disk;
    let steps = 0;
    fs.onOperation = ({ mutation }) => (mutation !== undefined && steps++ === step ? 'crash' : undefined);
    await command(scene).catch((error: unknown) => (step < Infinity ? undefined : Promise.reject(error)));
    const count = steps;
    const image = fs.crash(CRASH_MODES[step % CRASH_MODES.length] ?? 'lost', seededRandom(step >>> 0));
    await scene.site.stop();
    scene.machine.disk.mount(image);
    return count;
  };
  const steps = await interrupt(await sceneOf(fixture, damages), Infinity);
  return Array.from({ length: steps + 1 }, (_, step) => ({
    name: `power loss at step ${step} of ${steps}`,
    run: async () => play(await sceneOf(fixture, damages), (scene) => interrupt(scene, step).then(() => afterward(scene))),
  }));
}
