// The records scenario. Applications of three versions write, expire and list the records of an indexed space, while others
// migrate it and are killed halfway, and members fail. A plain writer tries to get past the indexes meanwhile.
// Some seeds have only the etcd API. checkers/records.ts has the model.
import { fromUtf8 } from '@distrokv/base';
import { type Client, createClient, type mvccpb } from '@distrokv/client';
import { createMemoryEnv } from '@distrokv/env';
import { IndexError, type IndexedSpace, KvError, type Store, indexed, json, storeOn } from '@distrokv/kv';
import { INDEXES, type IndexName, type PageRead, type Person, RECORDS, RecordsModel } from '../checkers/records.ts';
import { pick, range } from '../random-choice.ts';
import { Link } from '../sweep/link.ts';
import { Violation } from '../violation.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';
import { injectFault } from './exactly-once.ts';

/** Version 2 adds two indexes. Version 3 drops one, and has a rewrite. */
const VERSIONS: readonly (readonly IndexName[])[] = [
  ['email', 'size'],
  ['email', 'size', 'tag', 'stamp'],
  ['email', 'tag', 'stamp'],
];
/** More than the first chunk of a backfill. Writers use every tenth ID. */
const INITIAL_RECORDS = 120;
const WRITERS = 4;
const LEAST_CALLS = 25;
const MAX_TTL_MS = 4000;
const MIGRATION_MS = 120_000;
/** Long enough for the writers of the previous version to undo a migration. */
const ABANDONED_MS = 7000;
const END_KEY = 'people~end';

type People = IndexedSpace<Person, string, typeof INDEXES>;

export async function recordsScenario(world: World): Promise<void> {
  await startCluster(world, 3, { memtableBytes: 256 << 10, segmentBytes: 64 << 10 });
  await world.sleep(2000); // The followers learn each other's feature level.
  const run = new Run(world);
  await run.fill();
  for (const version of [2, 3]) {
    const leader = await untilLeader(world);
    let isOver = false;
    // Half of the writers still run the previous version. Two migrators compete, possibly after one that has given up.
    const writing = Promise.all(range(WRITERS).map((i) => run.work(version - (i % 2), () => isOver)));
    const migrating = run.abandon(version).then(() => Promise.all([run.migrate(version), run.migrate(version)]));
    const fault = world.sleep(400 * world.random.float()).then(() => injectFault(world, leader));
    await Promise.all([writing, run.intrude(() => isOver), fault, migrating.then(() => (isOver = true))]);
    await untilHealthy(world);
  }
  await world.sleep(3 * MAX_TTL_MS);
  await run.check();
}

/** The processes of the scenario, each of which is one method with its own connection, and what they have recorded for `check`. */
class Run {
  readonly #world: World;
  readonly #isEtcd: boolean;
  readonly #reads: PageRead[] = [];
  /** Each written record has a unique stamp. For each stamp, this lists how often its write may have been applied: 0, 1 or either. */
  readonly #outcomes = new Map<number, readonly number[]>();
  #stamps = 0;

  constructor(world: World) {
    this.#world = world;
    this.#isEtcd = world.random.chance(0.3);
  }

  async fill(): Promise<void> {
    await using kv = this.#connect().kv;
    const people = peopleOf(kv, 1);
    await people.migrate();
    for (let first = 0; first < INITIAL_RECORDS; first += 20) {
      const pairs = range(20).map((i) => [idOf(first + i), { ...this.#draw(1), email: `${first + i}@` }] as const);
      await people.setMany(pairs, first === 20 ? { ttl: `${MAX_TTL_MS}ms` } : {});
    }
  }

  /** In some seeds, a migrator is killed, and no other follows in time. */
  async abandon(version: number): Promise<void> {
    const { random } = this.#world;
    if (!random.chance(0.3)) return;
    await this.#migrateFor(version, 300 * random.float());
    await this.#world.sleep(ABANDONED_MS);
  }

  /** Each attempt is a process that is killed after a while, until one lives long enough. */
  async migrate(version: number): Promise<void> {
    const { time, random } = this.#world;
    const deadlineMs = time.monotonicMs() + MIGRATION_MS;
    for (let lifeMs = 20; ; lifeMs = Math.min(MIGRATION_MS, 1.5 * lifeMs)) {
      await this.#world.sleep(300 * random.float());
      const error = await this.#migrateFor(version, lifeMs);
      if (error === undefined) return;
      if (error instanceof IndexError || time.monotonicMs() > deadlineMs)
        throw new Violation('liveness', `the migration to version ${version} does not end: ${error.message}`);
    }
  }

  /** Runs a migration in a process that is cut off after `lifeMs`. Resolves to its error, or to undefined if it has finished. */
  async #migrateFor(version: number, lifeMs: number): Promise<KvError | undefined> {
    const { kv, client } = this.#connect();
    const migrating = peopleOf(kv, version)
      .migrate()
      .then(() => undefined, expectKvError);
    await Promise.race([migrating, this.#world.sleep(lifeMs)]);
    await client.close();
    await kv.close();
    return migrating;
  }

  /** Makes calls under one version, which may be outdated or have to wait for the migration. */
  async work(version: number, isOver: () => boolean): Promise<void> {
    const { random } = this.#world;
    await using kv = this.#connect().kv;
    const people = peopleOf(kv, version);
    for (let calls = 0; calls < LEAST_CALLS || !isOver(); calls++) {
      await (random.chance(0.25) ? this.#read(people, version) : this.#write(people, version));
      await this.#world.sleep(calls * random.float());
    }
  }

  /** Whatever its outcome is to the caller, a plain write must never be applied. */
  async intrude(isOver: () => boolean): Promise<void> {
    const { random } = this.#world;
    await using kv = this.#connect().kv;
    const plain = kv.space(RECORDS, json<Person>());
    do {
      const [id, person] = [idOf(random.below(INITIAL_RECORDS)), this.#draw(1)];
      this.#outcomes.set(person.stamp, [0]);
      const write = pick<() => Promise<unknown>>(random, [
        () => plain.set(id, person),
        () => plain.setMany([[id, person]]),
        () => plain.transaction(async (tx) => tx.set(id, person)),
        () => plain.delete(id),
      ]);
      if ((await write().then(() => undefined, expectKvError)) === undefined)
        throw new Violation('records', `a plain write of ${id} has succeeded`);
      await this.#world.sleep(500 * random.float());
    } while (!isOver());
  }

  async check(): Promise<void> {
    const { kv, client } = this.#connect();
    const { missing, stale, errors } = await peopleOf(kv, VERSIONS.length).verify();
    await client.put(END_KEY, '');
    const events: mvccpb.Event[] = [];
    for await (const response of client.watch('people', { prefix: true, afterRevision: 0 })) {
      events.push(...response.events);
      if (response.events.some((event) => event.kv !== undefined && fromUtf8(event.kv.key) === END_KEY)) break;
    }
    await kv.close();
    const model = new RecordsModel();
    model.replay(events, this.#reads);
    model.checkNothingLeft();
    for (const [stamp, allowed] of this.#outcomes) {
      const times = model.applied.get(stamp) ?? 0;
      if (!allowed.includes(times))
        throw new Violation('exactly-once', `the write ${stamp} was applied ${times} times instead of ${allowed.join(' or ')}`);
    }
    if (missing + stale + errors.length > 0)
      throw new Violation('records', `verify reports ${missing} missing and ${stale} stale entries, and ${errors.length} errors`);
    const written = [...this.#outcomes.values()].filter((allowed) => !allowed.includes(0)).length;
    this.#world.trace.note('check', `${written} of ${this.#outcomes.size} writes succeeded, and ${this.#reads.length} pages were read`);
    if (written === 0 || this.#reads.length === 0) throw new Violation('liveness', 'no write or no read of a record has succeeded');
  }

  async #read(people: People, version: number): Promise<void> {
    const { random } = this.#world;
    const index = pick(random, VERSIONS[version - 1] ?? []);
    const options = { gte: pick(random, ['', '2', 'b']), limit: 1 + random.below(12), reverse: random.chance(0.5) };
    await people.by[index]
      .list(options)
      .page()
      .then(({ items, revision }) => this.#reads.push({ index, options, revision, items }), expectKvError);
  }

  async #write(people: People, version: number): Promise<void> {
    const { random } = this.#world;
    const at = random.below(INITIAL_RECORDS / 10);
    const [id, other] = [idOf(10 * at), idOf((10 * at + 10) % INITIAL_RECORDS)];
    const [person, second] = [this.#draw(version), this.#draw(version)];
    const ttl = `${1 + random.below(MAX_TTL_MS)}ms` as const;
    const exchangeEmails = (): Promise<void> =>
      people.transaction(async (tx) => {
        const [a, b] = [await tx.get(id), await tx.get(other)];
        tx.set(id, { ...person, email: b?.email ?? person.email }, { ttl: 'keep' });
        tx.set(other, { ...second, email: a?.email ?? second.email });
      });
    // Each choice is a call, and the records that it writes if it is applied.
    const [write, written] = pick<readonly [() => Promise<unknown>, readonly Person[]]>(random, [
      [() => people.set(id, person), [person]],
      [() => people.set(id, person, { ttl }), [person]],
      [() => people.set(id, person, { ttl: 'keep' }), [person]],
      [() => people.update(id, (old) => ({ ...person, email: old?.email ?? person.email })), [person]],
      [() => people.setMany([[id, person, { ttl }], [other, second]]), [person, second]], // prettier-ignore
      [exchangeEmails, [person, second]],
      [() => people.touch(id, ttl), []],
      [() => (random.chance(0.7) ? people.delete(id) : people.clear({ gte: id, lte: idOf(10 * at + 1) })), []],
    ]);
    const allowed = await write().then(
      () => [1],
      (error: unknown) => (expectKvError(error).maybeApplied ? [0, 1] : [0]),
    );
    for (const { stamp } of written) this.#outcomes.set(stamp, allowed);
  }

  #draw(version: number): Person {
    const { random } = this.#world;
    const tags = ['a', 'b', 'c'].filter(() => random.chance(0.4));
    return { email: `shared${random.below(12)}@`, tags, stamp: ++this.#stamps, shape: version === VERSIONS.length ? 2 : 1 };
  }

  #connect(): { readonly kv: Store; readonly client: Client } {
    const { machines, random, time } = this.#world;
    const link = Object.assign(new Link(this.#world), { isEtcd: this.#isEtcd });
    const env = createMemoryEnv({ seed: random.uint32(), time });
    const endpoints = machines.map(({ name }) => `${name}:2379`);
    const client = createClient({ endpoints, channelTo: (target) => link.channelTo(target), waitsOutOutages: true, env });
    return { kv: storeOn(client, { env, close: () => client.close() }), client };
  }
}

const idOf = (i: number): string => String(i).padStart(3, '0');

function peopleOf(kv: Store, version: number): People {
  const indexes = Object.fromEntries((VERSIONS[version - 1] ?? []).map((name) => [name, INDEXES[name]])) as typeof INDEXES;
  const rewrite = version === VERSIONS.length ? (person: Person) => ({ ...person, shape: 2 }) : undefined;
  return indexed(kv.space(RECORDS, json<Person>()), { version, indexes, rewrite });
}

function expectKvError(error: unknown): KvError {
  if (error instanceof KvError) return error;
  throw error as Error;
}
