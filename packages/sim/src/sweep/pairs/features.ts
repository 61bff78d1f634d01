// The features that every call meets in the sweep of pairs, each with what must still hold after the call.
//
// No feature is meant to change what a call does. A quota is far from its limit, and a key with a TTL has expired before
// the call, so the call must do what it does without that key.
import { EMPTY, fromUtf8, utf8 } from '@distrokv/base';
import { type IndexedSpace, KvError, type Store, bytes, indexed, text } from '@distrokv/kv';
import { etcdserverpb as pb } from '@distrokv/proto';
import { range } from '../../random-choice.ts';
import { Violation } from '../../violation.ts';
import type { Machine } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import { addBackup, restoredCopy } from '../failures.ts';
import { APP } from '../row.ts';
import type { Site } from '../site.ts';

export const FEATURE_NAMES = ['authentication', 'a backup', 'an index', 'a quota', 'a key with a TTL', 'no quorum', 'a crash'] as const;
export type FeatureName = (typeof FEATURE_NAMES)[number];

/** What a feature works with. */
export interface Setting {
  readonly site: Site;
  readonly features: readonly FeatureName[];
  /** A store with root's permissions. */
  readonly admin: Store;
  /** The keys that the call names when it runs without any feature. */
  readonly namedKeys: readonly Uint8Array[];
  /** The keys that expire before the call. */
  readonly expiredKeys: Uint8Array[];
}

export interface Feature {
  /** Runs before the members start. */
  readonly configure?: (site: Site) => void;
  /** Runs before the call is prepared. */
  readonly setUp?: (setting: Setting) => Promise<unknown>;
  /** Runs after that, right before the call. The features take their turns in the order of `FEATURE_NAMES`. */
  readonly begin?: (setting: Setting) => Promise<unknown>;
  /** Runs on a healthy and idle cluster, after the call. */
  readonly check?: (setting: Setting) => Promise<void>;
}

const PEOPLE = 'people/';
/** A record that every cell has. It belongs to an indexed space if the cell has an index. */
export const RECORD: string = `${PEOPLE}ada`;
/** A key that every cell with a TTL has had. */
export const TOKEN = 'tokens/reset';
/** Every value that is deleted or expires before the call has this text, which no compression shortens. */
export const ERASED = 'q7Zx1vKe9Tb4';

const TTL_MS = 300;
/** Nothing runs for this long before the call. A key cannot be read more than a second after its TTL has ended. */
const GAP_MS = TTL_MS + 1200;
/** The survivor has noticed by then that it has no leader. */
const ELECTION_MS = 5000;
/** The number of log entries that a member has to apply again after a crash, besides those of the other features. */
const BACKLOG = 20;
/** How long the machine is busy after the crash. Reading one key can then take 50 ms, so a longer time would make calls time out. */
const BUSY_MS = 2000;
/** This lets a request arrive while the member is still stalled. */
const DELIVERY_MS = 5;

const INDEXES = { email: { key: (value: string): string => value, unique: true } } as const;

function indexedPeople(admin: Store): IndexedSpace<string, string, typeof INDEXES> {
  return indexed(admin.space(PEOPLE, text), { version: 1, indexes: INDEXES });
}

function peopleOf({ admin, features }: Setting): Pick<Store, 'set' | 'delete'> {
  return features.includes('an index') ? indexedPeople(admin) : admin.space(PEOPLE, text);
}

/** Writes the records that every cell has, whatever its features. */
export async function addRecords(setting: Setting): Promise<void> {
  const people = peopleOf(setting);
  await people.set(RECORD.slice(PEOPLE.length), 'ada@example.com');
  await people.set('deleted', `${ERASED}@deleted`);
  await people.delete('deleted');
}

/** Puts a key that soon expires wherever the call would otherwise find none. */
async function addExpiringKeys(setting: Setting): Promise<void> {
  const { admin, expiredKeys, features, namedKeys, site } = setting;
  const all = admin.space(EMPTY, bytes, bytes);
  const add = async (key: Uint8Array): Promise<void> => {
    try {
      await all.set(key, utf8(ERASED), { ttl: `${TTL_MS}ms`, ifAbsent: true });
      expiredKeys.push(key);
    } catch (error) {
      if (!(error instanceof KvError && (error.code === 'conflict' || error.reason === 'indexed'))) throw error;
    }
  };
  // The keys of a queue are its own, and no job has a TTL.
  await Promise.all([utf8(TOKEN), ...namedKeys.filter((key) => !fromUtf8(key).startsWith(`${APP}queue/`))].map(add));
  // This record expires just before the call.
  await peopleOf(setting).set('guest', `${ERASED}@expired`, { ttl: `${GAP_MS - 100}ms` });
  if (features.includes('a crash') || features.includes('no quorum')) return;
  // A running member would delete the expired keys before the call could meet them. So it is paused until the call has arrived.
  site.world.spawn(() => site.leader.pause(GAP_MS));
  await site.world.sleep(GAP_MS - DELIVERY_MS);
}

/** The member to which the call goes, and which survives the loss of the quorum. */
export const survivorOf = ({ world }: Site): Machine => world.machines[0] as Machine;

async function crashAndStart({ site, features }: Setting): Promise<void> {
  const { world, link } = site;
  const machine = survivorOf(site);
  machine.crash('killed');
  await world.sleep(GAP_MS);
  // On a busy machine, timers and requests get their turns while the log is applied again.
  world.yields.start();
  world.spawn(() => world.sleep(BUSY_MS).then(() => world.yields.stop()));
  machine.start();
  const server = await machine.process?.started;
  // A client can connect as soon as the port is open, whereas `open` waits for the member.
  if (link.embeddedIn !== undefined && !features.includes('no quorum')) await server?.ready;
}

async function keysOf(world: World): Promise<string[]> {
  const everything = pb.RangeRequest.create({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });
  const { kvs } = await world.operator.unary(world.leader as Machine, pb.KV.methods.range, everything);
  return kvs.map(({ key, value, lease, version }) => `${fromUtf8(key)}=${fromUtf8(value)} (version ${version}, lease ${lease})`);
}

export const FEATURES: Readonly<Record<FeatureName, Feature>> = {
  // The site enables it when it starts.
  authentication: {},
  'a backup': {
    configure: addBackup,
    async check({ site }) {
      // A backup does not follow the ticks of an idle cluster.
      await site.root.put('last', '');
      const before = await keysOf(site.world);
      const restored = await keysOf(await restoredCopy(site));
      const after = await keysOf(site.world);
      // A key may expire meanwhile.
      const lost = after.find((key) => before.includes(key) && !restored.includes(key));
      const added = restored.find((key) => !before.includes(key) && !after.includes(key));
      if (lost !== undefined) throw new Violation('sweep', `the backup lacks ${lost}`);
      if (added !== undefined) throw new Violation('sweep', `only the backup has ${added}`);
    },
  },
  'an index': {
    setUp: ({ admin }) => indexedPeople(admin).migrate(),
    async check({ admin }) {
      const { missing, stale } = await indexedPeople(admin).verify();
      if (missing + stale > 0) throw new Violation('sweep', `the index has ${missing} missing and ${stale} stale entries`);
    },
  },
  // Every cell compares the usage of quotas with the keys.
  'a quota': {
    setUp: ({ site }) => Promise.all([APP, PEOPLE].map((prefix) => site.root.setQuota(prefix, { maxKeys: 1e6, maxBytes: 1e9 }))),
  },
  'a key with a TTL': { setUp: ({ admin }) => admin.set('tokens/session', '', { ttl: '1d' }), begin: addExpiringKeys },
  'no quorum': {
    async begin({ site }) {
      for (const machine of site.world.machines) if (machine !== survivorOf(site)) machine.crash('killed');
      await site.world.sleep(ELECTION_MS);
    },
  },
  'a crash': {
    async setUp({ site }) {
      for (const i of range(BACKLOG)) await site.root.put(`backlog/${i}`, '');
    },
    begin: crashAndStart,
  },
};
