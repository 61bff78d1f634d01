// The honest bursts of monitoring, logins and an operator's scripts.
//
// A burst is what a well-behaved client does when it is busiest (honest-client.ts). `prepare` writes the data and returns the
// part that is measured. The counts follow from `client.size`, and each label gives them for the benchmark's size.
import { GrpcError } from '@distrokv/grpc';
import { authpb, health, keyspb, etcdserverpb as pb, quotapb, usage } from '@distrokv/proto';
import { type Burst, type Identity, expectCount } from './honest-client.ts';

const { Auth, Cluster, KV, Maintenance } = pb;
const OPERATORS: readonly Identity[] = ['anonymous', 'root'];

export const probes: Burst = {
  name: 'probes',
  label: '100 monitors ask for status, members, alarms and health',
  prepare: (client) => () =>
    client.atOnce(client.size.calls / 10, async (i) => {
      await client.call(Maintenance.methods.status, {}, i);
      await client.call(Cluster.methods.memberList, { linearizable: true }, i);
      await client.call(Maintenance.methods.alarm, {}, i, client.login.root);
      await client.call(Auth.methods.authStatus, {}, i, client.login.root);
      await client.call(health.Health.methods.check, {}, i);
      await client.call(health.Health.methods.list, {}, i);
      using states = client.stream(health.Health.methods.watch, {}, i);
      await states.next();
    }),
};

export const usageReports: Burst = {
  name: 'usage-reports',
  label: '100 dashboards ask for memory, storage, traffic and quotas',
  prepare: (client) => () =>
    client.atOnce(client.size.calls / 10, async (i) => {
      await client.call(usage.Usage.methods.memory, {}, i);
      await client.call(usage.Usage.methods.storage, {}, i);
      await client.call(usage.Usage.methods.traffic, { prefix: client.key('') }, i);
      await client.call(quotapb.Quotas.methods.listQuotas, {}, i);
    }),
};

export const logins: Burst = {
  name: 'logins',
  label: '20 clients connect and log in',
  identities: ['root', 'tenant'],
  prepare: (client) => () =>
    client.atOnce(Math.ceil(client.size.calls / 50), () =>
      client.call(Auth.methods.authenticate, { ...client.login.account }, client.connect(), {}),
    ),
};

export const accounts: Burst = {
  name: 'accounts',
  label: 'A script adds, changes and removes a user and a role',
  identities: OPERATORS,
  prepare: (client) => async () => {
    const { methods } = Auth;
    const { name } = client;
    const keys = client.keys();
    const role = name;
    await client.call(methods.userAdd, { name, password: 'first' });
    await client.call(methods.userChangePassword, { name, password: 'second' });
    await client.call(methods.roleAdd, { name });
    await client.call(methods.roleGrantPermission, { name, perm: { ...keys, permType: authpb.PermissionType.READ } });
    await client.call(methods.userGrantRole, { user: name, role });
    await client.call(methods.userGet, { name });
    await client.call(methods.roleGet, { role });
    await client.call(methods.userList, {});
    await client.call(methods.roleList, {});
    await client.call(methods.userRevokeRole, { name, role });
    await client.call(methods.roleRevokePermission, { role, ...keys });
    await client.call(methods.userDelete, { name });
    await client.call(methods.roleDelete, { role });
  },
};

export const enableAgain: Burst = {
  name: 'enable-again',
  label: 'A script enables authentication, which is already enabled',
  identities: ['root'],
  prepare: (client) => () => client.call(Auth.methods.authEnable, {}),
};

export const disableAgain: Burst = {
  name: 'disable-again',
  label: 'A script disables authentication, which is already disabled',
  identities: ['anonymous'],
  prepare: (client) => () => client.call(Auth.methods.authDisable, {}),
};

export const quotas: Burst = {
  name: 'quotas',
  label: 'A script sets and removes 20 quotas and a rate limit',
  identities: OPERATORS,
  async prepare(client) {
    const { setQuota, removeQuota, setRateLimit, removeRateLimit } = quotapb.Quotas.methods;
    const user = client.name;
    await client.call(Auth.methods.userAdd, { name: user, options: { noPassword: true } });
    return async () => {
      await client.atOnce(Math.ceil(client.size.calls / 50), async (i) => {
        await client.call(setQuota, { prefix: client.keys(i).key, maxKeys: 10 }, i);
        await client.call(removeQuota, { prefix: client.keys(i).key }, i);
      });
      await client.call(setRateLimit, { user, requestsPerSecond: 10 });
      await client.call(removeRateLimit, { user });
    };
  },
};

export const maintenance: Burst = {
  name: 'maintenance',
  label: 'A script compacts, defragments, hashes and saves 2,000 keys',
  identities: OPERATORS,
  async prepare(client) {
    const revision = await client.fill(client.size.keys / 5);
    return async () => {
      const { status, defragment, hash, hashKV, snapshot, moveLeader, downgrade } = Maintenance.methods;
      await client.call(KV.methods.compact, { revision, physical: true });
      await client.call(defragment, {});
      await client.call(hash, {});
      await client.call(hashKV, {});
      using chunks = client.stream(snapshot, {});
      while ((await chunks.next()) !== undefined);
      const { leader, version } = await client.call(status, {});
      // The target is the current leader, and the downgrade is only validated, so neither call changes the cluster.
      await client.call(moveLeader, { targetID: leader });
      const [major, minor = 0] = version.split('.').map(Number);
      await client.call(downgrade, { action: pb.DowngradeAction.VALIDATE, version: `${major}.${minor - 1}` });
    };
  },
};

export const migration: Burst = {
  name: 'migration',
  label: 'A script raises the revision, and asks for a digest of the log',
  identities: OPERATORS,
  async prepare(client) {
    const revision = await client.fill(1);
    return async () => {
      await client.call(keyspb.Keys.methods.raiseRevision, { revision: revision + 1000 });
      await client.call(usage.Usage.methods.digest, {});
      await client.call(usage.Usage.methods.backup, { flushes: true });
    };
  },
};

export const membership: Burst = {
  name: 'membership',
  label: 'A script adds, moves and removes a learner that never starts',
  identities: OPERATORS,
  prepare: (client) => async () => {
    const { memberAdd, memberUpdate, memberPromote, memberRemove } = Cluster.methods;
    const [first, second] = client.host.unusedPeerUrls;
    const { member } = await client.call(memberAdd, { peerURLs: [first], isLearner: true });
    const id = member?.id ?? 0n;
    await client.call(memberUpdate, { id, peerURLs: [second] });
    const isBehind = (error: unknown): boolean => error instanceof GrpcError && error.code === 'failed-precondition';
    const wasRefused = await client.call(memberPromote, { id }).then(() => false, isBehind);
    await client.call(memberRemove, { id });
    expectCount(Number(wasRefused), 1, 'refusals to promote a learner that is behind');
  },
};

export const purge: Burst = {
  name: 'purge',
  label: 'An operator purges the store',
  identities: OPERATORS,
  async prepare(client) {
    await client.fill(1);
    return async () => {
      const { header } = await client.call(keyspb.Keys.methods.purge, {});
      await client.call(keyspb.Keys.methods.continuePurge, { revision: header?.revision ?? 0 });
    };
  },
};
