// The standby scenario: a warm standby is stopped and loses power at any step, the backup key is rotated, and finally
// the standby is promoted without the backup target. It must never fall behind a revision that it has reported.
import { messageOf, utf8 } from '@distrokv/base';
import { type Env, createMemoryEnv } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import { Archive, type StandbyStatus, followBackup, promoteStandby } from '@distrokv/server';
import { isStateOf, spareMachine, startAndRead } from '../checkers/restore.ts';
import { pick } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { stateOf } from '../workload/backup-writer.ts';
import { untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';
import type { ScenarioWitness } from './scenario-witness.ts';
import { BackupFixture } from './backup.ts';

const HOUR_MS = 3_600_000;
const ENDINGS = ['is stopped', 'loses power', 'loses power while it stops', 'loses power while it starts'] as const;

export async function standbyScenario(cluster: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const { random, trace, time } = cluster;
  const fixture = new BackupFixture(cluster, 1, { everyMs: HOUR_MS, keepMs: HOUR_MS });
  const { writer, target } = fixture;
  await untilHealthy(cluster);
  await fixture.expectComplete(cluster);
  const { cluster: site, machine, member } = spareMachine(cluster, target);
  const { disk } = machine;
  const newEnv = (): Env => createMemoryEnv({ seed: random.uint32(), fs: disk.fs, time });
  let keys = target.keys;
  let reported = 0;

  /** Runs one standby process while `work` runs. */
  const runStandby = async (ending: (typeof ENDINGS)[number], work: () => Promise<void>): Promise<void> => {
    trace.note('fault', `the standby ${ending}`);
    const stop = new AbortController();
    let hasCrashed = false;
    const crashSoon = (calls: number): void => disk.crashAtChange(random.between(1, calls), () => (hasCrashed = true));
    const onStatus = ({ revision }: StandbyStatus): void => void (hasCrashed || (reported = Math.max(reported, revision)));
    const options = { env: newEnv(), member, place: new Archive(target.place, { keys }), reloadKeys: () => keys ?? [] };
    if (ending === 'loses power while it starts') crashSoon(50);
    let outcome = 'it is still running';
    void followBackup({ ...options, signal: stop.signal, onProgress: () => {}, onStatus }).then(
      () => (outcome = 'stopped'),
      (error: unknown) => (outcome = messageOf(error)),
    );
    await work();
    if (ending === 'loses power') crashSoon(1);
    if (ending === 'loses power while it stops') crashSoon(150);
    stop.abort();
    await cluster.sleep(10_000);
    if (!hasCrashed && outcome !== 'stopped') throw new Violation('backup', `the standby did not stop cleanly: ${outcome}`);
    disk.crash(pick(random, ['lost', 'torn'] as const));
  };

  for (let i = 0; i < 6; i++) await runStandby(pick(random, ENDINGS), () => writer.writeFor(2000));
  await runStandby('loses power', async () => {
    await cluster.sleep(2000);
    const leader = await untilLeader(cluster);
    await leader.stop();
    keys &&= [random.bytes(32), ...keys];
    leader.backup = { ...fixture.settings, keys };
    leader.start();
    await untilHealthy(cluster);
    await writer.writeFor(3000);
    await cluster.sleep(15_000);
    // Unlike a base backup or a new role, a small put does not make the standby's engine flush by itself.
    await cluster.operator.unary(leader, pb.KV.methods.put, pb.PutRequest.create({ key: utf8('last') }));
    await cluster.sleep(10_000);
    const { revision } = await stateOf(cluster, leader);
    if (reported < revision) throw new Violation('backup', `the standby stalled at revision ${reported} of ${revision}`);
  });

  fixture.store.fault = 'silent';
  const ending = pick(random, ENDINGS);
  await runStandby(ending, () => cluster.sleep(2000));
  if (ending !== 'is stopped') await promoteStandby({ env: newEnv(), dataDirectory: member.dataDirectory, settingsOf: () => ({ member }) });
  const state = await startAndRead(site);
  if (state.revision < reported || !(await isStateOf(cluster, state)))
    throw new Violation(
      'backup',
      `the standby reported revision ${reported}, but started at revision ${state.revision} with ${state.keys}`,
    );
  await witness.checkRestored(site);
}
