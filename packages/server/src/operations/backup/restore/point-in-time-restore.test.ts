// End-to-end tests of point-in-time restore. A cluster backs itself up across a leader change, and the store is then
// rebuilt at several points in its history.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromUtf8, utf8 } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { openEngine } from '@distrokv/lsm';
import { ReplicatedState, exportState } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { parseEndpointUrls } from '../../../common/config/config.ts';
import { linkTree, removeTree } from '../../../common/files/files.ts';
import type { RunningServer } from '../../../running-server.ts';
import { Members } from '../../../test-support/members.ts';
import { DirectoryBackupTarget } from '../target/directory-target.ts';
import { planRestore } from './restore-plan.ts';
import { rebuildStore, revisionBeforeChange } from './rebuild.ts';
import { restoreBackup } from './point-in-time-restore.ts';
import type { RestorePoint } from './restore-point.ts';
import { slowTest } from '../../../test-support/tier.ts';

const NAMES = ['n1', 'n2', 'n3'];
const ignoreProgress = (): Promise<void> => Promise.resolve();

class Scenario {
  readonly members = new Members(1);
  readonly env = createMemoryEnv({ seed: 9, time: this.members.time });
  readonly place = new DirectoryBackupTarget(this.env, '/backup');
  readonly servers = new Map<string, RunningServer>();
  /** The contents of the store and the time after each write, in revision order. */
  readonly states: { readonly revision: number; readonly timeMs: number; readonly keys: string }[] = [];
  readonly #names: readonly string[];
  readonly #keepMs: number;
  #rebuilt = 0;

  constructor(names: readonly string[], keepMs: number) {
    this.#names = names;
    this.#keepMs = keepMs;
  }

  async start(): Promise<void> {
    const backup = { place: this.place, everyMs: 20_000, keepMs: this.#keepMs };
    const cluster = this.#names.map((name) => `${name}=http://${name}:2380`).join();
    const starting = this.#names.map((name) =>
      this.members.start(name, `http://${name}:2380`, cluster, { backup, heartbeatMs: 400, electionMs: 2000 }),
    );
    const servers = await this.members.waitFor(Promise.all(starting));
    for (const [i, server] of servers.entries()) this.servers.set(this.#names[i] as string, server);
    await this.members.waitFor(Promise.all(servers.map(({ ready }) => ready)));
  }

  /** Writes through the member `name` and records the resulting state. An undefined value deletes the key. */
  async write(name: string, key: string, value: string | undefined): Promise<void> {
    const channel = this.members.channel(name);
    const pending =
      value === undefined
        ? channel.unary(pb.KV.methods.deleteRange, pb.DeleteRangeRequest.create({ key: utf8(key) }))
        : channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: utf8(key), value: utf8(value) }));
    await this.members.waitFor<unknown>(pending);
    channel.close();
    const keys = await this.read(name);
    const revision = Math.max(...keys.split(',').map((text) => Number(/@(\d+)/.exec(text)?.[1])), (this.states.at(-1)?.revision ?? 1) + 1);
    this.states.push({ revision, timeMs: this.env.clock.wallMs(), keys });
    await this.members.time.advance(1500);
  }

  async read(name: string): Promise<string> {
    const channel = this.members.channel(name);
    const all = pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });
    const { kvs } = await this.members.waitFor(channel.unary(pb.KV.methods.range, all));
    channel.close();
    return kvs.map((kv) => `${fromUtf8(kv.key)}=${fromUtf8(kv.value)}@${kv.modRevision}/${kv.version}`).join();
  }

  async hash(name: string): Promise<number> {
    const channel = this.members.channel(name);
    const { hash } = await this.members.waitFor(channel.unary(pb.Maintenance.methods.hashKV, pb.HashKVRequest.create({})));
    channel.close();
    return hash;
  }

  async leader(): Promise<string> {
    const channel = this.members.channel('n1');
    const { leader } = await this.members.waitFor(channel.unary(pb.Maintenance.methods.status, {}));
    channel.close();
    return [...this.servers].find(([, { memberId }]) => memberId === leader)?.[0] ?? '';
  }

  async rebuild(restorePoint: RestorePoint): Promise<string> {
    const { env, place: target } = this;
    const directory = `/rebuilt-${++this.#rebuilt}`;
    const plan = await this.members.waitFor(planRestore(target, restorePoint));
    await this.members.waitFor(rebuildStore({ env, place: target, plan, directory, onProgress: ignoreProgress }));
    const engine = await this.members.waitFor(openEngine({ env, directory, keyspaces: [], wal: 'none' }));
    const contents = exportState(new ReplicatedState(engine), 0);
    const last = new Map<string, number>();
    for (const { key, revision } of contents.changes) last.set(fromUtf8(key), revision);
    const liveKeys: string[] = [];
    for (const { key, value, modRevision, version } of contents.puts) {
      const name = fromUtf8(key);
      if ((last.get(name) ?? modRevision) === modRevision) liveKeys.push(`${name}=${fromUtf8(value)}@${modRevision}/${version}`);
    }
    await this.members.waitFor(engine.close());
    return liveKeys.join();
  }
}

slowTest('any point can be restored across a leader failure and several base backups', async () => {
  const scenario = new Scenario(NAMES, 3_600_000);
  await scenario.start();
  await scenario.members.time.advance(10_000);
  for (let i = 0; i < 10; i++) await scenario.write('n1', `k${i % 4}`, `first ${i}`);
  const leader = await scenario.leader();
  await scenario.members.stop(scenario.servers.get(leader) as RunningServer);
  const [other = ''] = NAMES.filter((name) => name !== leader);
  await scenario.members.time.advance(8000);
  for (let i = 0; i < 16; i++) await scenario.write(other, `k${i % 5}`, i % 6 === 5 ? undefined : `second ${i}`);
  await scenario.write(other, 'victim', 'precious');
  await scenario.write(other, 'victim', undefined);
  await scenario.members.time.advance(12_000);
  assert.deepEqual(scenario.members.errors, []);
  const names = (await scenario.place.list('')).map(({ name }) => name);
  assert.ok(names.filter((name) => name.endsWith('/files')).length >= 2, 'there are several base backups');
  for (const i of [0, 9, 12, 27]) {
    const { revision, timeMs, keys } = scenario.states[i] ?? assert.fail();
    assert.equal(await scenario.rebuild({ revision }), keys, `revision ${revision}`);
    assert.equal(await scenario.rebuild({ timeMs: timeMs + 1100 }), keys, `a second after revision ${revision}`);
  }
  const { env, place: target } = scenario;
  const found = revisionBeforeChange(target, utf8('victim'), (plan, watched) =>
    rebuildStore({ env, place: target, plan, watched, directory: '/looked', onProgress: ignoreProgress }),
  );
  assert.equal(await scenario.members.waitFor(found), scenario.states.at(-2)?.revision);
  await assert.rejects(planRestore(target, { revision: 1000 }), /ends at position \d+ .*, before revision 1000/);
  await assert.rejects(planRestore(target, { timeMs: 1 }), /no earlier state is available/);
  const last = scenario.states.at(-1) ?? assert.fail();
  await scenario.members.stop(...[...scenario.servers].filter(([name]) => name !== leader).map(([, server]) => server));

  // The whole cluster is lost. Restore two new members, one by time and one by the equivalent revision. Both must start
  // with the same store.
  const settings = { initialClusterToken: 'after', backup: { place: target, everyMs: 20_000, keepMs: 3_600_000 } };
  const both = ['n4', 'n5'].map((name) => `${name}=http://${name}:2380`).join();
  const startRestored = async (): Promise<RunningServer[]> => {
    const cluster = ['n4', 'n5'].map((name) => ({ name, peerUrls: parseEndpointUrls(`http://${name}:2380`, 'peer') }));
    let restorePoint: RestorePoint = { timeMs: last.timeMs + 1100 };
    for (const { name, peerUrls } of cluster) {
      const memberEnv = createMemoryEnv({ seed: 10, time: scenario.members.time });
      const member = {
        name,
        dataDirectory: '/data',
        initialCluster: cluster,
        initialAdvertisePeerUrls: peerUrls,
        initialClusterToken: 'after',
      };
      const plan = await scenario.members.waitFor(planRestore(target, restorePoint));
      restorePoint = { cluster: plan.cluster, revision: last.revision };
      const { revision } = await scenario.members.waitFor(
        restoreBackup({ env: memberEnv, place: target, plan, member, onProgress: ignoreProgress }),
      );
      assert.equal(revision, last.revision);
      scenario.members.setDisk(name, memberEnv.fs);
    }
    const restored = await scenario.members.waitFor(
      Promise.all(cluster.map(({ name }) => scenario.members.start(name, `http://${name}:2380`, both, settings))),
    );
    await scenario.members.waitFor(Promise.all(restored.map(({ ready }) => ready)));
    return restored;
  };
  const restored = await startRestored();
  assert.equal(await scenario.hash('n4'), await scenario.hash('n5'));
  assert.equal(await scenario.read('n4'), last.keys);
  await scenario.members.time.advance(8000);
  await scenario.write('n4', 'later', 'x');
  await scenario.members.time.advance(6000);
  await scenario.members.stop(...restored);
  assert.equal(await scenario.rebuild({}), scenario.states.at(-1)?.keys);
  assert.equal(
    await scenario.rebuild({ timeMs: last.timeMs + 1100 }),
    last.keys,
    'an earlier time selects the timeline that was current then',
  );

  // Restore the same point again. The new cluster starts with the same data as the previous one, but must get its own
  // timeline.
  scenario.members.forgetCommittedLog();
  const again = await startRestored();
  await scenario.write('n4', 'instead', 'y');
  await scenario.members.time.advance(12_000);
  await scenario.members.stop(...again);
  assert.equal(await scenario.rebuild({}), scenario.states.at(-1)?.keys);
});

test('a member reports a failing backup and its cause until the backup recovers', async () => {
  const scenario = new Scenario(NAMES.slice(0, 1), 3_600_000);
  const problems = async (): Promise<string> => {
    const channel = scenario.members.channel('n1');
    const { errors } = await scenario.members.waitFor(channel.unary(pb.Maintenance.methods.status, {}));
    channel.close();
    return errors.join();
  };
  // Put a file where the backup directory should be.
  await scenario.start();
  await (await scenario.env.fs.open('/backup', 'create')).close();
  await scenario.members.time.advance(12_000);
  assert.match(await problems(), /^the log could not be backed up: .*\/backup/);
  await scenario.env.fs.removeFile('/backup');
  await scenario.members.time.advance(70_000);
  assert.equal(await problems(), '');
  await scenario.members.stop(...scenario.servers.values());
});

test('a temporarily unmounted target gets its own base backup, and the remounted one continues without a gap', async () => {
  const scenario = new Scenario(NAMES.slice(0, 1), 3_600_000);
  const { fs } = scenario.env;
  await scenario.start();
  await scenario.members.time.advance(8000);
  await scenario.write('n1', 'k', 'before');
  const move = async (from: string, to: string): Promise<void> => {
    await linkTree(fs, from, to);
    await removeTree(fs, from);
  };
  await move('/backup', '/not-mounted');
  await scenario.write('n1', 'k', 'meanwhile');
  await scenario.members.time.advance(12_000);
  assert.match(scenario.members.errors.join(), /the log could not be backed up/);
  assert.equal(await scenario.rebuild({}), scenario.states.at(-1)?.keys);
  await removeTree(fs, '/backup');
  await move('/not-mounted', '/backup');
  await scenario.write('n1', 'k', 'after');
  await scenario.members.time.advance(12_000);
  for (const { revision, keys } of scenario.states) assert.equal(await scenario.rebuild({ revision }), keys);
  await scenario.members.stop(...scenario.servers.values());
});

test('a restore falls back to the previous base backup if a file of the newest one is missing', async () => {
  const scenario = new Scenario(NAMES.slice(0, 1), 3_600_000);
  await scenario.start();
  for (let i = 0; i < 40; i++) await scenario.write('n1', `k${i % 3}`, `${i}`);
  await scenario.members.time.advance(6000);
  await scenario.members.stop(...scenario.servers.values());
  const names = (await scenario.place.list('')).map(({ name }) => name);
  const parts = names.filter((name) => /\/copy\/.*sst/.test(name));
  const baseBackupOf = (name: string): string => name.slice(0, name.lastIndexOf('/'));
  assert.ok(new Set(parts.map(baseBackupOf)).size >= 2, 'there are several base backups');
  await scenario.place.remove(parts.findLast((name) => baseBackupOf(name) === baseBackupOf(parts.at(-1) ?? '')) ?? '');
  assert.equal(await scenario.rebuild({}), scenario.states.at(-1)?.keys);
});

test('retention removes expired objects and keeps the retention period restorable', async () => {
  const scenario = new Scenario(NAMES.slice(0, 1), 20_000);
  await scenario.start();
  for (let i = 0; i < 60; i++) await scenario.write('n1', `k${i % 3}`, `${i}`);
  const names = (await scenario.place.list('')).map(({ name }) => name);
  const manifests = names.filter((name) => name.endsWith('/files'));
  assert.ok(manifests.length >= 1 && manifests.length <= 3, `${manifests.length} base backups`);
  const firstIndex = Number(manifests[0]?.split('/')[2]?.slice(0, 16));
  const oldest = names.filter((name) => name.includes('/segments/')).map((name) => Number(name.split('/')[2]?.split('-')[0]));
  assert.ok(oldest.length > 0 && Math.min(...oldest) > firstIndex && firstIndex > 20);
  // Writes are 1.5 s apart, so this is the oldest one within the 20 s retention period.
  const { revision, keys } = scenario.states.at(-13) ?? assert.fail();
  assert.equal(await scenario.rebuild({ revision }), keys);
  await assert.rejects(planRestore(scenario.place, { revision: 5 }), /no earlier state is available/);
  await scenario.members.stop(...scenario.servers.values());
});
