// Tests rolling upgrades and downgrades. Members of the previous release and of this version form one cluster, and
// clients see no errors. The soak covers every release.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fromUtf8 } from '@distrokv/base';
import { type Client, ClientError, createClient } from '@distrokv/client';
import { OWN_LEVEL } from '@distrokv/server';
import { READY, TestCluster, distrokv } from '../support/cluster.ts';
import { type Release, releasedProgram, releases } from '../support/released.ts';
import { isSoak } from '../support/tier.ts';
import { assertConsistent, waitForFeatureLevel } from '../support/verify.ts';
import { waitUntil } from '../support/wait.ts';

const CLIENTS = 4;
/** The number of rounds that each client completes between two restarts. */
const ROUNDS = isSoak ? 10 : 4;
/** While a member starts, the clients pause between rounds, and leave the CPU to that member. */
const REST_MS = 1000;

/** A workload of puts, gets, deletes and leases. Each client uses its own keys, and any error fails the test. */
class Load {
  readonly #client: Client;
  readonly #running: Promise<void>[];
  readonly #rounds: number[] = [];
  /**
   * Release cbb3d05 drops requests that it receives before it has connected to the leader, and reports an unknown
   * outcome seconds later. If this flag is set, such a round is retried once.
   */
  losesEarlyRequests = false;
  isResting = false;
  #stopped = false;
  #failure: Error | undefined;

  constructor(endpoints: readonly string[]) {
    this.#client = createClient({ endpoints });
    this.#running = Array.from({ length: CLIENTS }, (_, i) => this.#run(i).catch((error: Error) => void (this.#failure ??= error)));
  }

  async #run(client: number): Promise<void> {
    for (let round = 0; !this.#stopped; round++) {
      await this.#runRound(`${client}/${round}`).catch((error: unknown) => {
        const isLost = this.losesEarlyRequests && error instanceof ClientError && error.code === 'unknown-outcome';
        return isLost ? this.#runRound(`${client}/${round}`) : Promise.reject(error as Error);
      });
      this.#rounds[client] = round + 1;
      if (this.isResting) await sleep(REST_MS);
    }
  }

  async #runRound(name: string): Promise<void> {
    const client = this.#client;
    await client.put(`${name}/kept`, name);
    const { id } = await client.leaseGrant(3600);
    await client.put(`${name}/leased`, name, { lease: id });
    for (const key of ['a', 'b']) await client.put(`${name}/deleted/${key}`, name);
    assert.equal((await client.delete(`${name}/deleted/`, { prefix: true })).deleted, 2);
    const [pair] = (await client.get(`${name}/leased`)).kvs;
    assert.ok(pair !== undefined && fromUtf8(pair.value) === name && pair.lease === id);
    if (name.endsWith('5')) await client.leaseRevoke(id);
  }

  /** Resolves once every client has completed `ROUNDS` more rounds. */
  async waitForRounds(): Promise<void> {
    const goals = Array.from({ length: CLIENTS }, (_, i) => (this.#rounds[i] ?? 0) + ROUNDS);
    await waitUntil('the clients have completed their rounds', () => {
      if (this.#failure !== undefined) throw this.#failure;
      return goals.every((rounds, i) => (this.#rounds[i] ?? 0) >= rounds);
    });
  }

  /** Stops the workload and returns the keys that must exist. */
  async stop(): Promise<string[]> {
    this.#stopped = true;
    await Promise.all(this.#running);
    await this.#client.close();
    if (this.#failure !== undefined) throw this.#failure;
    return this.#rounds.flatMap((rounds, i) => Array.from({ length: rounds }, (_, round) => `${i}/${round}/kept`));
  }
}

async function rollingRestart(cluster: TestCluster, load: Load, program: string): Promise<void> {
  cluster.program = program;
  for (const member of cluster.members) {
    await load.waitForRounds();
    assert.equal((await cluster.kill(member, 'SIGTERM')).code, 0);
    load.isResting = true;
    await cluster.launch(member).waitForOutput(READY);
    load.isResting = false;
  }
  await load.waitForRounds();
}

for (const release of isSoak ? releases : releases.slice(-1))
  test(`three members of ${release} survive a rolling upgrade and a rolling downgrade under load`, (t) => upgradeAndDowngrade(t, release));

if (isSoak)
  test('large values of 53872517 move to value files only once all members are upgraded and the level is not held', upgradeLargeValues);

async function upgradeLargeValues(t: TestContext): Promise<void> {
  const released = releasedProgram('53872517');
  if ('missing' in released) return t.skip(released.missing);
  await using cluster = await TestCluster.start(3, [], 0, released.program);
  const client = createClient({ endpoints: cluster.endpoints });
  t.after(() => client.close());
  const valueOf = (n: number): string => `${n};`.repeat(100_000).slice(0, 100_000);
  const putAll = async (): Promise<void> => {
    for (let n = 0; n < 60; n++) await client.put(`big/${n}`, valueOf(n));
  };
  // A graceful shutdown flushes the memtable.
  const restart = async (member: number, flags: string[] = []): Promise<void> => {
    assert.equal((await cluster.kill(member, 'SIGTERM')).code, 0);
    await cluster.launch(member, flags).waitForOutput(READY);
  };
  const hasValueFiles = (member: number): boolean =>
    fs.readdirSync(path.join(cluster.dataDirectory(member), 'db')).some((name) => name.endsWith('.val'));
  await putAll();
  cluster.program = distrokv;
  for (const member of cluster.members) {
    await restart(member, ['--hold-feature-level']);
    if (member === 0) await assertOlderMembersAreNamed(cluster);
  }
  await waitForFeatureLevel(cluster.endpoints, OWN_LEVEL);
  await putAll();
  for (const member of cluster.members) {
    await restart(member);
    if (member === 0) assert.ok(!hasValueFiles(0));
  }
  const versionOf = (member: number): string => fs.readFileSync(path.join(cluster.dataDirectory(member), 'VERSION'), 'utf8');
  await waitUntil('every member has data format 4', () => cluster.members.every((member) => versionOf(member) === 'distrokv 4\n'));
  await putAll();
  await restart(0);
  assert.ok(hasValueFiles(0));
  const contents = await assertConsistent(cluster.endpoints);
  for (let n = 0; n < 60; n++) assert.ok(contents.get(`big/${n}`) === valueOf(n), `big/${n}`);
  // Concurrent responses reuse each other's buffers.
  const reads = await Promise.all([...contents.keys()].map(async (key) => [key, await client.get(key)] as const));
  for (const [key, { kvs }] of reads) assert.ok(Buffer.from(kvs[0]?.value ?? []).toString() === contents.get(key), key);
}

/** Only the first member of `cluster` has been upgraded. */
async function assertOlderMembersAreNamed(cluster: TestCluster): Promise<void> {
  await using upgraded = createClient({ endpoints: [cluster.endpoint(0)] });
  await using older = createClient({ endpoints: [cluster.endpoint(1)] });
  await assert.rejects(older.traffic(''), { status: 'unimplemented' });
  // A peer counts as not responding until the restarted member has connected to it.
  const missing = await waitUntil('both peers respond', async () => {
    const traffic = await upgraded.traffic('');
    return traffic.missing.every(({ unsupported }) => unsupported) && traffic.missing;
  });
  assert.deepEqual(missing.map(({ name }) => name).sort(), ['n2', 'n3']);
}

async function upgradeAndDowngrade(t: TestContext, release: Release): Promise<void> {
  const released = releasedProgram(release);
  if ('missing' in released) return t.skip(released.missing);
  await using cluster = await TestCluster.start(3, [], 0, released.program);
  const load = new Load(cluster.endpoints);
  await rollingRestart(cluster, load, distrokv);
  await waitForFeatureLevel(cluster.endpoints, OWN_LEVEL);
  load.losesEarlyRequests = release === 'cbb3d05';
  await rollingRestart(cluster, load, released.program);
  const kept = await load.stop();
  const contents = await assertConsistent(cluster.endpoints);
  assert.deepEqual(
    kept.filter((key) => !contents.has(key)),
    [],
  );
  const client = createClient({ endpoints: cluster.endpoints });
  const hashes = await Promise.all(cluster.endpoints.map((endpoint) => client.hashKv(endpoint)));
  assert.equal(new Set(hashes.map(({ hash, hashRevision }) => `${hash} at ${hashRevision}`)).size, 1);
  await client.close();
  if (release !== 'cbb3d05') return;

  // This version writes the same VERSION file once a newer feature has been used (see
  // packages/server/src/consensus/replica/feature-levels.ts).
  await cluster.kill(0, 'SIGTERM');
  fs.writeFileSync(path.join(cluster.dataDirectory(0), 'VERSION'), 'distrokv 2\n');
  const refused = cluster.launch(0);
  assert.notEqual((await refused.exited).code, 0);
  assert.match(refused.output, /has the format 2, and this version reads up to 1: start the version that wrote it; nothing was changed/);
}
