// Enumerates the runs of the I/O fault sweep: every fault at every file or network operation of a command.
import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import { defined, messageOf, seededRandom } from '@distrokv/base';
import { type Env, HUNG_MS, describeHang, withDiskRemedy } from '@distrokv/env';
import { type Fixture, buildFixture, nameOf } from '../damage/fixture.ts';
import type { Command } from './commands.ts';
import { Process, contentsOf } from './process.ts';

/** No command takes this long, even with its retries. */
const ENDLESS_MS = 120_000;
const CAUSE =
  /input\/output error|no space left|is full|cannot resolve host name|no route to host|connection reset|resolve to the same address|cannot reach the leader/;
const BLAMES_BACKUP = /\/backup\S* is corrupt/;
const NEXT_STEP = /try again|start again|check (the|that) |run "?distrokv |restore |free (disk )?space/;

export const FAULTS = ['fails', 'fails from then on', 'finds the disk full', 'never returns'] as const;
type Fault = (typeof FAULTS)[number];

/** A part that is added to `Env` does not compile until this says how its faults are tested. */
export const PARTS_OF_ENV: Readonly<Record<keyof Env, 'swept' | 'cannot fail or wait' | 'serves only metrics and profiles'>> = {
  fs: 'swept',
  net: 'swept',
  clock: 'cannot fail or wait',
  timers: 'cannot fail or wait',
  random: 'cannot fail or wait',
  warn: 'cannot fail or wait',
  onWarning: 'cannot fail or wait',
  stay: 'cannot fail or wait',
  bindContext: 'cannot fail or wait',
  usage: 'serves only metrics and profiles',
  profile: 'serves only metrics and profiles',
};

export interface Run {
  readonly name: string;
  /** Resolves to whether the command succeeded in spite of the fault. */
  readonly run: () => Promise<boolean>;
}

interface Operation {
  readonly kind: string;
  readonly path: string;
}

const fixtures = new Map<string, Promise<Fixture>>();

async function finish<T>(process: Process, work: Promise<T>): Promise<T> {
  assert.ok(await process.settles(work, ENDLESS_MS), 'it ends');
  return await work;
}

/** Arms a fault at the `n`th operation, and returns the list of the operations so far. Only asynchronous ones can hang. */
function inject(process: Process, { hasPeers }: Command, fault: Fault, n: number): Operation[] {
  const seen: Operation[] = [];
  if (hasPeers) {
    process.onNetwork = (kind, path) => {
      const index = seen.push({ kind, path }) - 1;
      if (index === n || (index > n && fault === 'fails from then on')) return fault === 'never returns' ? fault : 'fails';
      return undefined;
    };
    return seen;
  }
  for (const fs of [process.disk, process.backups])
    if (fault === 'never returns') fs.delayBy((kind, path) => (seen.push({ kind, path }) - 1 === n ? new Promise(() => {}) : undefined));
    else
      fs.onOperation = ({ kind, path }) => {
        const index = seen.push({ kind, path }) - 1;
        if (fault !== 'finds the disk full') return index === n || (index > n && fault === 'fails from then on') ? 'io' : undefined;
        if (index === n) fs.capacityBytes = fs.usedBytes;
        return undefined;
      };
  return seen;
}

export async function runsOf(command: Command): Promise<Run[]> {
  const { variant } = command;
  if (!fixtures.has(nameOf(variant))) fixtures.set(nameOf(variant), buildFixture(variant));
  const fixture = await defined(fixtures.get(nameOf(variant)), 'the fixture');
  const copyOf = async ({ disk, backups, peers }: Pick<Process, 'disk' | 'backups' | 'peers'>, nowMs: number): Promise<Process> => {
    const process = new Process(disk.copy(seededRandom(1)), backups.copy(seededRandom(1)));
    for (const [name, peer] of peers) process.peers.set(name, peer.copy(seededRandom(1)));
    await process.time.advance(nowMs);
    return process;
  };
  const peers = new Map(command.hasPeers && fixture.disks.slice(1).map((disk, i) => [`n${i + 2}`, disk]));
  const prepared = await copyOf({ disk: defined(fixture.disks[0], 'a disk'), backups: fixture.backups, peers }, fixture.endMs);
  if (command.prepare) await finish(prepared, command.prepare(prepared));
  const begin = (): Promise<Process> => copyOf(prepared, prepared.time.monotonicMs());
  const acknowledged = contentsOf(command.isEmpty ? [] : fixture.acknowledged.kvs);
  const recovered = new Map<string, Map<string, string>>();

  /** Many faults leave the same files, which are recovered only once. */
  const expectNoLoss = async (failed: Process, hasSucceeded: boolean): Promise<void> => {
    const next = await failed.reboot();
    const key = `${hasSucceeded} ${await fingerprintOf(next)}`;
    const served = (command.hasPeers ? undefined : recovered.get(key)) ?? (await finish(next, command.recover(next, hasSucceeded)));
    recovered.set(key, served);
    for (const written of failed.written) assert.ok(served.has(written), `the acknowledged key ${written} is served`);
    assert.deepEqual(new Map([...served].filter(([name]) => !name.startsWith('new/'))), acknowledged, 'the earlier keys are served');
  };

  const runs: Run[] = [];
  for (const fault of FAULTS) {
    if (command.hasPeers && fault === 'finds the disk full') continue;
    const trial = await begin();
    const operations = inject(trial, command, fault, Infinity);
    const expected = await finish(trial, command.run(trial));
    for (const [n, { kind, path }] of [...operations].entries()) {
      if (command.paths?.test(path) === false) continue;
      // A disk that fills before any other operation is first noticed by the next write.
      if (fault === 'finds the disk full' && kind !== 'write') continue;
      const run = async (): Promise<boolean> => {
        const process = await begin();
        const seen = inject(process, command, fault, n);
        const hasSucceeded = await (fault === 'never returns'
          ? expectNamedHang(process, command, () => seen[n])
          : expectEnd(process, command, expected));
        await expectNoLoss(process, hasSucceeded);
        return hasSucceeded;
      };
      runs.push({ name: `${command.name}: call ${n}, ${kind} ${path}, ${fault}`, run });
    }
  }
  return runs;
}

/** The command has its usual result, or names the cause and the next step. */
async function expectEnd(process: Process, command: Command, expected: unknown): Promise<boolean> {
  const work = command.run(process);
  assert.ok(await process.settles(work, ENDLESS_MS), `it ends; it has said: ${[...new Set(process.said)].join('\n')}`);
  const [outcome] = await Promise.allSettled([work]);
  if (outcome.status === 'fulfilled') assert.deepEqual(outcome.value, expected, 'the result is the usual one');
  else {
    if (outcome.reason instanceof assert.AssertionError) throw outcome.reason;
    // This is how the CLI prints an error.
    const message = withDiskRemedy(messageOf(outcome.reason), outcome.reason);
    assert.ok(CAUSE.test(message), `the error names its cause: ${message}`);
    assert.ok(!BLAMES_BACKUP.test(message), `the error does not blame an intact backup: ${message}`);
    assert.ok(NEXT_STEP.test(message), `the error names the next step: ${message}`);
  }
  return outcome.status === 'fulfilled';
}

/** The command does without the call, or names it within seconds and can then be given up. */
async function expectNamedHang(process: Process, command: Command, hung: () => Operation | undefined): Promise<boolean> {
  const { watch, said } = process;
  // A member subscribes by itself, and the CLI does so for a command.
  if (command.isMember !== true) watch.onHang((hang) => said.push(describeHang(hang)));
  if (command.hasPeers) process.operatorMs = ENDLESS_MS;
  const work = command.run(process);
  const hasEnded = (await process.settles(work, ENDLESS_MS, () => hung() !== undefined)) || (await process.settles(work, HUNG_MS + 2000));
  if (hasEnded) return work.then(() => true);
  // A silent connection is replaced, so the member does what it was asked to.
  if (command.hasPeers && !['listen', 'resolve'].includes(hung()?.kind ?? '')) return finish(process, work).then(() => true);
  assert.ok(
    said.some((line) => line.includes('has not returned')),
    'the hang is named',
  );
  // The resolver ends a lookup, and the CLI gives up a start that is told to stop.
  if (!command.hasPeers) await finish(process, watch.waitUnlessHung(work, { waitMs: 0, hungMs: HUNG_MS }));
  return false;
}

async function fingerprintOf({ disk, backups }: Process): Promise<string> {
  const files = [disk, backups].flatMap((fs) => fs.files().map(async ({ path }) => `${path} ${crc32(await fs.readFile(path, Infinity))}`));
  return [disk.dump(), ...(await Promise.all(files))].join();
}
