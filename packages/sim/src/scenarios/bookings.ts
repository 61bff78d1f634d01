// The bookings scenario. Applications book rooms in transactions that read an index, while members fail. They also delete and
// count through an index, page forward and back, and update one record in bursts. In some seeds, the server has only the etcd
// API.
//
// Each read is recorded with its revision. At the end, the store's history is replayed: no two bookings of a room may ever
// overlap, each read must agree with the bookings at its revision, and each update must have been applied once.
import { fromUtf8, utf8 } from '@distrokv/base';
import { type Client, createClient, mvccpb } from '@distrokv/client';
import { createMemoryEnv } from '@distrokv/env';
import { type IndexedSpace, KvError, type Store, indexed, json, storeOn } from '@distrokv/kv';
import { copyMark, definitionKeyOf, etcdserverpb as pb } from '@distrokv/proto';
import { pick, range } from '../random-choice.ts';
import { Link } from '../sweep/link.ts';
import { Violation } from '../violation.ts';
import { startCluster, untilHealthy, untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';
import { injectFault } from './exactly-once.ts';

interface Booking {
  readonly room: string;
  readonly guest: number;
  readonly start: number;
  readonly end: number;
}

const INDEXES = {
  slot: { key: ({ room, end }: Booking): [string, number] => [room, end] },
  guest: { key: ({ guest }: Booking): number => guest },
} as const;
const PREFIX = 'bookings/';
const ROOMS = ['a', 'b'];
const GUESTS = 3;
const HOURS = 24;
const APPLICATIONS = 4;
const LEAST_CALLS = 10;
const MAX_TTL_MS = 2000;
/** The ID, guest and room of the booking that each update makes longer. */
const GROWING = { id: 'growing', guest: GUESTS, room: 'own' } as const;
const END_KEY = `${PREFIX}~`;

type Bookings = IndexedSpace<Booking, string, typeof INDEXES>;
/** Checks the result of a call against the bookings at a revision. */
type Check = (bookings: ReadonlyMap<string, Booking>) => void;

export async function bookingsScenario(world: World): Promise<void> {
  await startCluster(world, 3, { memtableBytes: 256 << 10, segmentBytes: 64 << 10 });
  await world.sleep(2000); // The followers learn each other's feature level.
  const run = new Run(world);
  const { kv, client, bookings } = run.connect();
  await bookings.migrate();
  const leader = await untilLeader(world);
  let isOver = false;
  const fault = world.sleep(400 * world.random.float()).then(() => injectFault(world, leader));
  await Promise.all([...range(APPLICATIONS).map(() => run.work(() => isOver)), fault.then(() => (isOver = true))]);
  await untilHealthy(world);
  await world.sleep(5 * MAX_TTL_MS);
  const { missing, stale } = await bookings.verify();
  if (missing + stale > 0) fail(`verify reports ${missing} missing and ${stale} stale entries`);
  await run.replay(client);
  await kv.close();
}

/** The calls of all applications, and what they have recorded for `replay` to check. */
class Run {
  readonly #world: World;
  readonly #isEtcd: boolean;
  readonly #checks: { readonly revision: number; readonly check: Check }[] = [];
  /** The results of the updates that have succeeded, and the number of those that may have been applied. */
  readonly #lengths: number[] = [];
  #doubtful = 0;
  #ids = 0;

  constructor(world: World) {
    this.#world = world;
    this.#isEtcd = world.random.chance(0.3);
  }

  connect(): { readonly kv: Store; readonly client: Client; readonly bookings: Bookings } {
    const { machines, random, time } = this.#world;
    const link = Object.assign(new Link(this.#world), { isEtcd: this.#isEtcd });
    const env = createMemoryEnv({ seed: random.uint32(), time });
    const endpoints = machines.map(({ name }) => `${name}:2379`);
    const client = createClient({ endpoints, channelTo: (target) => link.channelTo(target), waitsOutOutages: true, env });
    const kv = storeOn(client, { env, close: () => client.close() });
    return { kv, client, bookings: indexed(kv.space(PREFIX, json<Booking>()), { version: 1, indexes: INDEXES }) };
  }

  async work(isOver: () => boolean): Promise<void> {
    const { kv, bookings } = this.connect();
    const book = (): Promise<unknown> => Promise.all(range(3).map(() => this.#book(bookings).catch(expectKvError)));
    const calls = [book, book, () => this.#cancel(bookings), () => this.#read(bookings), () => this.#grow(bookings)];
    for (let made = 0; made < LEAST_CALLS || !isOver(); made++) {
      await pick(this.#world.random, calls)().catch(expectKvError);
      await this.#world.sleep(5 * made * this.#world.random.float());
    }
    await kv.close();
  }

  /** Reads the history up to a marker key that it writes, and runs each recorded check when it reaches that check's revision. */
  async replay(client: Client): Promise<void> {
    // The server refuses a plain write to an indexed space, so the definition of the indexes is deleted before the marker is put.
    const name = utf8('bookings');
    const value = pb.DeleteRangeRequest.create({ key: definitionKeyOf(name) });
    await client.txn({ compare: [copyMark(name)], success: [{ request: { case: 'requestDeleteRange', value } }] });
    await client.put(END_KEY, '');
    const bookings = new Map<string, Booking>();
    const unchecked = this.#checks.toSorted((a, b) => b.revision - a.revision);
    let booked = 0;
    for await (const { events } of client.watch(PREFIX, { prefix: true, afterRevision: 0 }))
      for (const { type, kv } of events) {
        const { key, value, modRevision } = kv as mvccpb.KeyValue;
        while ((unchecked.at(-1)?.revision ?? Infinity) < modRevision) unchecked.pop()?.check(bookings);
        if (fromUtf8(key) === END_KEY) return this.#checkTotals(booked, bookings.get(GROWING.id)?.end ?? 0);
        const id = fromUtf8(key).slice(PREFIX.length);
        bookings.delete(id);
        if (type !== mvccpb.EventType.PUT) continue;
        const booking = JSON.parse(fromUtf8(value)) as Booking;
        for (const [other, { room, start, end }] of bookings)
          if (room === booking.room && start < booking.end && booking.start < end)
            fail(`${id} overlaps ${other} at revision ${modRevision}`);
        bookings.set(id, booking);
        if (id !== GROWING.id) booked++;
      }
  }

  #checkTotals(booked: number, length: number): void {
    const updates = this.#lengths.length;
    if (new Set(this.#lengths).size < updates || length < updates || length > updates + this.#doubtful)
      fail(`${updates} updates and ${this.#doubtful} doubtful ones have added ${length}, with the results ${this.#lengths.join()}`);
    this.#world.trace.note('check', `${booked} bookings, ${updates} updates, and ${this.#checks.length} checked calls`);
    if (booked === 0 || this.#checks.length === 0) throw new Violation('liveness', 'no booking or no other call has succeeded');
  }

  #book(bookings: Bookings): Promise<void> {
    const { random } = this.#world;
    const id = `${++this.#ids}`;
    const room = pick(random, ROOMS);
    const guest = random.below(GUESTS);
    const start = random.below(HOURS);
    const end = start + 1 + random.below(4);
    const ttl = random.chance(0.3) ? (`${1 + random.below(MAX_TTL_MS)}ms` as const) : undefined;
    return bookings.transaction(async (tx) => {
      // The index orders a room's bookings by their end. The room is free unless the first one that ends after `start` begins too
      // early.
      const [next] = await tx.by.slot.list({ prefix: [room], gt: [room, start], limit: 1 });
      if (next === undefined || next[1].start >= end) tx.set(id, { room, guest, start, end }, { ttl });
    });
  }

  /** No booking is written twice, so none that the guest had before the call may be there after it. */
  async #cancel(bookings: Bookings): Promise<void> {
    const guest = this.#world.random.below(GUESTS);
    const before = await bookings.by.guest.list({ key: guest }).toArray();
    await bookings.by.guest.clear({ key: guest });
    const { revision } = await bookings.keys({ limit: 1 }).page();
    const check: Check = (all) => before.some(([id]) => all.has(id)) && fail(`a booking of guest ${guest} has survived clear`);
    this.#checks.push({ revision, check });
  }

  /** Reads the first page of a room's bookings, returns to it from the second page, and counts them, all at one revision. */
  async #read({ by }: Bookings): Promise<void> {
    const bounds = { prefix: [pick(this.#world.random, ROOMS)] } as { readonly prefix: [string] };
    const { items, revision, cursor } = await by.slot.list({ ...bounds, limit: 2 }).page();
    const listing = by.slot.list({ ...bounds, limit: 2, at: revision });
    const again = await listing.page((await listing.page(cursor)).previous);
    const got = JSON.stringify([await by.slot.count({ ...bounds, at: revision }), items, again.items]);
    const check: Check = (all) => {
      const inRoom = [...all].filter(([, { room }]) => room === bounds.prefix[0]).sort(([, a], [, b]) => a.end - b.end);
      const wanted = JSON.stringify([inRoom.length, inRoom.slice(0, 2), inRoom.slice(0, 2)]);
      if (got !== wanted) fail(`the count and the pages at revision ${revision} are ${got} instead of ${wanted}`);
    };
    this.#checks.push({ revision, check });
  }

  async #grow(bookings: Bookings): Promise<void> {
    const { id, room, guest } = GROWING;
    const grow = (): Promise<unknown> =>
      bookings
        .update(id, (old) => ({ room, guest, start: 0, end: (old?.end ?? 0) + 1 }))
        .then(
          ({ end }) => this.#lengths.push(end),
          (error: unknown) => expectKvError(error).maybeApplied && this.#doubtful++,
        );
    await Promise.all(range(8).map(grow));
  }
}

function fail(detail: string): never {
  throw new Violation('records', detail);
}

function expectKvError(error: unknown): KvError {
  if (error instanceof KvError) return error;
  throw error as Error;
}
