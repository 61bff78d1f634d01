// Every member must be able to apply whatever any member accepts. This test sends requests with extreme values in every
// field to a cluster whose members have different limits. Then all members lose power and replay their logs, and the
// replicas must be equal.
//
// To run more seeds:
//
//   DISTROKV_TEST_SEED=100 DISTROKV_TEST_SCALE=10 npm test -- server/dist/poison-entries
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type Random, seededRandom, utf8 } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { type Command, Store, commands, decodeCommand } from '@distrokv/mvcc';
import { type Method, type Service, keyspb, kvservice, etcdserverpb as pb, quotapb, v3electionpb, v3lockpb } from '@distrokv/proto';
// Loaded now, because simulated time does not wait for an import.
import './api/auth/bcrypt.ts';
import { parseEndpointUrls } from './common/config/config.ts';
import { LEAST_MEMORY_BYTES } from './common/config/memory-budget.ts';
import { EXISTING, extremeRequests, pick } from './test-support/extreme-requests.ts';
import { MixedCluster } from './test-support/mixed-cluster.ts';

const FIRST_SEED = Number(process.env['DISTROKV_TEST_SEED'] ?? 1);
const SEEDS = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);

const SMALL_REQUEST_BYTES = 4096;
const COMMON = { heartbeatMs: 1000, electionMs: 10_000, bcryptCost: 4, strictReconfigCheck: false, maxLearners: 100 };
const SETTINGS = {
  large: { ...COMMON, maxRequestBytes: 64 << 20, maxTxnOps: 10_000 },
  usual: { ...COMMON, advertiseClientUrls: parseEndpointUrls(`http://${'h'.repeat(50_000)}:1`, 'a client URL') },
  small: { ...COMMON, maxRequestBytes: SMALL_REQUEST_BYTES, maxTxnOps: 2, memoryLimitBytes: LEAST_MEMORY_BYTES },
};

type Unary = Method<unknown, unknown, 'unary'>;

const services: readonly Service[] = [
  pb.KV,
  pb.Lease,
  pb.Auth,
  pb.Cluster,
  pb.Maintenance,
  v3lockpb.Lock,
  v3electionpb.Election,
  kvservice.KVService,
  keyspb.Keys,
  quotapb.Quotas,
];
/** Methods that put nothing in the log. Any other unary method, a new one too, gets extreme requests. */
const READS = /\/(Range|Get|\w+Get|\w+List|LeaseTimeToLive|Expiries|Values|ListQuotas|HashKV|Leader|MoveLeader|Downgrade)$/;
/** These wait while another lease holds the name. */
const WAITS = /\/(Lock|Campaign)$/;
/** Each operation of such a request can return a large value, and the simulated link carries only about 3 MB a second. */
const MANY_OPERATIONS = /(success|failure) = [1-9]\d+ values$/;

/**
 * Methods that create run first and methods that remove run last, so that extreme names and IDs exist when other
 * requests use them.
 */
function phaseOf({ path }: Unary): number {
  return /Add|LeaseGrant|SetQuota/.test(path) ? 0 : /Delete|Revoke|Remove|Compact/.test(path) ? 2 : 1;
}

/** Makes a transaction go through the log and run its operations, whichever branch its compares choose. */
function alwaysWriting({ compare, success, failure }: pb.TxnRequest, depth = 0): pb.TxnRequest {
  const ops = [...success, ...failure].map(({ request }): pb.RequestOp => ({
    request: request?.case === 'requestTxn' ? { case: 'requestTxn', value: alwaysWriting(request.value, depth + 1) } : request,
  }));
  if (depth === 0) ops.push({ request: { case: 'requestPut', value: pb.PutRequest.create({ key: utf8('!') }) } });
  return { compare, success: ops, failure: depth === 0 ? ops : [] };
}

function nested(depth: number): pb.TxnRequest {
  const request = { case: 'requestTxn', value: depth > 1 ? nested(depth - 1) : pb.TxnRequest.create() } as const;
  return pb.TxnRequest.create({ success: [{ request }] });
}

class Client {
  token: string | undefined;
  readonly #cluster: MixedCluster;
  readonly #random: Random;

  constructor(cluster: MixedCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /** Makes a call that must succeed. */
  call<Request, Response>(method: Method<Request, Response, 'unary'>, fields: Partial<Request> = {}, member = 'large'): Promise<Response> {
    return this.#cluster.call(member, method, method.request.create(fields), this.token);
  }

  async sendExtremes(method: Unary): Promise<void> {
    for (const { label, request, byteLength } of extremeRequests(method, this.#random)) {
      const isTxn = method === pb.KV.methods.txn;
      const member = isTxn || byteLength > SMALL_REQUEST_BYTES ? 'large' : pick(this.#random, this.#cluster.names);
      await this.send(label, member, method, await this.#effective(method, request));
      // An active alarm would make the store reject the requests that follow.
      if (method === pb.Maintenance.methods.alarm) await this.#disarm();
      // So would a low limit. The quotas stay, so that those requests are accounted for.
      if (method === quotapb.Quotas.methods.setQuota) await this.#liftLimits();
    }
  }

  /** Sends a request that may be rejected, but must get a response in time and must not stop a member. */
  async send(label: string, member: string, method: Unary, request: unknown): Promise<void> {
    const timeoutMs = WAITS.test(method.path) ? 500 : MANY_OPERATIONS.test(label) ? 55_000 : 5000;
    const options = { timeoutMs, metadata: this.token === undefined ? {} : { token: this.token } };
    try {
      await this.#cluster.waitFor(this.#cluster.channel(member).unary(method, request, options));
    } catch (error) {
      const failures = WAITS.test(method.path) ? ['unavailable', 'internal'] : ['unavailable', 'internal', 'deadline-exceeded'];
      if (!(error instanceof GrpcError) || failures.includes(error.code)) throw new Error(`${label}, sent to ${member}`, { cause: error });
    }
  }

  /** Under a NOSPACE alarm, a touch is a command of its own. */
  async touchWithoutSpace(): Promise<void> {
    await this.call(pb.Maintenance.methods.alarm, { action: pb.AlarmAction.ACTIVATE, alarm: pb.AlarmType.NOSPACE, memberID: 1n });
    for (const key of [...EXISTING.keys, 'k'.repeat((1 << 20) - 64)]) {
      const changes = [keyspb.KeyChange.create({ kind: keyspb.KeyChangeKind.TOUCH, key: utf8(key), ttlMs: 2 ** 40 })];
      await this.send('a touch without space', 'large', keyspb.Keys.methods.write as Unary, { txn: undefined, changes });
    }
    await this.#disarm();
  }

  async renew(): Promise<void> {
    const method = pb.Lease.methods.leaseKeepAlive;
    const stream = this.#cluster.channel('small').stream(method, { metadata: this.token === undefined ? {} : { token: this.token } });
    const requests = [...extremeRequests(method, this.#random)];
    for (const { request } of requests) stream.send(request);
    stream.finish();
    const countResponses = async (): Promise<number> => {
      const responses = [];
      for await (const response of stream.responses) responses.push(response);
      return responses.length;
    };
    assert.equal(await this.#cluster.waitFor(countResponses()), requests.length);
  }

  async logIn(): Promise<void> {
    this.token = undefined;
    this.token = (await this.call(pb.Auth.methods.authenticate, { name: 'root', password: 'secret' })).token;
  }

  /** All replicated state of one member. The hash covers keys, history, users and roles. */
  async stateOf(member: string): Promise<unknown> {
    const { members } = await this.call(pb.Cluster.methods.memberList, { linearizable: true }, member);
    const { hash, header } = await this.call(pb.Maintenance.methods.hash, {}, member);
    const { leases } = await this.call(pb.Lease.methods.leaseLeases, {}, member);
    const { alarms } = await this.call(pb.Maintenance.methods.alarm, {}, member);
    const { quotas, rateLimits } = await this.call(quotapb.Quotas.methods.listQuotas, { withUserUsage: false }, member);
    return { members, hash, revision: header?.revision, leases, alarms, quotas, rateLimits };
  }

  /** Adjusts a request whose default values would keep it out of the log. */
  async #effective(method: Unary, request: unknown): Promise<unknown> {
    if (method === pb.KV.methods.txn) return alwaysWriting(request as pb.TxnRequest);
    if (method !== pb.Cluster.methods.memberUpdate && method !== pb.Cluster.methods.memberRemove) return request;
    const { members } = await this.call(pb.Cluster.methods.memberList, { linearizable: true });
    const change = request as pb.MemberRemoveRequest;
    return change.id === 0n ? { ...change, id: members.find(({ isLearner }) => isLearner)?.id ?? 0n } : change;
  }

  async #liftLimits(): Promise<void> {
    const { listQuotas, setQuota } = quotapb.Quotas.methods;
    for (const { prefix, maxBytes, maxKeys } of (await this.call(listQuotas)).quotas)
      if (maxBytes + maxKeys > 0) await this.call(setQuota, { prefix });
  }

  async #disarm(): Promise<void> {
    const { alarms } = await this.call(pb.Maintenance.methods.alarm);
    for (const alarm of alarms) await this.call(pb.Maintenance.methods.alarm, { ...alarm, action: pb.AlarmAction.DEACTIVATE });
  }
}

/** Collects the kinds of the commands that members apply. */
function recordKinds(t: TestContext): ReadonlySet<string> {
  const kinds = new Set<string>();
  const record = (command: Command): void => {
    kinds.add(command.kind);
    if (command.kind === 'guarded') record(command.request);
  };
  // Not `t.mock`, which would keep every argument.
  const applyLogged = Reflect.get(Store.prototype, 'applyLogged');
  Store.prototype.applyLogged = function (slice, known, isAwaited) {
    record(decodeCommand(slice.data, slice.start, slice.end));
    // Otherwise it takes megabytes of sessions until closing one needs a command.
    if (!this.sessions.isCrowded) Object.defineProperty(this.sessions, 'isCrowded', { value: true });
    return applyLogged.call(this, slice, known, isAwaited);
  };
  t.after(() => (Store.prototype.applyLogged = applyLogged));
  return kinds;
}

async function prepare(client: Client): Promise<void> {
  const { name, keys, lease } = EXISTING;
  const auth = pb.Auth.methods;
  await client.call(pb.Lease.methods.leaseGrant, { id: lease, ttl: 1_000_000 });
  for (const key of keys) await client.call(pb.KV.methods.put, { key: utf8(key), lease });
  await client.call(keyspb.Keys.methods.write, { changes: [keyspb.KeyChange.create({ key: utf8('expiring'), ttlMs: 1 })] });
  await client.call(auth.roleAdd, { name });
  for (const user of [name, 'root']) await client.call(auth.userAdd, { name: user, password: 'secret' });
  await client.call(auth.userGrantRole, { user: 'root', role: 'root' });
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
  test(`extreme values in every field stop no member, and leave equal replicas after a restart (seed ${seed})`, async (t) => {
    const kinds = recordKinds(t);
    const random = seededRandom(seed);
    const cluster = await MixedCluster.start(seed, SETTINGS);
    await cluster.moveLeaderTo(pick(random, cluster.names));
    const client = new Client(cluster, random);
    await prepare(client);
    await client.touchWithoutSpace();
    // This request has no field that could be extreme.
    await client.call(keyspb.Keys.methods.closeSession, await client.call(keyspb.Keys.methods.openSession));
    // With limits, a rate limit is a command of its own. An extreme value in one field leaves the rate invalid.
    const largest = Number.MAX_SAFE_INTEGER;
    const limits = { maxLeases: largest, maxLeaseTtl: largest, maxWatches: largest, maxWriteRate: largest };
    await client.call(quotapb.Quotas.methods.setRateLimit, { user: EXISTING.name, requestsPerSecond: largest, limits });

    const methods = services
      .flatMap((service) => Object.values(service.methods))
      .filter((method): method is Unary => method.kind === 'unary' && !READS.test(method.path))
      .map((method) => ({ method, order: phaseOf(method) + random.float() }))
      .sort((a, b) => a.order - b.order);
    // From this method on, authentication is enabled and commands carry their principal.
    const authFrom = random.below(methods.length);
    for (const [i, { method }] of methods.entries()) {
      if (i === authFrom) await client.call(pb.Auth.methods.authEnable);
      if (i >= authFrom) await client.logIn();
      await client.sendExtremes(method);
      if (method === pb.Lease.methods.leaseGrant) await client.renew();
    }
    // The deepest nesting that decodes.
    await client.call(pb.KV.methods.txn, alwaysWriting(nested(49)));

    // The short leases, those of locks included, expire before the replicas are compared.
    await cluster.advance(65_000);
    await client.logIn();
    const expected = await client.stateOf('large');
    await cluster.restartAfterPowerLoss();
    await client.logIn();
    for (const member of cluster.names) assert.deepEqual(await client.stateOf(member), expected, `the replica of ${member}`);
    await cluster.stop();
    // Clients cannot influence these commands.
    assert.deepEqual(
      [...kinds, 'timeline', 'separate-values', 'skip-revisions', 'require-peer-secret', 'guard-indexes'].sort(),
      ['guarded', ...Object.keys(commands)].sort(),
      'a kind of command was never applied: extend this test',
    );
  });
}
