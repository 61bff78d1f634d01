// A differential test of the API model and the MVCC store. Both execute the same sequence of random calls, and their
// replies must match in every field. Watch events, lease attachments and revisions must match too.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Random, logIndex, seededRandom, term } from '@distrokv/base';
import { createMemoryEnv } from '@distrokv/env';
import { type Engine, openEngine } from '@distrokv/lsm';
import {
  ApiError,
  type Command,
  type CommandResult,
  type EventBatch,
  Store,
  checkDeleteRange,
  checkPut,
  checkRange,
  checkTxn,
  checkWrite,
  isReadOnlyTxn,
  keyRange,
  runSteps,
  storeKeyspaces,
} from '@distrokv/mvcc';
import { etcdserverpb as pb, type keyspb, type mvccpb } from '@distrokv/proto';
import { type Call, type Reply, type Response, bytesOf, describeCall, describeReply, canonicalJson, textOf } from './calls.ts';
import { type DrawContext, drawCompaction, drawKeyCall, drawLeaseCall, drawQuotaCall, drawSwap, drawWrite } from './draw-calls.ts';
import { ApiModel } from './model.ts';

const scale = Number(process.env['DISTROKV_TEST_SCALE'] ?? 1);
const isSoak = process.env['DISTROKV_TEST_TIER'] === 'soak';
const isFullRun = process.env['DISTROKV_TEST_TIER'] !== 'default';
/** The even seeds have quotas. */
const SEEDS = isSoak ? [1, 2, 3, 4, 5, 6, 7, 8] : isFullRun ? [1, 2, 3, 4] : [2];
const CALLS = Math.round(6000 * scale);
const KEYS = ['a', 'a\0', 'ab', 'b', 'c', 'ca', 'd', '\xff'];
const LEASES = [1n, 2n, 3n, -4n, 2n ** 62n];

/** A store without a cluster. It validates requests as the KV service does and commits one log entry per write. */
class StandaloneStore {
  readonly store: Store;
  readonly engine: Engine;
  #index = 0;

  constructor(engine: Engine) {
    this.engine = engine;
    this.store = new Store(engine);
  }

  async invoke(call: Call): Promise<Reply> {
    try {
      return { kind: 'response', response: await this.#invoke(call) };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return { kind: 'error', why: error.message };
    }
  }

  async apply(command: Command): Promise<CommandResult> {
    try {
      return this.store.apply(command);
    } finally {
      await this.store.commit(logIndex(++this.#index), term(1));
    }
  }

  async #invoke(call: Call): Promise<Response> {
    const { store } = this;
    switch (call.kind) {
      case 'range': {
        checkRange(call.request);
        const { steps, toResponse } = store.reads.rangeSteps(call.request);
        return toResponse(runSteps(steps));
      }
      case 'put':
        checkPut(call.request);
        break;
      case 'delete-range':
        checkDeleteRange(call.request);
        break;
      case 'txn':
        checkTxn(call.request, 128);
        if (isReadOnlyTxn(call.request)) return runSteps(store.reads.readOnlyTxn(call.request));
        break;
      case 'write': {
        checkWrite(call.request, 128);
        const request = { request: call.request, wallMs: 0, runningMs: 0, marginMs: 0 };
        const { results, ...response } = (await this.apply({ kind: 'write', request })) as keyspb.WriteResponse;
        return { ...response, results: results.map((result) => ({ ...result, remainingMs: Math.min(1, result.remainingMs) })) };
      }
      case 'lease-time-to-live':
      case 'lease-leases':
        return this.#queryLeases(call);
      case 'quota-list':
        return {
          header: pb.ResponseHeader.create({ revision: store.state.revision }),
          quotas: store.quotas.list(),
          rateLimits: [],
          userUsage: [],
        };
      default:
    }
    return (await this.apply(commandOf(call))) as Response;
  }

  #queryLeases(call: Call & { kind: 'lease-time-to-live' | 'lease-leases' }): Response {
    const { leases, state } = this.store;
    const header = pb.ResponseHeader.create({ revision: state.revision });
    if (call.kind === 'lease-leases')
      return {
        header,
        leases: runSteps(leases.list())
          .map((id) => ({ id }))
          .sort((a, b) => (a.id < b.id ? -1 : 1)),
      };
    const { id, keys } = call.request;
    const lease = leases.get(id);
    if (!lease) return pb.LeaseTimeToLiveResponse.create({ header, id, ttl: -1 });
    return { header, id, ttl: 0, grantedTTL: lease.ttl, keys: keys ? runSteps(leases.keysOf(id)) : [] };
  }
}

function commandOf(call: Call): Command {
  switch (call.kind) {
    case 'put':
    case 'delete-range':
    case 'txn':
    case 'compact':
    case 'quota':
    case 'lease-grant':
    case 'lease-revoke':
      return call as Command;
    case 'lease-keep-alive':
      return { kind: 'lease-renew', request: call.request };
    default:
      throw new Error(`${call.kind} is not a log command`);
  }
}

async function openStandalone(seed: number): Promise<StandaloneStore> {
  const env = createMemoryEnv({ seed });
  const engine = await openEngine({ env, directory: '/db', keyspaces: storeKeyspaces, wal: 'none', memtableBytes: 32 * 1024 });
  const standalone = new StandaloneStore(engine);
  await standalone.store.bootstrap([pb.Member.create({ id: 1n, peerURLs: ['http://127.0.0.1:1'] })]);
  return standalone;
}

function draw(random: Random, revision: number, value: () => string, hasQuotas: boolean): Call {
  const context: DrawContext = { random, keys: KEYS, value, revision, leases: LEASES, depth: 2 };
  if (hasQuotas && random.chance(0.1)) return random.chance(0.3) ? drawSwap(context) : drawCounting(context);
  const roll = random.float();
  if (roll < 0.01) return drawCompaction(context);
  if (roll > 0.85) return drawWrite(context, 10_000);
  return roll < 0.15 ? drawLeaseCall(context) : drawKeyCall(context);
}

/** Draws a quota call that counts few keys, so that keys change while they are being counted. */
function drawCounting(context: DrawContext): Call {
  const call = drawQuotaCall(context);
  if (call.kind !== 'quota') return call;
  const { random } = context;
  return { kind: 'quota', request: { change: random.chance(0.2) ? undefined : call.request.change, countKeys: random.below(4) } };
}

/** Watches all keys and collects the events by revision. */
function watchAll(store: Store): Map<number, mvccpb.Event[]> {
  const seen = new Map<number, mvccpb.Event[]>();
  const sink = {
    hasRoom: true,
    park: (): void => assert.fail('unexpected backpressure on the watcher'),
    compacted: (): void => assert.fail('unexpected compaction of the watcher'),
    tooLarge: (): void => assert.fail('unexpected oversized watch response'),
    events: (_watchers: unknown, _max: number, { events }: EventBatch): number => {
      for (const event of events) {
        const at = event.kv?.modRevision ?? 0;
        seen.set(at, [...(seen.get(at) ?? []), event]);
      }
      return 1;
    },
  };
  store.watches.create(
    { range: keyRange(bytesOf('\0'), bytesOf('\0')), startRevision: 0, prevKv: true, noPut: false, noDelete: false },
    sink,
  );
  return seen;
}

for (const seed of SEEDS) {
  test(`the model and the store give the same replies to ${CALLS} random calls (seed ${seed})`, async () => {
    const random = seededRandom(seed);
    const standalone = await openStandalone(seed);
    const model = new ApiModel();
    const watched = watchAll(standalone.store);
    const hasQuotas = seed % 2 === 0;
    let values = 0;
    let granted = 0;
    for (let i = 0; i < CALLS; i++) {
      const call = draw(random, model.revision, () => `${++values % 10}.${values}`, hasQuotas);
      const [actual, expected] = [await standalone.invoke(call), model.apply(call)];
      assert.equal(
        canonicalJson(actual),
        canonicalJson(expected),
        `call ${i}\n  ${describeCall(call)}\nthe store\n  ${describeReply(actual)}\nthe model\n  ${describeReply(expected)}`,
      );
      assert.equal(standalone.store.state.revision, model.revision, describeCall(call));
      if (call.kind === 'lease-grant' && actual.kind === 'response') granted++;
      if (random.chance(0.01)) await standalone.engine.flush();
      if (random.chance(0.01)) await expireSome(standalone, model);
      if (random.chance(0.01)) await expireKeys(standalone, model);
    }
    assert.ok(granted > 10);
    assert.equal(standalone.store.counts.quotaRejections > 50, hasQuotas);
    const printAll = (history: ReadonlyMap<number, readonly mvccpb.Event[]>): string[] =>
      [...history].map(([at, events]) => `${at} ${canonicalJson(events)}`);
    assert.deepEqual(printAll(watched), printAll(model.history));
  });
}

/** Advances the store's lease clock until at least one lease expires, and expires the same leases in the model. */
async function expireSome(standalone: StandaloneStore, model: ApiModel): Promise<void> {
  const { store } = standalone;
  const before = runSteps(store.leases.list());
  while (before.length > 0 && store.leases.size === before.length) {
    const fromMs = store.state.leaseClockMs;
    await standalone.apply({ kind: 'lease-tick', request: { fromMs, toMs: fromMs + 1000 } });
  }
  for (const id of before) if (!store.leases.get(id)) model.expire(id);
}

/** Expires every key that has a deadline, and checks that these are the keys that have an expiry in the model. */
async function expireKeys(standalone: StandaloneStore, model: ApiModel): Promise<void> {
  const { expiries } = standalone.store;
  const { keys } = runSteps(expiries.due({ wallMs: 1e6, runningMs: 1e6 }));
  const names = keys.map(({ key }) => textOf(key));
  assert.deepEqual(names.toSorted(), [...KEYS, 'a#', 'a$', 'a%'].filter((name) => model.hasExpiry(name)).sort());
  await standalone.apply({ kind: 'expire', request: { fromMs: 0, toMs: 0, keys } });
  model.expireKeys(names);
  assert.deepEqual([expiries.size, expiries.sum], [0, 0]);
}
