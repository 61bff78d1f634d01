// A store that follows an etcd through its watch events, and serves no clients.
//
// Events state results rather than requests, so they do not go through the state machine: no request limit, permission
// or alarm applies, and no lease expires. A watch does not report leases, so keys are indexed under leases that may not
// exist here until `setLeases` is called. A lease that a key joins is forgotten until then, because its ID may have been
// granted again with another TTL.
import { EMPTY, assert, defined, quote, revision } from '@distrokv/base';
import type { Engine } from '@distrokv/lsm';
import { mvccpb } from '@distrokv/proto';
import { StoreError } from '../errors.ts';
import { mix } from '../hash/mix.ts';
import { latin1 } from '../key-range.ts';
import { attachmentKey } from '../leases/leases.ts';
import { keyValue } from '../read/range.ts';
import type { Steps } from '../steps.ts';
import { decodeRecord } from '../storage/record.ts';
import { STATE_KEY, type StoreState, encodeState } from '../storage/state.ts';
import { recordBytes } from './loader.ts';
import { netChanges } from './net-changes.ts';
import { ReplicatedState } from './replicated-state.ts';
import { VersionSum } from './version-sum.ts';

/** Receives a change, and if it is a deletion, the lease that the key had. Otherwise `deletedFromLease` is 0. */
export type OnFollowedChange = (kv: mvccpb.KeyValue, deletedFromLease: bigint) => void;

export class FollowedStore extends ReplicatedState {
  readonly state: StoreState = this.keys.state;
  #versions: VersionSum | undefined;

  constructor(engine: Engine) {
    super(engine);
    if (this.state.compactRevision > 0) this.spaces.kv.setRetention(this.state.compactRevision);
  }

  /** A checksum of the keys, their history, the leases and the users. It is undefined until `sumVersions` has run. */
  get checksum(): number | undefined {
    return this.#versions && mix(mix(this.#versions.value, this.leases.sum), this.auth.sum) >>> 0;
  }

  /** Reads the whole store once, after which `checksum` takes no time. Nothing may be applied meanwhile. */
  *sumVersions(): Steps<void> {
    this.#versions ??= yield* VersionSum.of(this.spaces.kv, Math.max(0, this.state.compactRevision), this.state.revision);
  }

  /**
   * Atomically applies all events of the next revision. Throws `StoreError` with code `corrupt`, having changed nothing,
   * if an event does not follow from the stored version of its key.
   */
  async apply(events: readonly mvccpb.Event[], onChange?: OnFollowedChange): Promise<void> {
    const { writer, kv: keyspace, leaseKeys } = this.spaces;
    const at = revision(this.state.revision + 1);
    // First check every event against the version before it, which is in `changed` if this revision has already changed the key.
    const changed = new Map<string, mvccpb.KeyValue | undefined>();
    const changes = events.map((event) => {
      const [kv, isDeletion] = [defined(event.kv, 'the key of an event'), event.type !== mvccpb.EventType.PUT];
      assert(kv.modRevision === at, 'revisions must be applied in order');
      const [name, found] = [latin1(kv.key), keyspace.prefixes.getEntrySync(kv.key)];
      const stored = found && decodeRecord(found.value);
      const previous = changed.has(name) ? changed.get(name) : stored;
      if (isDeletion ? previous === undefined : !isSuccessor(kv, previous))
        throw new StoreError('corrupt', `the change of key ${quote(kv.key)} at revision ${at} does not follow from its copied version`);
      changed.set(name, isDeletion ? undefined : kv);
      return { kv, isDeletion, formerLease: stored?.lease ?? 0n };
    });
    // Then write the net change of each key, together with its lease index, quota usage and history.
    for (const [i, { kv, isDeletion, formerLease }] of netChanges(changes).entries()) {
      const { key, lease } = kv;
      const record = isDeletion ? undefined : recordBytes(kv);
      this.#versions?.change(key, at, record, keyspace.getEntrySync(key));
      this.#chargeQuotas(key, isDeletion ? undefined : kv.value);
      if (record) writer.put(keyspace, key, record, at);
      else writer.delete(keyspace, key, at);
      if (formerLease !== 0n) this.leases.detach(formerLease, key);
      if (record && lease !== 0n) writer.put(leaseKeys, attachmentKey(lease, key), EMPTY);
      if (lease !== formerLease && this.leases.get(lease)) this.leases.remove(lease);
      this.keys.history.write(at, i, key, 0, key.length);
      onChange?.(kv, isDeletion ? formerLease : 0n);
      await writer.spill();
    }
    this.keys.state.revision = at;
    await this.#commit();
  }

  /** Makes `oldest` the oldest readable revision. A compaction at revision 1 cannot be observed, so it counts as none. */
  async compact(oldest: number): Promise<void> {
    const [from, to] = [this.state.compactRevision, oldest > 1 ? oldest : -1];
    if (to === from) return;
    assert(oldest >= from && oldest <= this.state.revision, 'a compaction must lie within the history');
    this.keys.state.compactRevision = to;
    if (to > 0) this.keys.history.forget(Math.max(0, from), to);
    if (to > 0) this.#versions?.compact(to);
    await this.#commit();
    if (to > 0) this.spaces.kv.setRetention(to);
  }

  /** Replaces the leases, given the TTL of each in seconds. It writes only those that change. */
  async setLeases(ttls: ReadonlyMap<bigint, number>): Promise<void> {
    const ended = [...this.leases.all()].filter(({ id, ttl }) => ttls.get(id) !== ttl);
    if (ended.length === 0 && this.leases.size === ttls.size) return;
    for (const { id } of ended) this.leases.remove(id);
    for (const [id, ttl] of ttls) if (!this.leases.get(id)) this.leases.grant(id, ttl, 0);
    await this.#commit();
  }

  /** Yields a copy of each current key-value pair, starting at the key `from`. */
  *pairsFrom(from: Uint8Array): Generator<mvccpb.KeyValue, void, undefined> {
    const pairs = this.spaces.kv.iterator({ gte: from });
    try {
      while (pairs.next()) yield keyValue(Buffer.from(pairs.key), pairs.version, decodeRecord(Buffer.from(pairs.value)));
    } finally {
      pairs.close();
    }
  }

  /** An etcd that was restored from a DistroKV snapshot ignores its quotas, but keeps them. Call it before the key changes. */
  #chargeQuotas(key: Uint8Array, value: Uint8Array | undefined): void {
    if (this.quotas.find(key, 0, key.length) === undefined) return;
    const stored = this.spaces.kv.getEntrySync(key);
    if (stored) this.quotas.charge(key, 0, key.length, -(key.length + decodeRecord(stored.value).value.length), -1);
    if (value) this.quotas.charge(key, 0, key.length, key.length + value.length, 1);
  }

  #commit(): Promise<void> | undefined {
    const { writer, meta } = this.spaces;
    this.endEntry();
    writer.put(meta, STATE_KEY, encodeState(this.state));
    return writer.commit();
  }
}

function isSuccessor(
  { version, createRevision, modRevision }: mvccpb.KeyValue,
  previous: Pick<mvccpb.KeyValue, 'version' | 'createRevision'> | undefined,
): boolean {
  return version === (previous?.version ?? 0) + 1 && createRevision === (previous?.createRevision ?? modRevision);
}
