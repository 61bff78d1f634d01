// The failures of the sweep, each with the errors that it may cause. `UPDATE_DOCS=1 npm test -- --quick sweep/sweep`
// writes the table in docs/guides/typescript.md from them.
import { GrpcError } from '@distrokv/grpc';
import type { KvErrorCode, KvErrorReason } from '@distrokv/kv';
import { etcdserverpb as pb, type quotapb } from '@distrokv/proto';
import { Archive, ServerError, listTimelines } from '@distrokv/server';
import { restore } from '../checkers/restore.ts';
import { USER } from '../features/auth.ts';
import { EventGate } from '../world/event-gate.ts';
import { untilHealthy } from '../world/health.ts';
import { BACKUP_RECOVERY_MS, ObjectStore } from '../world/object-store.ts';
import type { World } from '../world/world.ts';
import type { Strike } from './link.ts';
import { APP } from './row.ts';
import type { Site } from './site.ts';

/** An error's `reason`, or its `code` if it has none. */
export type ErrorName = KvErrorCode | KvErrorReason;

export interface Failure {
  /** The row of the guide's table that covers it. */
  readonly topic: Topic;
  /** The default is 1. */
  readonly members?: number;
  /** Runs before the members start. */
  readonly configure?: (site: Site) => void;
  /** Runs before the calls, and returns what happens at the chosen request. */
  readonly arrange: (site: Site) => Strike | Promise<Strike>;
  /** Ends the failure, after it has outlasted two timeouts. */
  readonly heal?: (site: Site) => unknown;
}

export interface Topic {
  readonly title: string;
  /** What a call may reject with. With none, it must succeed. */
  readonly errors: readonly ErrorName[];
  /** Whether it may end workers and the waits for jobs. */
  readonly isFinal?: true;
  /** Whether a write may have an unknown outcome without write sessions, and those behind it time out. */
  readonly losesResponses?: true;
}

const OUTAGE: readonly ErrorName[] = ['unreachable', 'no-answer', 'unknown-outcome'];

type TopicName =
  | 'hidden'
  | 'outage'
  | 'throttled'
  | 'quota'
  | 'full'
  | 'fenced'
  | 'size'
  | 'denied'
  | 'restored'
  | 'proxy'
  | 'stopped'
  | 'closed'
  | 'cancelled';

export const TOPICS: Readonly<Record<TopicName, Topic>> = {
  hidden: { title: 'A connection is lost, or one member of three fails', errors: [], losesResponses: true },
  outage: { title: 'No member responds, or there is no quorum', errors: [...OUTAGE, 'no-leader', 'unavailable'] },
  throttled: { title: 'The user is over its rate of requests or of writes', errors: ['overloaded', ...OUTAGE] },
  quota: { title: 'A prefix is at its quota, or the user at its limit of leases or watches', errors: ['quota-exceeded'] },
  full: { title: 'The store is full', errors: ['no-space'] },
  fenced: { title: 'A migration has blocked writes to etcd', errors: ['corrupt'] },
  size: { title: 'A request is too large', errors: ['request-size'], isFinal: true },
  denied: { title: 'The user has lost its permission', errors: ['permission-denied'], isFinal: true },
  restored: { title: 'The cluster is restored from a backup', errors: ['unknown-outcome', 'compacted', 'lost'], isFinal: true },
  proxy: { title: 'A response is lost behind a proxy that drops unknown fields', errors: ['unknown-outcome'] },
  stopped: { title: 'An embedded store has stopped', errors: ['stopped', 'unknown-outcome'], isFinal: true },
  closed: { title: 'The store is closed', errors: ['closed'], isFinal: true },
  cancelled: { title: "The call's signal aborts", errors: ['cancelled'], isFinal: true },
};

const reset = (): GrpcError => new GrpcError('unavailable', 'connection reset');
/** Lets the member get a request that has been sent. */
const DELIVERY_MS = 3;
/** It covers a key that fills the quota, and that the rows do not see. */
const QUOTA_PREFIX = APP.slice(0, -1);
const NO_RATE_LIMIT = 1_000_000;

/** The member applies the request, and the connection is reset with the responses that it carries. */
function loseResponse({ link }: Site, before: () => unknown = () => undefined): Strike {
  return async ({ send }) => {
    await send();
    await before();
    link.resetConnections();
    return reset();
  };
}

/** A failure that is in place before the request is sent. */
function condition(topic: Topic, begin: (site: Site) => unknown, heal?: Failure['heal'], members = 1): Failure {
  return { topic, members, arrange: (site) => async () => void (await begin(site)), ...(heal && { heal }) };
}

/** A failure that comes while the request is on its way, or being applied. */
function inFlight(topic: Topic, begin: (site: Site, target: string) => unknown, heal?: Failure['heal'], members = 1): Failure {
  const arrange =
    (site: Site): Strike =>
    async ({ send, target }) => {
      void send();
      await site.world.sleep(DELIVERY_MS * site.world.random.float());
      await begin(site, target);
    };
  return { topic, members, arrange, ...(heal && { heal }) };
}

/** A limit of the user. `useUp` runs as that user, in another process. */
function userLimit(
  topic: Topic,
  limits: Partial<quotapb.UserLimits>,
  useUp: (client: Site['root']) => Promise<unknown>,
  requestsPerSecond = NO_RATE_LIMIT,
): Failure {
  return {
    topic,
    async arrange(site) {
      const client = site.client(site.bypass, USER);
      await client.get(APP);
      return async () => {
        await site.root.setRateLimit(USER, { requestsPerSecond, burst: requestsPerSecond === NO_RATE_LIMIT ? 0 : 1, limits });
        // A call under test may have used it up already.
        await useUp(client).catch(() => undefined);
      };
    },
    heal: ({ root }) => root.removeRateLimit(USER),
  };
}

function quota(limit: { readonly maxKeys: 1 } | { readonly maxBytes: 1 }): Failure {
  const arrange = async ({ root }: Site): Promise<Strike> => {
    await root.put(`${QUOTA_PREFIX}~filler`, 'x');
    return async () => void (await root.setQuota(QUOTA_PREFIX, limit));
  };
  return { topic: TOPICS.quota, arrange, heal: ({ root }) => root.removeQuota(QUOTA_PREFIX) };
}

function alarm(topic: Topic, type: pb.AlarmType): Failure {
  const set = (action: pb.AlarmAction) => (site: Site) => site.call(pb.Maintenance.methods.alarm, { action, memberID: 1n, alarm: type });
  return condition(topic, set(pb.AlarmAction.ACTIVATE), set(pb.AlarmAction.DEACTIVATE));
}

export function restart({ world }: Site): Promise<void> {
  for (const machine of world.machines) machine.start();
  return untilHealthy(world);
}

const backupTargets = new WeakMap<Site, ObjectStore>();

/** Gives the members a continuous backup. They must not have started yet. */
export function addBackup(site: Site): void {
  const store = new ObjectStore(site.world.time.timers, site.world.random);
  backupTargets.set(site, store);
  for (const machine of site.world.machines) machine.backup = { store, keys: undefined, everyMs: 3_600_000, keepMs: 3_600_000 };
}

/** Returns a running cluster with the state that the site has now. */
export async function restoredCopy(site: Site): Promise<World> {
  const { world, leader } = site;
  const place = (backupTargets.get(site) as ObjectStore).client(new EventGate());
  const { appliedIndex } = leader.store.state;
  const isShipped = async (): Promise<boolean> =>
    (await listTimelines(new Archive(place, {}))).some(({ head }) => (head?.index ?? 0) >= appliedIndex);
  await world.until(BACKUP_RECOVERY_MS, isShipped, 'the backup did not catch up');
  const copy = await restore(world, { place, keys: undefined }, {});
  if (copy instanceof ServerError) throw copy;
  copy.machines[0]?.start();
  await untilHealthy(copy);
  return copy;
}

export const FAILURES: Readonly<Record<string, Failure>> = {
  'lost request': {
    topic: TOPICS.hidden,
    arrange: (site) => async () => {
      site.link.resetConnections();
      return reset();
    },
  },
  'lost response': { topic: TOPICS.hidden, arrange: (site) => loseResponse(site) },
  'dead connection to one of three members': inFlight(TOPICS.hidden, ({ link }, target) => link.silence(target), undefined, 3),
  'crash of the leader': inFlight(TOPICS.hidden, ({ leader }) => leader.crash('killed'), undefined, 3),
  'dead connection to the only member': inFlight(TOPICS.outage, ({ link }, target) => link.silence(target)),
  'crash of the only member': inFlight(TOPICS.outage, ({ leader }) => leader.crash('killed'), restart),
  'no leader': inFlight(TOPICS.outage, ({ world }) => world.machines.slice(1).forEach((machine) => machine.crash('killed')), restart, 3),
  'rate limit': userLimit(TOPICS.throttled, {}, (client) => client.get(APP), 5),
  'limit on the write rate': userLimit(TOPICS.throttled, { maxWriteRate: 1024 }, (client) => client.put('filler', 'x'.repeat(2048))),
  'limit on leases': userLimit(TOPICS.quota, { maxLeases: 1 }, (client) => client.leaseGrant(3600)),
  'limit on the TTL of leases': userLimit(TOPICS.quota, { maxLeaseTtl: 5 }, async () => undefined),
  'limit on watches': userLimit(
    TOPICS.quota,
    { maxWatches: 1 },
    (client) => new Promise((onCreated, fail) => void client.watch('filler', { only: 'delete', onCreated }).next().catch(fail)),
  ),
  'quota of keys': quota({ maxKeys: 1 }),
  'quota of bytes': quota({ maxBytes: 1 }),
  'full store': alarm(TOPICS.full, pb.AlarmType.NOSPACE),
  fence: alarm(TOPICS.fenced, pb.AlarmType.CORRUPT),
  'size limit': { topic: TOPICS.size, arrange: () => async () => new GrpcError('invalid-argument', 'etcdserver: request is too large') },
  denial: condition(TOPICS.denied, (site) => site.call(pb.Auth.methods.userRevokeRole, { name: USER, role: USER })),
  restore: {
    topic: TOPICS.restored,
    configure: addBackup,
    async arrange(site) {
      const copy = await restoredCopy(site);
      // The calls begin at a revision that the copy has not reached.
      await site.root.put('after the backup', '');
      return loseResponse(site, () => {
        site.link.cluster = site.bypass.cluster = copy;
        site.bypass.resetConnections();
      });
    },
  },
  'proxy that drops unknown fields': {
    topic: TOPICS.proxy,
    arrange(site) {
      // The store has opened its session on the member itself.
      site.link.dropsNumbers = true;
      site.link.resetConnections();
      return loseResponse(site);
    },
  },
  'stopped store': condition(
    TOPICS.stopped,
    ({ link, leader }) => {
      link.stoppedBy = 'member stopped after a fatal error: the disk has failed';
      leader.crash('killed');
    },
    restart,
  ),
  close: inFlight(TOPICS.closed, ({ kv, world }) => world.spawn(() => kv.close())),
  'deadline of close': condition(TOPICS.closed, ({ kv, world, leader }) => {
    world.spawn(() => leader.pause(4000));
    world.spawn(() => kv.close({ timeout: '500ms' }));
  }),
  cancellation: condition(TOPICS.cancelled, ({ world, leader, cancellation }) => {
    world.spawn(() => leader.pause(4000));
    world.later(100, () => cancellation.abort());
  }),
};
