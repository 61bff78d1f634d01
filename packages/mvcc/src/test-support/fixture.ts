// A test fixture that runs a store on an in-memory file system and drives it as a member would: it applies log entries,
// serves reads, and simulates a crash followed by log replay.
import assert from 'node:assert/strict';
import { logIndex, term } from '@distrokv/base';
import { type MemoryEnv, createMemoryEnv } from '@distrokv/env';
import { type Engine, openEngine } from '@distrokv/lsm';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { encodeCommand } from '../apply/command.ts';
import type { Command, CommandResult } from '../commands/table.ts';
import { keyValue } from '../read/range.ts';
import { decodeRecord } from '../storage/record.ts';
import { storeKeyspaces } from '../storage/keyspaces.ts';
import { type Steps, isSteps, runSteps } from '../steps.ts';
import { Store, type StoreMemory } from '../store.ts';

export class StoreFixture {
  #env: MemoryEnv;
  #engine: Engine;
  #store: Store;
  readonly #memory: StoreMemory;
  /** Stands in for the Raft log: `log[i]` holds the encoded commands of entry i + 1. */
  readonly log: Uint8Array[][] = [];

  private constructor(env: MemoryEnv, engine: Engine, memory: StoreMemory) {
    this.#memory = memory;
    this.#env = env;
    this.#engine = engine;
    this.#store = new Store(engine, memory);
  }

  static async open(seed = 1, memory: StoreMemory = {}, memtableBytes?: number): Promise<StoreFixture> {
    const env = createMemoryEnv({ seed });
    const fixture = new StoreFixture(env, await openAt(env, memtableBytes), memory);
    await fixture.#store.bootstrap([pb.Member.create({ id: 1n, peerURLs: ['http://127.0.0.1:1'] })]);
    return fixture;
  }

  get store(): Store {
    return this.#store;
  }

  get env(): MemoryEnv {
    return this.#env;
  }

  /** Returns the keys in the range of a request, straight from the engine. */
  liveKeys({ key, rangeEnd, revision }: pb.RangeRequest): mvccpb.KeyValue[] {
    const keys = this.#engine.keyspace('kv').iterator({ gte: key, lt: rangeEnd, at: revision || this.#store.state.revision });
    const entries = keys.nextMany(Infinity);
    keys.close();
    return entries.map(({ key: found, version, value }) => keyValue(new Uint8Array(found), version, decodeRecord(new Uint8Array(value))));
  }

  /** Applies the commands as one log entry. Returns the result or the `ApiError` of each. */
  async apply(...commands: Command[]): Promise<(CommandResult | ApiError)[]> {
    const entry = commands.map(encodeCommand);
    this.log.push(entry);
    const [only] = commands;
    const read = commands.length === 1 && only?.kind === 'txn' ? this.#readWithoutLog(only.request) : undefined;
    const results = await this.#applyEntry(entry, this.log.length);
    if (read) assert.deepEqual(results, [read], 'a transaction that only reads has the same response with and without the log');
    return results;
  }

  /** Returns the outcome of serving a transaction without the log, or undefined if it needs the log. */
  #readWithoutLog(request: pb.TxnRequest): pb.TxnResponse | ApiError | undefined {
    try {
      const read = runSteps(this.#store.reads.txnIfItOnlyReads(request));
      if (this.#store.reads.wouldOnlyRead(request) === true)
        assert.ok(read, 'a transaction predicted to be read-only is served without the log');
      return read;
    } catch (error) {
      if (error instanceof ApiError) return error;
      throw error;
    }
  }

  async put(request: pb.PutRequest): Promise<pb.PutResponse> {
    return this.#applyOne<pb.PutResponse>({ kind: 'put', request });
  }

  async del(request: pb.DeleteRangeRequest): Promise<pb.DeleteRangeResponse> {
    return this.#applyOne<pb.DeleteRangeResponse>({ kind: 'delete-range', request });
  }

  async txn(request: pb.TxnRequest): Promise<pb.TxnResponse> {
    return this.#applyOne<pb.TxnResponse>({ kind: 'txn', request });
  }

  rangeSteps(request: pb.RangeRequest): ReturnType<Store['reads']['rangeSteps']> {
    return this.#store.reads.rangeSteps(request);
  }

  async compact(revision: number): Promise<pb.CompactionResponse> {
    return this.#applyOne<pb.CompactionResponse>({ kind: 'compact', request: { revision, physical: false } });
  }

  async grant(id: bigint, ttl: number): Promise<pb.LeaseGrantResponse> {
    return this.#applyOne<pb.LeaseGrantResponse>({ kind: 'lease-grant', request: { id, ttl } });
  }

  async revoke(id: bigint): Promise<pb.LeaseRevokeResponse> {
    return this.#applyOne<pb.LeaseRevokeResponse>({ kind: 'lease-revoke', request: { id } });
  }

  async renew(id: bigint): Promise<pb.LeaseKeepAliveResponse> {
    return this.#applyOne<pb.LeaseKeepAliveResponse>({ kind: 'lease-renew', request: { id } });
  }

  /** Advances the lease clock. */
  async tick(ms: number): Promise<void> {
    const fromMs = this.#store.state.leaseClockMs;
    await this.apply({ kind: 'lease-tick', request: { fromMs, toMs: fromMs + ms } });
  }

  async alarm(request: pb.AlarmRequest): Promise<pb.AlarmResponse> {
    return this.#applyOne<pb.AlarmResponse>({ kind: 'alarm', request });
  }

  range(request: pb.RangeRequest): pb.RangeResponse {
    const { steps, toResponse } = this.#store.reads.rangeSteps(request);
    return toResponse(runSteps(steps));
  }

  flush(): Promise<void> {
    return this.#engine.flush();
  }

  /** Simulates a power failure, reopens the store, and replays the log entries that were not flushed. */
  async crashAndRecover(): Promise<void> {
    const { fs, random } = this.#env;
    this.#env = createMemoryEnv({ seed: random.uint32(), fs: fs.crash('lost', random) });
    this.#engine = await openAt(this.#env);
    this.#store = new Store(this.#engine, this.#memory);
    for (let index = this.#store.state.appliedIndex + 1; index <= this.log.length; index++) {
      await this.#applyEntry(this.log[index - 1] as Uint8Array[], index);
    }
  }

  async #applyOne<T extends CommandResult>(command: Command): Promise<T> {
    const [result] = await this.apply(command);
    if (result instanceof ApiError) throw result;
    return result as T;
  }

  async #applyEntry(entry: readonly Uint8Array[], index: number): Promise<(CommandResult | ApiError)[]> {
    const results: (CommandResult | ApiError)[] = [];
    for (const data of entry) {
      try {
        const applied = this.#store.applyLogged({ data, start: 0, end: data.length }, undefined, true);
        results.push(isSteps(applied) ? await runToEnd(applied) : applied);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        results.push(error);
      }
    }
    await this.#store.commit(logIndex(index), term(1));
    return results;
  }
}

async function runToEnd<T>(steps: Steps<T>): Promise<T> {
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value;
    if (step.value !== undefined) await step.value;
  }
}

function openAt(env: MemoryEnv, memtableBytes = 64 * 1024): Promise<Engine> {
  return openEngine({ env, directory: '/db', keyspaces: storeKeyspaces, wal: 'none', memtableBytes });
}
