// Builds the initial store of a restored cluster, in one of two ways. When restoring an etcd snapshot, it populates an
// empty engine. When adopting the store of another cluster, it removes the state that was specific to that cluster.
import { EMPTY, type LogIndex, type Term, assert, copyRange, ensureCapacity, equalRanges, revision } from '@distrokv/base';
import type { Engine, VersionedEntry } from '@distrokv/lsm';
import type { etcdserverpb as pb, mvccpb } from '@distrokv/proto';
import { writeLevel } from '../feature-levels.ts';
import { RecordHead, decodeRecord } from '../storage/record.ts';
import { STATE_KEY, encodeState } from '../storage/state.ts';
import { digestOf } from './digest.ts';
import { eachPart } from './parts.ts';
import type { OnVersion, PortableState } from './portable-state.ts';
import { ReplicatedState } from './replicated-state.ts';

export interface LoadedState {
  readonly revision: number;
  /** -1 if the store has never been compacted. */
  readonly compactRevision: number;
  readonly members: readonly pb.Member[];
  readonly clusterUuid: Uint8Array;
  /** See `Cluster.timeline`. A cluster that starts empty has none. */
  readonly timeline?: Uint8Array;
  /** The applied index that the loaded store starts with. */
  readonly index: LogIndex;
  readonly term: Term;
  /** The feature level to record. It defaults to what the store's contents need. */
  readonly level?: number;
  /** A lower bound for that default. */
  readonly minLevel?: number;
}

export class StoreLoader {
  readonly #engine: Engine;
  readonly #state: ReplicatedState;
  /**
   * The callbacks with which parts of the state, such as the leases, see each imported version. One may replace the lease in the
   * record.
   */
  #indexers: readonly OnVersion[] = [];

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#state = new ReplicatedState(engine);
  }

  /**
   * Returns a loader for an engine that holds another cluster's store. It deletes all of `meta`, and each part of the state (parts.ts)
   * then writes back or resets what the new cluster keeps.
   */
  static adopt(engine: Engine, keepsHistory: boolean): StoreLoader {
    const loader = new StoreLoader(engine);
    const { writer, meta } = loader.#state.spaces;
    writer.deleteRange(meta, EMPTY, undefined);
    for (const { run } of eachPart('adopt')) run(loader.#state, keepsHistory);
    return loader;
  }

  /** Loads everything but the keys, which come next. The quotas and rate limits must be valid. */
  import(from: PortableState): void {
    this.#indexers = eachPart('import').flatMap(({ run }) => run(this.#state, from) ?? []);
  }

  /** Appends the next change to the history. `subRevision` is its index within its revision. Call `commit` now and then. */
  change(at: number, subRevision: number, key: Uint8Array): void {
    this.#state.keys.history.write(revision(at), subRevision, key, 0, key.length);
  }

  /**
   * Writes all versions of all keys straight to SSTables, which spares them the memtable and the LSM compactions. They
   * must be sorted by key and then newest first, and their values are `recordBytes`. `onProgress` gets the number so far.
   */
  async ingest(versions: Iterable<VersionedEntry>, onProgress: (done: number) => Promise<void>): Promise<void> {
    const indexers = this.#indexers;
    let done = 0;
    // Passes the versions on, and shows each to the indexers. A record is encoded again only if an indexer has replaced its lease.
    function* indexed(): Generator<VersionedEntry, void, undefined> {
      let [last, lastLength]: [Uint8Array, number] = [EMPTY, -1];
      for (const entry of versions) {
        const { key, value } = entry;
        const isNewest = key.length !== lastLength || !equalRanges(key, 0, key.length, last, 0, lastLength);
        last = ensureCapacity(last, 0, key.length);
        lastLength = copyRange(key, 0, key.length, last, 0);
        done++;
        const record = value && decodeRecord(value);
        const lease = record?.lease;
        if (record) for (const index of indexers) index(key, record, isNewest);
        yield record && record.lease !== lease ? { ...entry, value: recordBytes(record) } : entry;
      }
    }
    // An ingestion ends only when the writes of the indexers are committed.
    await this.#engine.ingestSorted(this.#state.spaces.kv, indexed(), async () => {
      await this.commit();
      await onProgress(done);
    });
  }

  /** Commits the writes so far. Await the promise, if there is one. */
  commit(): Promise<void> | undefined {
    return this.#state.spaces.writer.commit();
  }

  /**
   * Writes the cluster state and makes everything durable. Resolves to the feature level that is needed to open the
   * store.
   */
  async finish(state: LoadedState): Promise<number> {
    const { members, clusterUuid, timeline, index, term, revision: at, compactRevision } = state;
    const { cluster, spaces } = this.#state;
    const { writer, meta, kv } = spaces;
    assert(meta.getSync(STATE_KEY) === undefined, 'a store can be loaded only into an engine that has no store state');
    this.#state.endEntry();
    cluster.putMembers(members);
    cluster.setUuid(clusterUuid);
    if (timeline) cluster.setTimeline(timeline);
    writer.put(
      meta,
      STATE_KEY,
      encodeState({ appliedIndex: index, appliedTerm: term, revision: revision(at), compactRevision, leaseClockMs: 0 }),
    );
    const loaded = new ReplicatedState(this.#engine);
    const level = state.level ?? Math.max(state.minLevel ?? 0, ...eachPart('level').map(({ run }) => run(loaded, this.#engine)));
    writeLevel(writer, meta, level);
    cluster.setInitialDigest(digestOf(loaded));
    if (compactRevision > 0) kv.setRetention(compactRevision);
    await this.commit();
    await this.#engine.flush();
    return level;
  }
}

const head = new RecordHead();

/** Encodes a key-value pair as the record that the engine stores. Write it at the pair's mod revision. */
export function recordBytes({ createRevision, version, lease, value }: Omit<mvccpb.KeyValue, 'key' | 'modRevision'>): Uint8Array {
  head.createRevision = revision(createRevision);
  head.version = version;
  head.lease = lease;
  const length = head.write();
  const record = Buffer.allocUnsafe(length + value.length);
  copyRange(head.bytes, 0, length, record, 0);
  record.set(value, length);
  return record;
}
