// The sweep of two releases of an application. It crosses each way in which they differ with each way in which they are deployed.
// Every process that has started then makes every call of record-calls.ts, and reads in every way.
//
// No field may be lost, no lookup or count may be wrong, and no duplicate may get in, unless a call has rejected. In the
// deployments that the guide advises, no call may reject either. index-interruptions.test.ts stops migrations halfway.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { utf8 } from '@distrokv/base';
import {
  type Index,
  type IndexDefinition,
  type IndexSums,
  type IndexedOptions,
  KvError,
  type Live,
  indexed,
  json,
  rollBack,
  strict,
} from '@distrokv/kv';
import { z } from 'zod';
import { type Account, type Accounts, RECORD_CALLS, emailOf, loggedIn } from '../test-support/record-calls.ts';
import { type Fixture, setUp } from '../test-support/store-fixture.ts';
import type { EachMethod } from '../test-support/value-calls.ts';

const Address = z.object({ city: z.string() });
const Item = z.object({ sku: z.string() });
const Schema = z.object({
  email: z.string(),
  logins: z.int(),
  login: z.string(),
  phone: z.string(),
  role: z.enum(['admin', 'member']),
  address: Address,
  items: z.array(Item),
});
type Person = z.infer<typeof Schema> & { readonly cents?: number | undefined };
type Definition = IndexedOptions<Person, Readonly<Record<string, IndexDefinition<Person>>>>;

interface Release extends Definition {
  readonly schema: z.ZodType;
  /** What its new records have, beyond those of the first release. */
  readonly fields?: object;
}

interface Difference extends Partial<Release> {
  /** Whether the first release must reject some calls: after the second has migrated, or in any case. */
  readonly stopsFirst?: 'after-migration' | 'always';
}

const email = { key: (person: Person) => person.email, unique: true };
const login = { key: (person: Person) => person.login, unique: true };
const role = { key: (person: Person) => person.role };
const sku = { keys: (person: Person) => person.items.map((item) => item.sku) };
const INDEXES = { email, login, role, sku };
const FIRST: Release = { version: 1, schema: Schema, indexes: INDEXES };

const adding = (added: IndexDefinition<Person>): Difference => ({
  version: 2,
  indexes: { ...INDEXES, added },
  stopsFirst: 'after-migration',
});
const editing = (edited: Definition['indexes']): Difference => ({ indexes: { ...INDEXES, ...edited }, stopsFirst: 'always' });

/** Each option of a definition and of an index needs a row. */
const DIFFERENCES: Record<Exclude<keyof Definition, 'indexes'> | keyof IndexDefinition<Person> | 'schema', Record<string, Difference>> = {
  schema: {
    'a field': { schema: Schema.extend({ plan: z.enum(['free', 'pro']).default('free') }), fields: { plan: 'pro' } },
    'nested fields': {
      schema: Schema.extend({
        address: Address.extend({ zip: z.string().optional() }),
        items: z.array(Item.extend({ gift: z.boolean().optional() })),
      }),
      fields: { address: { city: 'London', zip: 'N1' }, items: [{ sku: 'Tea' }, { sku: 'Cup', gift: true }] },
    },
    "an enum's value": {
      schema: Schema.extend({ role: z.enum(['admin', 'member', 'suspended']) }),
      fields: { role: 'suspended' },
      stopsFirst: 'always',
    },
  },
  version: { 'only the version': { version: 2 } },
  upgradesFrom: { 'several versions': { version: 5, upgradesFrom: 1 } },
  key: {
    'an added index': adding({ key: (person) => person.address.city }),
    'a dropped index': { version: 2, indexes: { email, login, sku } },
    'an edited function': editing({ login: { key: (person) => person.login.toLowerCase(), unique: true } }),
    'a minified function': { indexes: { ...INDEXES, login: { key: (a) => a.login, unique: true } } },
  },
  keys: {
    'an added index of several keys': adding({ keys: (person) => [person.role, person.address.city] }),
    'an edited function of several keys': editing({ sku: { keys: (person) => person.items.map((item) => item.sku.toLowerCase()) } }),
  },
  unique: {
    'an added unique index': adding({ key: (person) => person.phone, unique: true }),
    'a dropped unique index': { version: 2, indexes: { email, role, sku } },
  },
  sum: { 'an added index with amounts': adding({ key: (person) => [person.role, person.logins], sum: 'number' }) },
  rewrite: {
    'a rewrite': {
      version: 2,
      schema: Schema.extend({ cents: z.int().optional() }),
      fields: { cents: 0 },
      rewrite: (person) => ({ ...person, cents: person.cents ?? 100 }),
      stopsFirst: 'after-migration',
    },
  },
};

interface Deployment {
  /** Whether the guide advises it for such a difference, so that nothing may reject. */
  readonly isAdvised: (difference: Difference) => boolean;
  readonly run: (trial: Trial, second: Release) => Promise<unknown>;
}

const isCompatible = ({ stopsFirst }: Difference): boolean => stopsFirst !== 'always';
/** The release after the second has removed the rewrite, as the guide says. */
const third = (second: Release): Release => ({ ...second, version: second.version + 1, rewrite: undefined, upgradesFrom: undefined });

/** Each begins while the first release is running. */
const DEPLOYMENTS: Readonly<Record<string, Deployment>> = {
  'side by side': { isAdvised: ({ stopsFirst }) => stopsFirst === undefined, run: (trial, second) => trial.start(second, 'and write') },
  'in two steps': {
    isAdvised: isCompatible,
    async run(trial, second) {
      // A process that lacks a stored index cannot write, so the first step of a drop changes no definition.
      if (Object.keys(INDEXES).every((name) => name in second.indexes)) await trial.write(await trial.launch(second));
      await trial.use();
      trial.stopAll();
      await trial.start(second, 'and write');
    },
  },
  'with a restart of the first': {
    isAdvised: ({ stopsFirst, indexes = INDEXES }) => stopsFirst === undefined && 'login' in indexes,
    async run(trial, second) {
      await trial.start(second, 'and write');
      await trial.start(FIRST);
    },
  },
  'rolled back by the command, and deployed again': {
    isAdvised: (difference) => isCompatible(difference) && difference.rewrite === undefined,
    async run(trial, second) {
      await trial.start(second, 'and write');
      trial.stopAll();
      if (second.version > 1) await trial.rollBack();
      await trial.start(FIRST);
      await trial.use();
      trial.stopAll();
      await trial.start(second);
    },
  },
  'rolled back by a higher version, and deployed again with a higher one': {
    isAdvised: isCompatible,
    async run(trial, second) {
      await trial.start(second, 'and write');
      trial.stopAll();
      await trial.start({ ...FIRST, version: second.version + 1 });
      await trial.use();
      trial.stopAll();
      await trial.start({ ...second, version: second.version + 2 });
    },
  },
  'rolled back by a higher version, and deployed again unchanged': {
    isAdvised: () => false,
    async run(trial, second) {
      await trial.start(second, 'and write');
      await trial.start({ ...FIRST, version: second.version + 1 });
      trial.stopAll();
      await trial.start(second);
    },
  },
  skipped: {
    isAdvised: () => false,
    async run(trial, second) {
      trial.stopAll();
      await trial.start(third(second));
    },
  },
  'on an older snapshot': {
    isAdvised: () => false,
    async run(trial, second) {
      const restore = trial.saveSnapshot();
      await trial.start(second, 'and write');
      await restore();
      await trial.start(third(second));
    },
  },
  'as a script that does not migrate': { isAdvised: () => false, run: async (trial, second) => trial.write(await trial.launch(second)) },
  'beside a script without a definition': {
    isAdvised: () => false,
    async run(trial, second) {
      await trial.start(second, 'and write');
      await trial.launch({ ...FIRST, indexes: {} }, 'plain');
    },
  },
};

type AnyIndex = Index<Account, string, unknown>;
const idsOf = (pairs: readonly (readonly [string, unknown])[]): string[] => pairs.map(([id]) => id).sort();

/** Each returns what it has read for an index key, and what it should have, given the IDs of the records with that key. */
const LOOKUPS: EachMethod<AnyIndex, (index: AnyIndex, key: unknown, ids: readonly string[]) => Promise<readonly [unknown, unknown]>> = {
  find: async (index, key, ids) => [(await index.find(key))?.[0], ids[0]],
  async list(index, key, ids) {
    const rest = index.list({ key, where: (_, id) => id !== ids[0] });
    return [
      [idsOf(await index.list({ key }).toArray()), idsOf(await rest.toArray())],
      [ids, ids.slice(1)],
    ];
  },
  count: async (index, key, ids) => [await index.count({ key }), ids.length],
  clear: null,
};

type LiveRead = (map: ReadonlyMap<string, Account>, id: string) => unknown;
const LIVE_READS: EachMethod<Omit<Live<string, Account>, symbol>, LiveRead> = {
  get: (map, id) => map.get(id),
  has: (map, id) => map.has(id),
  size: (map) => map.size,
  keys: (map) => new Set(map.keys()),
  values: (map, id) => [...map.values()].find((account) => account.email === emailOf(id)),
  entries: (map) => new Map(map.entries()),
  forEach(map) {
    const copy = new Map<string, Account>();
    map.forEach((account, id) => copy.set(id, account));
    return copy;
  },
  ...{ stale: null, sync: null, changes: null, unreadable: null },
};

interface Process {
  readonly release: Release;
  readonly accounts: Accounts;
  readonly live: Live<string, Account>;
  hasMigrated?: true;
}

const REJECTED = Symbol('rejected');
/** How many processes can make their calls in a trial, each on records of its own. */
const TURNS = 3;
const keysOf = ({ key, keys }: IndexDefinition<Person>, person: Person): unknown[] => [...(keys?.(person) ?? [key?.(person)])];

/** One space, and the processes that share it. */
class Trial {
  readonly faults = new Set<string>();
  readonly rejections = new Set<string>();
  readonly #fixture: Fixture;
  readonly #prefix: `${string}/`;
  readonly #second: Release;
  readonly #launched: Process[] = [];
  #running: Process[] = [];
  #turn = 0;

  constructor(fixture: Fixture, prefix: `${string}/`, second: Release) {
    this.#fixture = fixture;
    this.#prefix = prefix;
    this.#second = second;
  }

  /** Begins a process that does not call `migrate`. */
  async launch(release: Release, how?: 'plain'): Promise<Process> {
    const { schema, fields: _, ...definition } = release;
    const space = this.#fixture.kv.space(this.#prefix, strict(schema as typeof Schema));
    const accounts = (how === 'plain' ? space : indexed(space, definition)) as unknown as Accounts;
    const process = { release, accounts, live: await accounts.live() };
    this.#launched.push(process);
    this.#running.push(process);
    return process;
  }

  /** Begins a process that exits if `migrate` rejects. */
  async start(release: Release, then?: 'and write'): Promise<void> {
    const process = await this.launch(release);
    if ((await this.#attempt('migrate', () => process.accounts.migrate())) === REJECTED) return void this.#running.pop();
    process.hasMigrated = true;
    const followsRewrite = this.#second.rewrite !== undefined && release.schema === this.#second.schema;
    if (followsRewrite && (await this.#stored()).get('untouched')?.cents === undefined) this.faults.add('a rewrite was skipped');
    if (then === 'and write') await this.write(process);
  }

  stopAll(): void {
    this.#running = [];
  }

  async rollBack(): Promise<void> {
    await this.#attempt('index rollback', () => rollBack(this.#fixture.kv, utf8(this.#prefix)));
  }

  /** Returns the function that restores it. The processes keep running. */
  saveSnapshot(): () => Promise<void> {
    const disk = this.#fixture.copyDisk();
    return () => this.#fixture.restart(disk);
  }

  /** Stores the records for the calls that are still to come, as the process's release creates them. */
  async write({ accounts, release }: Process): Promise<void> {
    for (let turn = this.#turn; turn < TURNS; turn++) {
      const pairs = RECORD_CALLS.map(({ name }) => `${turn}.${name}`).map((id) => [id, fresh(id, release)] as const);
      for (const some of [pairs.slice(0, 8), pairs.slice(8)]) await this.#attempt('setMany', () => accounts.setMany(some));
    }
    if (release === FIRST) await accounts.set('untouched', fresh('untouched', release));
  }

  /** Lets each running process write, and then read. */
  async use(): Promise<void> {
    for (const process of this.#running) await this.#makeCalls(process, this.#turn++);
    assert.ok(this.#turn <= TURNS, 'each process has its own records');
    const latest = this.#running.at(-1);
    if (latest !== undefined) await this.#writeDuplicates(latest);
    const stored = await this.#stored();
    for (const process of this.#running) {
      await this.#lookUp(process, stored, process === latest && process.hasMigrated === true);
      await this.#readLiveMap(process, stored);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { live } of this.#launched) await live[Symbol.asyncDispose]();
  }

  async #makeCalls({ accounts, release }: Process, turn: number): Promise<void> {
    const raw = this.#fixture.kv.space(this.#prefix, json<Account>());
    for (const { name, effect, needsIndex, run } of RECORD_CALLS) {
      if (needsIndex === true && !('email' in release.indexes)) continue;
      const id = `${turn}.${name}`;
      const [before, replacement] = [await raw.get(id), fresh(id, release)];
      const hasRejected = (await this.#attempt(name, () => run(accounts, id, replacement))) === REJECTED;
      const wanted = { none: before, login: loggedIn(before), replace: replacement, delete: undefined }[hasRejected ? 'none' : effect];
      if (!hasAllOf(await raw.get(id), wanted)) this.faults.add(`${name} has lost a field`);
    }
  }

  /** An index is in force once a migration has built it, and until a later process has dropped it. */
  async #writeDuplicates({ accounts, release, hasMigrated }: Process): Promise<void> {
    const untouched = fresh('untouched', FIRST);
    for (const [name, { unique }] of Object.entries(release.indexes)) {
      if (unique !== true || !(hasMigrated === true || name in INDEXES)) continue;
      const field = name === 'added' ? 'phone' : (name as 'email' | 'login');
      const twin = { ...fresh(`twin.${name}`, release), [field]: untouched[field] };
      const isAccepted = await accounts.set(`twin.${name}`, twin).then(Boolean, () => false);
      if (isAccepted) this.faults.add(`a duplicate has got into the index ${name}`);
    }
  }

  /** An application reads a new index only after its migration, and an old one only until it is dropped. */
  async #lookUp({ accounts, release }: Process, stored: ReadonlyMap<string, Person>, readsAll: boolean): Promise<void> {
    for (const [name, definition] of Object.entries(release.indexes)) {
      const index = (accounts.by as Record<string, unknown>)[name] as AnyIndex;
      const isInUse = name in INDEXES ? name in this.#second.indexes : readsAll;
      const ids = Map.groupBy(
        [...stored].flatMap(([id, person]) => keysOf(definition, person).map((key) => [id, JSON.stringify(key)] as const)),
        ([, key]) => key,
      );
      const groups = [...ids];
      if (definition.sum !== undefined) await this.#addUp(name, index as AnyIndex & IndexSums<unknown>, [...stored.values()], isInUse);
      for (const [key, pairs] of new Set([...groups.slice(0, 2), ...groups.slice(-2)]))
        for (const [method, lookUp] of Object.entries(LOOKUPS)) {
          const result =
            lookUp && (await this.#attempt(`by.${name}.${method}`, () => lookUp(index, JSON.parse(key), idsOf(pairs)), isInUse));
          if (result !== null && result !== REJECTED && !isDeepStrictEqual(...result)) this.faults.add(`by.${name}.${method} is wrong`);
        }
    }
  }

  /** The amounts are the logins. */
  async #addUp(name: string, index: IndexSums<unknown>, people: readonly Person[], isInUse: boolean): Promise<void> {
    const sum = people.reduce((all, { logins }) => all + logins, 0);
    const result = await this.#attempt(`by.${name}.sum`, () => Promise.all([index.sum(), index.totals({ groupBy: 0 })]), isInUse);
    if (result !== REJECTED && !isDeepStrictEqual(result, [sum, [{ key: [], count: people.length, sum }]]))
      this.faults.add(`by.${name}.sum is wrong`);
  }

  async #readLiveMap({ live, release }: Process, stored: ReadonlyMap<string, Person>): Promise<void> {
    let isSynced = false;
    const syncing = live.sync().finally(() => (isSynced = true));
    await this.#fixture.until(() => isSynced);
    await syncing;
    const wanted = new Map(Array.from(stored, ([id, person]) => [id, (release.schema.safeParse(person).data ?? person) as Account]));
    for (const [method, read] of Object.entries(LIVE_READS)) {
      const result = read && (await this.#attempt(`live.${method}`, async () => read(live, '0.space.touch')));
      if (read && result !== REJECTED && !isDeepStrictEqual(result, read(wanted, '0.space.touch')))
        this.faults.add(`live.${method} is wrong`);
    }
  }

  async #stored(): Promise<ReadonlyMap<string, Person>> {
    return new Map(await this.#fixture.kv.space(this.#prefix, json<Person>()).list().toArray());
  }

  async #attempt<A>(name: string, run: () => Promise<A>, counts = true): Promise<A | typeof REJECTED> {
    try {
      return await run();
    } catch (error) {
      // The function of a call fails on `undefined` if a lookup has not found its record.
      if (!(error instanceof KvError || (error instanceof TypeError && name === 'migrate'))) this.faults.add(`${name}: ${String(error)}`);
      else if (counts) this.rejections.add(`${name}: ${error.message}`);
      return REJECTED;
    }
  }
}

function fresh(id: string, { fields }: Release): Person {
  const common = { logins: 0, role: 'admin' as const, address: { city: 'London' }, items: [{ sku: 'Tea' }] };
  return { email: emailOf(id), login: `L${id}`, phone: `+${id}`, ...common, ...fields };
}

/** A write may add the defaults of its schema. */
const hasAllOf = (actual: object | undefined, wanted: object | undefined): boolean =>
  isDeepStrictEqual(actual, wanted && { ...actual, ...wanted });

const ALL_DIFFERENCES = Object.values(DIFFERENCES).flatMap((group) => Object.entries(group));
/** The default tier takes a few pairs, each with another difference and another deployment. */
const STRIDE = process.env['DISTROKV_TEST_TIER'] === 'default' ? 3 * ALL_DIFFERENCES.length + 2 : 1;

for (const [i, [how, deployment]] of Object.entries(DEPLOYMENTS).entries()) {
  for (const [j, [what, difference]] of ALL_DIFFERENCES.entries()) {
    if ((i * ALL_DIFFERENCES.length + j) % STRIDE !== 0) continue;
    test(`two releases that differ by ${what}: ${how}`, async (t) => {
      const { stopsFirst: _, ...changes } = difference;
      const second = { ...FIRST, ...changes };
      await using trial = new Trial(await setUp(t), 'accounts/', second);
      await trial.start(FIRST, 'and write');
      await deployment.run(trial, second);
      await trial.use();
      assert.deepEqual([...trial.faults], []);
      if (deployment.isAdvised(difference)) assert.deepEqual([...trial.rejections], []);
    });
  }
}
