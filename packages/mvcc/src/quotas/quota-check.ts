// Decides whether a command fits the quotas, before it writes anything, because the store has no rollback.
//
// A command is rejected if its net effect on some prefix is growth, in bytes or in keys, that ends above the limit. So a
// prefix that is over its quota can still delete keys, shrink values, or swap one key for another in a transaction.
//
// Most commands would fit even if all their keys were new, and are accepted without reading anything. Only near a limit
// does the check look at the previous values, and only if the puts alone do not fit does it measure the deletes.
import { prefixEnd } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { AllowedKeys } from '../auth/allowed-keys.ts';
import { latin1 } from '../key-range.ts';
import { StepWork, type Steps, type Work } from '../steps.ts';
import type { StoreCounts } from '../store-counts.ts';
import { type TxnPath, forEachOp } from '../txn.ts';
import type { PrefixQuota, Usage } from './prefix-quota.ts';
import { type Quotas, measure } from './quotas.ts';

/** A put that a command is about to make. */
export interface PlannedPut {
  readonly key: Uint8Array;
  readonly valueBytes: number;
}

/** Returns the size of a key plus its current value, or 0 if the key does not exist. */
type SizeOf = (key: Uint8Array) => number;

export class QuotaCheck {
  readonly #quotas: Quotas;
  readonly #kv: Keyspace;
  readonly #counts: StoreCounts;
  readonly #sizeOf: SizeOf;

  constructor(quotas: Quotas, kv: Keyspace, counts: StoreCounts, sizeOf: SizeOf) {
    this.#quotas = quotas;
    this.#kv = kv;
    this.#counts = counts;
    this.#sizeOf = sizeOf;
  }

  /** Checks a command that only puts the key `key[start, end)`. Throws ApiError `quota-exceeded`. */
  put(key: Uint8Array, start: number, end: number, valueBytes: number): void {
    const innermost = this.#quotas.find(key, start, end);
    const bytes = end - start + valueBytes;
    if (allAllow(innermost, bytes, 1)) return;
    const previous = this.#sizeOf(key.subarray(start, end));
    for (let quota = innermost; quota !== undefined; quota = quota.parent) this.#check(quota, bytes - previous, previous === 0 ? 1 : 0);
  }

  /**
   * Checks a command that runs the operations of `path`, and then `morePuts`. No key may be put twice, or both put and
   * deleted. Throws ApiError `quota-exceeded`.
   */
  txn(path: TxnPath, nonBlocking: boolean, morePuts?: () => PlannedPut[]): Work<void> {
    if (this.#quotas.size === 0) return undefined;
    const puts = morePuts?.() ?? [];
    forEachOp(path, ({ case: kind, value: op }) => {
      if (kind === 'requestPut' && !op.ignoreValue) puts.push({ key: op.key, valueBytes: op.value.length });
    });
    const bytes = puts.reduce((sum, { key, valueBytes }) => sum + key.length + valueBytes, 0);
    const surelyFits = puts.every(({ key }) => allAllow(this.#quotas.find(key, 0, key.length), bytes, puts.length));
    return surelyFits ? undefined : this.#checkExactly(puts, path, nonBlocking);
  }

  *#checkExactly(puts: readonly PlannedPut[], path: TxnPath, nonBlocking: boolean): Steps<void> {
    const growths = yield* this.#growthOf(puts);
    const deleted = deletedKeys(path);
    // As for a single put, the error names an inner prefix in preference to an outer one.
    for (const [quota, growth] of [...growths].sort(([a], [b]) => b.position - a.position)) {
      const fitsWithout = (freed: Usage): boolean => quota.allows(growth.bytes - freed.bytes, growth.keys - freed.keys);
      if (quota.allows(growth.bytes, growth.keys)) continue;
      for (const span of deleted.within({ from: quota.prefix, to: prefixEnd(quota.prefix) })) {
        const freed = yield* measure(this.#kv, span, nonBlocking, fitsWithout);
        growth.bytes -= freed.bytes;
        growth.keys -= freed.keys;
        yield;
        if (quota.allows(growth.bytes, growth.keys)) break;
      }
      this.#check(quota, growth.bytes, growth.keys);
    }
  }

  #check(quota: PrefixQuota, bytes: number, keys: number): void {
    if (quota.allows(bytes, keys)) return;
    this.#counts.quotaRejections++;
    this.#counts.prefixRejections.add(latin1(quota.prefix), quota.allows(bytes, 0) ? 'keys' : 'bytes');
    throw quota.exceededBy(bytes);
  }

  /** Returns how much the puts add to each quota that they touch. */
  *#growthOf(puts: readonly PlannedPut[]): Steps<Map<PrefixQuota, Usage>> {
    const growths = new Map<PrefixQuota, Usage>();
    // Each key may take a disk read.
    const work = new StepWork(16);
    for (const { key, valueBytes } of puts) {
      const innermost = this.#quotas.find(key, 0, key.length);
      if (innermost === undefined) continue;
      const previous = this.#sizeOf(key);
      for (let quota: PrefixQuota | undefined = innermost; quota !== undefined; quota = quota.parent) {
        const growth = growths.get(quota) ?? { bytes: 0, keys: 0 };
        growth.bytes += key.length + valueBytes - previous;
        if (previous === 0) growth.keys++;
        growths.set(quota, growth);
      }
      if (work.add(key.length)) yield;
    }
    return growths;
  }
}

function allAllow(innermost: PrefixQuota | undefined, bytes: number, keys: number): boolean {
  for (let quota = innermost; quota !== undefined; quota = quota.parent) if (!quota.allows(bytes, keys)) return false;
  return true;
}

/** Returns the union of the ranges that the path deletes. They may overlap, but a key is freed only once. */
function deletedKeys(path: TxnPath): AllowedKeys {
  const deletes: pb.DeleteRangeRequest[] = [];
  forEachOp(path, ({ case: kind, value: op }) => {
    if (kind === 'requestDeleteRange') deletes.push(op);
  });
  return new AllowedKeys(deletes);
}
