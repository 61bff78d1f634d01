// Implements `backup get` and `backup put`, which recover a key or a prefix from a backup. Both first rebuild the
// entire store in a temporary directory.
import { EMPTY, equalBytes, hex } from '@distrokv/base';
import { etcdserverpb as pb, keyRange, type mvccpb } from '@distrokv/client';
import { type Pair, type Space, bytes as rawBytes, storeOn } from '@distrokv/kv';
import { nameInDefinitionKey } from '@distrokv/proto';
import { groupOfKey } from '@distrokv/queue-store';
import { forEachStorePage, readStoreRange } from '@distrokv/server';
import { textToBytes } from '../byte-text.ts';
import type { Globals } from '../client/globals.ts';
import { sorterByRevision } from '../mirror/mirror-order.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import type { IndexFlags } from '../indexes/flag.ts';
import { type IndexGate, withGate } from '../indexes/index-gate.ts';
import { loadFormat } from '../output/format.ts';
import { LiveGroups } from '../transfer/live-groups.ts';
import { type PointFlags, type Source, parseRestorePoint, openSource, planFor, withRebuiltStore } from './source.ts';

export interface KeyFlags extends PointFlags, IndexFlags {
  readonly prefix?: true;
  readonly dropLeases?: true;
}

export interface KeyArguments {
  readonly url: string;
  readonly key: string;
}

type ExpiryLookup = (key: Uint8Array) => number | undefined;

/** The size of one transaction. It stays within the server's default --max-txn-ops and --max-request-bytes. */
const TXN_LIMITS = { operations: 128, bytes: 512 << 10 } as const;

export async function runBackupGet(host: Host, globals: Globals, args: KeyArguments, flags: KeyFlags): Promise<void> {
  const { key, rangeEnd } = keyRange(textToBytes(args.key), flags);
  const found = await withStore(host, args, flags, ({ env }, directory) => readStoreRange(env, directory, key, rangeEnd));
  if (found.kvs.length === 0) throw notFound(flags);
  if (flags.prefix || globals.format !== undefined) {
    const format = await loadFormat(globals.format ?? 'simple', globals);
    return host.stdout.write(format.get(found, { valueOnly: false, countOnly: false }));
  }
  host.stdout.write(found.kvs[0]?.value ?? EMPTY);
  host.stdout.write('\n');
}

/**
 * Writes the keys whose value or lease differs from the backup. Keys created after the restore point are left in place.
 */
export async function runBackupPut(host: Host, globals: Globals, args: KeyArguments, flags: KeyFlags): Promise<void> {
  const counts = await withStore(host, args, flags, ({ env }, directory, timeMs) =>
    // Writes go through the index gate, which keeps them from bypassing the secondary indexes of a space.
    withGate(host, globals, flags, async (client, _format, gate) => {
      await using store = storeOn(client, { env, close: async () => undefined });
      await using writer = new KeyWriter(gate, store.space(EMPTY, rawBytes, rawBytes), flags.dropLeases === true);
      const range = keyRange(textToBytes(args.key), flags);
      const groups = new LiveGroups(client);
      // The first pass writes nothing. It throws if restoring the jobs of a queue would make a group of them run out of order.
      await forEachStorePage(env, directory, range, async (kvs) => {
        for (const { key, createRevision } of kvs) await groups.check(key, createRevision);
      });
      await forEachStorePage(env, directory, range, (kvs, expiresAtMs) => writer.write(kvs, expiresAtMs), timeMs);
      await writer.finish();
      return writer.counts;
    }),
  );
  const { keys, written, leaseEnded, leaseDropped } = counts;
  if (keys === 0) throw notFound(flags);
  if (globals.format === 'json') return host.stdout.write(`${JSON.stringify(counts)}\n`);
  const lines = [
    `${written} of ${keys} keys were written back; ${keys - written - leaseEnded} were unchanged`,
    ...(leaseEnded > 0 ? [`skipped ${leaseEnded} whose leases have expired; pass --drop-leases to write them as permanent keys`] : []),
    ...(leaseDropped > 0 ? [`${leaseDropped} had expired leases and are now permanent`] : []),
  ];
  host.stdout.write(`${lines.join('\n')}\n`);
}

/**
 * Writes keys from a backup to the running cluster. A key keeps its lease if the lease still exists, and its own expiry
 * if that has not passed. Otherwise the key is skipped unless `dropsLeases` is set, because writing it would make a
 * lock, a session or a service registration permanent.
 */
class KeyWriter implements AsyncDisposable {
  readonly counts = { keys: 0, written: 0, leaseEnded: 0, leaseDropped: 0 };
  readonly #gate: IndexGate;
  /** Writes the keys that have an expiry of their own. */
  readonly #expiring: Space<Uint8Array, Uint8Array>;
  readonly #dropsLeases: boolean;
  /**
   * The leased keys and grouped jobs that `finish` will create, sorted by their create revision in the backup. Each value is
   * an encoded PutRequest.
   */
  readonly #ordered = sorterByRevision();
  /** The definitions of indexed spaces come last, because a server refuses the records that follow one. */
  readonly #definitions: { readonly name: Uint8Array; readonly request: pb.PutRequest }[] = [];

  constructor(gate: IndexGate, expiring: Space<Uint8Array, Uint8Array>, dropsLeases: boolean) {
    this.#expiring = expiring;
    this.#gate = gate;
    this.#dropsLeases = dropsLeases;
  }

  /** Splits a page of keys into batches that each fit in one transaction. */
  async write(kvs: readonly mvccpb.KeyValue[], expiresAtMs: ExpiryLookup): Promise<void> {
    for (let from = 0; from < kvs.length;) {
      let to = from + 1;
      let bytes = sizeOf(kvs[from]);
      while (to < kvs.length && to - from < this.#gate.roomOf(TXN_LIMITS.operations) && bytes + sizeOf(kvs[to]) <= TXN_LIMITS.bytes)
        bytes += sizeOf(kvs[to++]);
      await this.#writeBatch(kvs.slice(from, to), expiresAtMs);
      from = to;
    }
  }

  /**
   * Creates these keys in their original order, one revision each, so that the wait queue of a lock has a single
   * holder again, and a group runs in order.
   */
  async finish(): Promise<void> {
    for (const { value: encoded } of this.#ordered.sorted()) {
      const { key, value, lease } = pb.PutRequest.decode(encoded);
      await this.#gate.client.put(key, value, { lease });
      this.counts.written++;
    }
    for (const { name, request } of this.#definitions) {
      if (!(await this.#gate.putDefinition(name, request.value)))
        await this.#gate.client.put(request.key, request.value, { lease: request.lease });
      this.counts.written++;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#ordered.close();
  }

  /**
   * Compares each key with the running cluster. A key that differs is written now, skipped because its lease has expired, or set aside
   * for `finish` if the order of its creation matters.
   */
  async #writeBatch(kvs: readonly mvccpb.KeyValue[], expiresAtMs: ExpiryLookup): Promise<void> {
    const client = this.#gate.client;
    const reads = kvs.map(({ key }): pb.RequestOp => ({ request: { case: 'requestRange', value: pb.RangeRequest.create({ key }) } }));
    const { responses } = await client.txn({ success: reads });
    const current = new Map(
      responses.flatMap(({ response }) => (response?.case === 'responseRange' ? response.value.kvs : [])).map((kv) => [hex(kv.key), kv]),
    );
    const leases = [...new Set(kvs.map(({ lease }) => lease))].filter((id) => id !== 0n);
    const ttls = await Promise.all(leases.map((id) => client.leaseTimeToLive(id)));
    const expired = new Set(leases.filter((_, i) => (ttls[i]?.ttl ?? -1) < 0));
    const puts: pb.RequestOp[] = [];
    const expiring: Pair<Uint8Array, Uint8Array>[] = [];
    for (const { key, value, createRevision, lease: original } of kvs) {
      const endsMs = expiresAtMs(key) ?? 0;
      if (endsMs > Date.now()) {
        const live = current.get(hex(key));
        if (live === undefined || live.lease === 0n || !equalBytes(live.value, value))
          expiring.push([key, value, { ttl: new Date(endsMs) }]);
        continue;
      }
      // No server has the lease that marks a key's own expiry, so such a key counts as expired here.
      const hasExpired = expired.has(original);
      const existing = current.get(hex(key));
      const lease = hasExpired ? 0n : original;
      const request = pb.PutRequest.create({ key, value, lease });
      if (hasExpired && !this.#dropsLeases) this.counts.leaseEnded++;
      else if (existing === undefined && (lease !== 0n || groupOfKey(key) !== undefined))
        await this.#ordered.add(key, createRevision, pb.PutRequest.encode(request));
      else if (existing?.lease !== lease || !equalBytes(existing.value, value)) {
        const name = nameInDefinitionKey(key);
        if (name === undefined) puts.push({ request: { case: 'requestPut', value: request } });
        else this.#definitions.push({ name, request: { ...request, key: Uint8Array.from(key), value: Uint8Array.from(value) } });
        if (hasExpired) this.counts.leaseDropped++;
      }
    }
    if (puts.length > 0) await client.txn({ success: puts });
    if (expiring.length > 0) await this.#expiring.setMany(expiring);
    this.counts.keys += kvs.length;
    this.counts.written += puts.length + expiring.length;
  }
}

const sizeOf = (kv: mvccpb.KeyValue | undefined): number => (kv === undefined ? 0 : kv.key.length + kv.value.length);

async function withStore<T>(
  host: Host,
  { url: place }: KeyArguments,
  flags: KeyFlags,
  use: (source: Source, directory: string, timeMs: number) => Promise<T>,
): Promise<T> {
  const source = openSource(host, place, flags);
  const plan = await planFor(source, parseRestorePoint(source, flags));
  return withRebuiltStore(host, source, { plan }, ({ timeMs }, directory) => use(source, directory, timeMs));
}

function notFound({ prefix }: KeyFlags): CommandError {
  return new CommandError(
    'failed',
    prefix ? 'no keys with this prefix existed at the restore point' : 'the key did not exist at the restore point',
  );
}
