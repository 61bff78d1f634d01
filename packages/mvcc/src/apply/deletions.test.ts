// Applies random logs to two stores. One runs every command to its end. The other defers deletes and long ranges, and
// validates compares from earlier scans, at random points. Nothing that a client, a watcher or a restart sees may differ.
import assert from 'node:assert/strict';
import { afterEach, test } from 'node:test';
import { type Random, forceYields, logIndex, seededRandom, term, utf8 } from '@distrokv/base';
import { type etcdserverpb as pb, keyspb, quotapb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import type { Command, Unguarded } from '../commands/table.ts';
import { keyRange } from '../key-range.ts';
import { checkTxn, checkWrite } from '../request-validation.ts';
import { digestOf } from '../state/digest.ts';
import { type Steps, isSteps } from '../steps.ts';
import { scan } from '../storage/scan.ts';
import type { Store } from '../store.ts';
import { StoreFixture } from '../test-support/fixture.ts';
import { compare, del, put, range, txn } from '../test-support/requests.ts';
import { RecordingSink, checkHistory, watch } from '../test-support/watching.ts';
import { partsOf } from '../txn-parts.ts';
import { encodeCommand } from './command.ts';
import { isSoak, slowTest } from '../test-support/tier.ts';

const SEEDS = Number(process.env['DISTROKV_TEST_SEEDS'] ?? (isSoak ? 12 : 2));
const FOLDERS = ['a', 'b', 'c', 'd'];

afterEach(() => forceYields(undefined));

async function run<T>(steps: Steps<T>): Promise<T | ApiError> {
  try {
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      if (step.value !== undefined) await step.value;
    }
  } catch (error) {
    if (error instanceof ApiError) return error;
    throw error;
  }
}

/** Draws commands that fit the state of `store`. */
function commandsFor(store: Store, random: Random) {
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  const key = (): string => `${pick(FOLDERS)}/${random.below(12)}`;
  const lease = (): bigint => BigInt(random.between(1, 3));
  const span = (): [string, string] => {
    const folder = pick(FOLDERS);
    return pick<[string, string]>([
      [key(), ''],
      [`${folder}/`, `${folder}0`],
      [`${folder}/`, `${folder}0`],
      [`${folder}/3`, `${folder}/7`],
      [`${folder}/5`, random.chance(0.2) ? '\0' : `${folder}0`],
    ]);
  };
  const anyPut = (name = key()) =>
    put(name, `${random.below(3)}`, { lease: random.chance(0.3) ? lease() : 0n, prevKv: random.chance(0.2) });
  const anyDelete = ([from, end] = span()) => del(from, { end, prevKv: random.chance(0.3) });
  const anyRange = ([from, end] = span()) => range(from, { end, limit: pick([0, 1, 2]), countOnly: random.chance(0.2) });
  const anyCompare = ([from, end] = span()) =>
    pick([
      compare(from, 'mod', '<', store.state.revision - random.below(6), end),
      compare(from, 'create', pick(['=', '>'] as const), 0, end),
      compare(from, 'value', '!=', '2', end),
    ]);
  const ops = (depth: number): Parameters<typeof txn>[1] =>
    Array.from({ length: random.below(5) }, () => pick([anyPut, anyDelete, anyRange, depth > 0 ? anyRange : () => anyTxn(1)])());
  const anyTxn = (depth = 0): pb.TxnRequest =>
    txn(
      Array.from({ length: random.below(3) }, () => anyCompare()),
      ops(depth),
      ops(depth),
    );
  const change = () => keyspb.KeyChange.create({ key: utf8(key()), kind: pick([0, 1, 2] as const), by: 1, ttlMs: pick([0, 500]) });
  const writeId = () => ({ session: 1, slot: random.below(20), sequence: store.state.appliedIndex + 1 });
  const fill = (folder = pick(FOLDERS), id = pick([0n, lease()])) =>
    Array.from({ length: 12 }, (_, i) => put(`${folder}/${i}`, '1', { lease: id }));
  const quota = () => quotapb.SetQuotaRequest.create({ prefix: utf8(pick(['', 'a/', 'b/'])), maxKeys: random.between(8, 40) });
  const due = (name = utf8(key())) => ({ key: name, wallClock: false, atMs: 0, ...store.expiries.get(name) });
  const drawers: (() => Unguarded)[] = [
    () => ({ kind: 'txn', request: txn([], fill()) }),
    () => ({ kind: 'txn', request: txn([], fill()) }),
    () => ({ kind: 'put', request: anyPut() }),
    () => ({ kind: 'put', request: anyPut(), writeId: writeId() }),
    () => ({ kind: 'delete-range', request: anyDelete(), ...(random.chance(0.5) && { writeId: writeId() }) }),
    () => ({ kind: 'txn', request: anyTxn() }),
    () => ({ kind: 'txn', request: anyTxn(), writeId: writeId() }),
    () => ({ kind: 'write', request: keyspb.WriteCommand.create({ request: { txn: pick([undefined, anyTxn()]), changes: [change()] } }) }),
    () => ({ kind: 'lease-grant', request: { id: lease(), ttl: 2 } }),
    () => ({ kind: 'lease-grant', request: { id: lease(), ttl: 2 } }),
    () =>
      pick<Unguarded>([
        { kind: 'lease-revoke', request: { id: lease() } },
        { kind: 'lease-revoke', request: { id: lease() } },
        { kind: 'lease-renew', request: { id: lease() } },
        { kind: 'lease-tick', request: { fromMs: store.state.leaseClockMs, toMs: store.state.leaseClockMs + 1000 } },
        { kind: 'expire', request: { fromMs: 0, toMs: 0, keys: [due(), due()] } },
        { kind: 'resolve-write', request: { ...writeId(), sequence: store.state.appliedIndex - random.below(3) } },
        { kind: 'compact', request: { revision: store.state.revision - random.below(30), physical: false } },
        { kind: 'quota', request: { change: { case: 'setQuota', value: quota() }, countKeys: 5 } },
        { kind: 'quota', request: { change: undefined, countKeys: 20 } },
      ]),
  ];
  const next = (): Unguarded => {
    const command = pick(drawers)();
    try {
      if (command.kind === 'txn') checkTxn(command.request, 128);
      if (command.kind === 'write' && command.request.request) checkWrite(command.request.request, 128);
      return command;
    } catch {
      return next();
    }
  };
  return { next, anyRange, anyTxn, span };
}

/** A store whose background work advances only when the test says so. */
class DeferringStore {
  readonly fixture: StoreFixture;
  deferred = 0;
  overtaking = 0;
  postponed = 0;
  #background: Steps<void>[] = [];

  constructor(fixture: StoreFixture) {
    this.fixture = fixture;
    fixture.store.deletions.runWith((steps) => void (this.deferred += Math.sign(this.#background.push(steps))));
  }

  /** Returns a function that completes the results. */
  async apply(entry: readonly Command[]): Promise<() => Promise<unknown[]>> {
    const { store, log } = this.fixture;
    log.push(entry.map(encodeCommand));
    const results: [unknown, ReturnType<Store['takeRemainder']>][] = [];
    for (const data of log.at(-1) ?? []) {
      const pending = store.deletions.pending;
      const result = await run(
        (function* () {
          const work = store.applyLogged({ data, start: 0, end: data.length }, undefined, true);
          return isSteps(work) ? yield* work : work;
        })(),
      );
      results.push([result, store.takeRemainder()]);
      if (pending.some((deletion) => store.deletions.pending.includes(deletion))) this.overtaking++;
    }
    await store.commit(logIndex(log.length), term(1));
    return async () => {
      for (const [, remainder] of results) {
        using _ = remainder;
        if (remainder !== undefined) this.postponed += Number((await run(remainder.steps())) === undefined);
      }
      return results.map(([result]) => result);
    };
  }

  async advance(steps: number): Promise<void> {
    for (let i = 0; i < steps && this.#background.length > 0; i++) {
      const step = this.#background[0]?.next();
      if (step?.done === true) this.#background.shift();
      else await step?.value;
    }
  }
}

/** Everything but the records of the history, whose boundaries may differ. */
async function contentsOf(store: Store) {
  const { meta, leases, leaseKeys, expiries } = store.spaces;
  return {
    digest: digestOf(store),
    hash: await run(store.reads.hash(0)),
    changes: [...store.keys.history.between(Math.max(1, store.state.compactRevision), store.state.revision)],
    records: [meta, leases, leaseKeys, expiries].map((space) => [...scan(space)].map(({ key, value }) => Buffer.concat([key, value]))),
  };
}

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value ?? null, (_, field: unknown) => textOf(field)));
function textOf(field: unknown): unknown {
  if (field instanceof ApiError) return field.message;
  if (field instanceof Uint8Array) return { type: 'Buffer', data: [...field] };
  return typeof field === 'bigint' ? String(field) : field;
}

slowTest('deferring deletes, postponing ranges and validating scans change nothing that can be observed', async (t) => {
  const totals = { deferred: 0, overtaking: 0, postponed: 0, scanned: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = seededRandom(seed);
    const serial = await StoreFixture.open(seed);
    const deferring = new DeferringStore(await StoreFixture.open(seed));
    const stores = [serial.store, deferring.fixture.store] as const;
    const { next, anyRange, anyTxn, span } = commandsFor(serial.store, random);
    const checks: Promise<void>[] = [];
    const expectEqual = (what: string, actual: Promise<unknown>, expected: unknown): void =>
      void checks.push(actual.then((value) => assert.deepEqual(plain(value), plain(expected), `seed ${seed}: ${what}`)));
    const watchers: { options: ReturnType<typeof watch>; sinks: RecordingSink[] }[] = [];
    const scannedEarlier: [Unguarded, Unguarded][] = [
      [
        { kind: 'open-session', request: { id: 1 } },
        { kind: 'open-session', request: { id: 1 } },
      ],
    ];
    // The fixture runs some reads synchronously, so they must not wait for the disk.
    forceYields((point) => point !== 'disk-read' && random.chance(0.3));

    for (let index = 1; index <= 400; index++) {
      const pairs = [
        ...scannedEarlier.splice(0, index === 1 || random.chance(0.4) ? 1 : 0),
        ...Array.from({ length: random.between(1, 2) }, next).map((c) => [c, c]),
      ];
      const expected = await serial.apply(...pairs.map(([command]) => command as Command));
      const finish = await deferring.apply(pairs.map(([, command]) => command as Command));
      expectEqual(`entry ${index}`, finish(), expected);

      const [request, readTxn, later] = [anyRange(), txn(anyTxn().compare, [anyRange()]), next()];
      const read = ({ reads }: Store) => run(reads.rangeSteps(request).steps);
      expectEqual(`a range after entry ${index}`, read(stores[1]), await read(stores[0]));
      expectEqual(
        `a read after entry ${index}`,
        run(stores[1].reads.readOnlyTxn(readTxn)),
        await run(stores[0].reads.readOnlyTxn(readTxn)),
      );
      const peeked = stores[1].reads.peek(request.key, request.key.length);
      if (peeked !== undefined) assert.equal(peeked === 'absent', serial.range(range(String(Buffer.from(request.key)))).count === 0);
      if (later.kind === 'txn') {
        const scanned = (await run(stores[0].reads.scanCompares(later.request))) as pb.TxnRequest;
        totals.scanned += Number(scanned !== later.request);
        scannedEarlier.push([later, { ...later, request: scanned }]);
      }
      if (random.chance(0.05)) {
        const [from, end] = span();
        const options = watch(keyRange(utf8(from), utf8(end)), {
          prevKv: false,
          startRevision: random.chance(0.5) ? 0 : stores[0].state.revision,
        });
        const sinks = stores.map(({ watches }) => new RecordingSink(watches));
        for (const [i, { watches }] of stores.entries()) watches.create(options, sinks[i] as RecordingSink);
        watchers.push({ options, sinks });
      }
      await deferring.advance(random.below(4));
      for (const { watches } of stores) while (watches.step());
      const digest = stores[1].digests.at(index);
      assert.ok(digest === 0 || digest === stores[0].digests.at(index), `seed ${seed}: the digest of entry ${index}`);
    }

    const isCrashing = seed % 3 === 0;
    await deferring.advance(Infinity);
    await Promise.all(checks);
    for (const { watches } of stores) while (watches.step());
    for (const { options, sinks } of watchers) {
      const [expected, actual] = sinks as [RecordingSink, RecordingSink];
      checkHistory(actual, options);
      // A watcher that waits for a deletion may be overtaken by a compaction.
      const length = Math.min(...sinks.map((sink) => (sink.compactedAt === undefined ? Infinity : sink.all.length)));
      assert.deepEqual(plain(actual.all.slice(0, length)), plain(expected.all.slice(0, length)), `seed ${seed}: the events of a watcher`);
    }
    if (isCrashing) await deferring.fixture.crashAndRecover();
    assert.deepEqual(plain(await contentsOf(deferring.fixture.store)), plain(await contentsOf(serial.store)), `seed ${seed}`);
    for (const name of ['deferred', 'overtaking', 'postponed'] as const) totals[name] += deferring[name];
  }
  t.diagnostic(JSON.stringify(totals));
  assert.ok(Object.values(totals).every((count) => count > 10 * SEEDS));
});

async function withPendingDeletion(): Promise<DeferringStore> {
  const deferring = new DeferringStore(await StoreFixture.open(1, {}, 16 << 10));
  for (let i = 0; i < 5000; i += 100)
    await deferring.fixture.txn(
      txn(
        [],
        Array.from({ length: 100 }, (_, j) => put(`big/${i + j}`)),
      ),
    );
  await deferring.apply([{ kind: 'delete-range', request: del('big/', { end: 'big0' }) }]);
  await deferring.apply([{ kind: 'put', request: put('other', 'v') }]);
  assert.equal(deferring.fixture.store.deletions.pending.length, 1);
  return deferring;
}

test('a crash during a deletion keeps neither it nor the entries after it, and the log restores both', async () => {
  const deferring = await withPendingDeletion();
  const { fixture } = deferring;
  await deferring.advance(12);
  assert.ok((await fixture.store.durableIndex()) <= 50);
  await fixture.crashAndRecover();
  assert.equal(fixture.range(range('\0', { end: '\0' })).count, 1);
});

test('a checkpoint waits for a deletion, and so includes the entries after it', async () => {
  const deferring = await withPendingDeletion();
  const { store } = deferring.fixture;
  const checkpoint = store.checkpoint('/copy');
  await deferring.advance(Infinity);
  await checkpoint;
  assert.equal(await store.durableIndex(), 52);
});

test('scans add little to a command however long their keys are, and still decide its compares', async () => {
  const fixture = await StoreFixture.open(1);
  const [first, second] = ['a', 'b'].map((last) => `long/${'k'.repeat(2000)}${last}`) as [string, string];
  await fixture.txn(txn([], [put(first, 'a'), put(second, 'b')]));
  forceYields((point) => point === 'step');
  const nested = (['a', 'c'] as const).flatMap((value) =>
    Array.from({ length: 60 }, () => txn([compare('long/', 'value', '!=', value, 'long0')], [])),
  );
  const request = txn([], nested);
  const scanned = (await run(fixture.store.reads.scanCompares(request))) as pb.TxnRequest;
  forceYields(undefined);
  const sizeOf = (each: pb.TxnRequest): number => encodeCommand({ kind: 'txn', request: each }).length;
  assert.ok(sizeOf(scanned) < sizeOf(request) + (40 << 10));
  assert.ok(partsOf(scanned).every(({ value }) => 'scan' in value && value.scan !== undefined));
  for (const change of [put('other'), put(first, 'b'), put(second, 'a'), del(first), del(second)]) {
    await fixture.txn(txn([], [change]));
    const [actual, expected] = await fixture.apply({ kind: 'txn', request: scanned }, { kind: 'txn', request });
    assert.deepEqual(plain(actual), plain(expected));
  }
});
