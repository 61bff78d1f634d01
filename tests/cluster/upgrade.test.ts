// Tests rolling upgrades and downgrades. Members of the previous release and of this version form one cluster, and
// clients see no errors.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fromUtf8 } from '@distrokv/base';
import { type Client, createClient } from '@distrokv/client';
import { createChannel } from '@distrokv/grpc';
import { peer } from '@distrokv/proto';
import { OWN_LEVEL } from '@distrokv/server';
import { READY, TestCluster, distrokv } from '../support/cluster.ts';
import { previousRelease, releasedProgram } from '../support/released.ts';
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
  isResting = false;
  #stopped = false;
  #failure: Error | undefined;

  constructor(endpoints: readonly string[]) {
    this.#client = createClient({ endpoints });
    this.#running = Array.from({ length: CLIENTS }, (_, i) => this.#run(i).catch((error: Error) => void (this.#failure ??= error)));
  }

  async #run(client: number): Promise<void> {
    for (let round = 0; !this.#stopped; round++) {
      await this.#runRound(`${client}/${round}`);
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

async function rollingRestart(cluster: TestCluster, load: Load, program: string, flags: readonly string[] = []): Promise<void> {
  cluster.program = program;
  for (const member of cluster.members) {
    await load.waitForRounds();
    assert.equal((await cluster.kill(member, 'SIGTERM')).code, 0);
    load.isResting = true;
    await cluster.launch(member, flags).waitForOutput(READY);
    load.isResting = false;
  }
  await load.waitForRounds();
}

test('three members of the previous release survive a rolling upgrade and a rolling downgrade under load', async (t) => {
  const released = releasedProgram(previousRelease);
  if ('missing' in released) return t.skip(released.missing);
  await using cluster = await TestCluster.start(3, [], 0, released.program);
  const load = new Load(cluster.endpoints);
  await rollingRestart(cluster, load, distrokv);
  await waitForFeatureLevel(cluster.endpoints, OWN_LEVEL);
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
});

test('with a members file and its secret, a held upgrade rolls back, and a finished one closes the peer port', async (t) => {
  const released = releasedProgram(previousRelease);
  if ('missing' in released) return t.skip(released.missing);
  await using cluster = await TestCluster.start(3, [], 0, released.program);
  const [members, secret] = [path.join(cluster.directory, 'members'), path.join(cluster.directory, 'secret')];
  writeFileSync(members, cluster.members.map((member) => `n${member + 1}=${cluster.peerUrl(member)}\n`).join(''));
  writeFileSync(secret, 'the secret of this cluster');
  const flags = ['--initial-cluster=', '--members-file', members, '--peer-secret-file', secret];
  const channel = createChannel(new URL(cluster.peerUrl(0)).host);
  t.after(() => channel.close());
  const observe = (): Promise<unknown> => channel.unary(peer.Peer.methods.observe, peer.ObserveRequest.create(), { waitForReady: true });
  const load = new Load(cluster.endpoints);
  await rollingRestart(cluster, load, distrokv, [...flags, '--hold-feature-level']);
  await rollingRestart(cluster, load, released.program, [...flags, '--hold-feature-level']);
  await observe();
  await rollingRestart(cluster, load, distrokv, flags);
  await waitUntil('the peer port is closed', () =>
    observe().then(
      () => false,
      (error: unknown) => /requires the peer secret/.test(String(error)),
    ),
  );
  await load.waitForRounds();
  const kept = await load.stop();
  const contents = await assertConsistent(cluster.endpoints);
  assert.deepEqual(
    kept.filter((key) => !contents.has(key)),
    [],
  );
});
