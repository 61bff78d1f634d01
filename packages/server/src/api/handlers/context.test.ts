// Tests how calls are handled on a member that has just restarted or is shutting down.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterId, memberId, utf8 } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import type { AuthChange } from '@distrokv/mvcc';
import { etcdserverpb as pb, kvservice } from '@distrokv/proto';
import type { ServerConfig } from '../../common/config/config.ts';
import { stubAuth } from '../../test-support/auth-stub.ts';
import { anonymousCall } from '../../test-support/anonymous-call.ts';
import { Replicas } from '../../test-support/replicas.ts';
import { chainOf, servedKv, serviceContext } from '../../test-support/service-context.ts';
import { LsmError } from '@distrokv/lsm';

const USERS: readonly AuthChange[] = [
  { method: 'userAdd', request: pb.AuthUserAddRequest.create({ name: 'root' }) },
  { method: 'userGrantRole', request: { user: 'root', role: 'root' } },
];
const ENABLE: AuthChange = { method: 'authEnable', request: {} };
const DISABLE: AuthChange = { method: 'authDisable', request: {} };
const REJECTED = 'etcdserver: user name is empty';

/** A cluster of three members. One was down while the `missed` changes were committed, and has just restarted. */
class LaggingMember {
  readonly #replicas = new Replicas(3, 5);
  readonly #id: number;

  private constructor(lagging: number) {
    this.#id = lagging;
  }

  static async start(before: readonly AuthChange[], missed: readonly AuthChange[]): Promise<LaggingMember> {
    const member = new LaggingMember(3);
    const replicas = member.#replicas;
    for (const id of replicas.ids) await replicas.start(id);
    while (replicas.leader() === undefined) await replicas.time.advance(50);
    // Publish the member's name, as every member does when it starts.
    void replicas.member(member.#id).replica.propose({ kind: 'member-attributes', request: pb.Member.create({ id: 3n, name: 'late' }) });
    await member.#change(before);
    await replicas.crash(member.#id);
    while (replicas.leader() === undefined) await replicas.time.advance(50);
    await member.#change(missed);
    await replicas.start(member.#id);
    return member;
  }

  async #change(changes: readonly AuthChange[]): Promise<void> {
    for (const request of changes) {
      const { replica, store } = this.#replicas.member(this.#replicas.leader() as number);
      const caller = store.auth.isOn ? { name: 'root', revision: store.auth.revision } : undefined;
      const done = replica.propose({ kind: 'auth', request }, caller);
      await this.#replicas.time.advance(200);
      await done;
    }
  }

  isolate(): void {
    this.#replicas.isolated.add(this.#id);
  }

  /** Sends an anonymous serializable read and an anonymous put to the lagging member, and returns their outcomes. */
  async readAndPut(): Promise<readonly string[]> {
    const member = this.#replicas.member(this.#id);
    const config = { maxRequestBytes: 1000, quotaBytes: Infinity } as ServerConfig;
    const ids = { clusterId: clusterId(1n), memberId: memberId(3n) };
    const context = serviceContext({ ...member, config, logger: silentLogger, ...ids, auth: stubAuth(member) });
    const { range, put } = servedKv(context).handlers;
    const key = utf8('k');
    const call = anonymousCall;
    const calls = [range?.(pb.RangeRequest.create({ key, serializable: true }), call), put?.(pb.PutRequest.create({ key }), call)].map(
      (result) =>
        Promise.resolve(result).then(
          () => 'done',
          (error: Error) => error.message,
        ),
    );
    await this.#replicas.time.advance(10_000);
    return Promise.all(calls);
  }
}

test('a restarted member that missed AuthEnable rejects anonymous calls', async () => {
  const lagging = await LaggingMember.start(USERS, [ENABLE]);
  assert.deepEqual(await lagging.readAndPut(), [REJECTED, REJECTED]);
});

test('a restarted member that missed AuthDisable accepts anonymous calls', async () => {
  const lagging = await LaggingMember.start([...USERS, ENABLE], [DISABLE]);
  assert.deepEqual(await lagging.readAndPut(), ['done', 'done']);
});

test('without a leader, a restarted member authorizes calls against its local state', async () => {
  const lagging = await LaggingMember.start([...USERS, ENABLE], [DISABLE]);
  lagging.isolate();
  assert.deepEqual(await lagging.readAndPut(), [REJECTED, REJECTED]);
});

test('a read that is still running when the storage engine closes fails with a retryable status', async () => {
  const replicas = new Replicas(1, 1);
  await replicas.start(1);
  const context = serviceContext({ ...replicas.member(1), config: {} });
  const read = (): Promise<never> => Promise.reject(new LsmError('closed', 'the engine is closed'));
  const { get } = chainOf(context).serve(kvservice.KVService, { get: read, put: read, delete: read });
  await assert.rejects(async () => get({ key: 'k' }, anonymousCall), { code: 'unavailable', message: 'etcdserver: server stopped' });
});
