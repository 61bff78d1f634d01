// Finds the commands that would bypass the indexes of a space. proto/src/recipes/index-guard.ts has the rule.
//
// Whether a space is indexed follows from one ordinary key, so the guard has no state of its own to store, to restore or to
// migrate. It only caches its lookups, because every write asks about each folder that contains one of its keys.
import { equalRanges, quote } from '@distrokv/base';
import type { Keyspace } from '@distrokv/lsm';
import { type IndexedLookup, bypassAdvice, definitionKeyOf, isDefinitionKey, isGuarding, recordsPrefixOf } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { decodeRecord } from '../storage/record.ts';

const SLOTS = 1024;

interface Slot {
  readonly name: Uint8Array;
  readonly isIndexed: boolean;
}

export class IndexGuard {
  readonly #kv: Keyspace;
  /** Indexed by a hash of the name. */
  readonly #slots = Array.from<Slot | undefined>({ length: SLOTS });

  constructor(kv: Keyspace) {
    this.#kv = kv;
  }

  /** Answers for the applied state. */
  readonly lookUp: IndexedLookup = (bytes, start, end) => {
    let hash = 0;
    for (let at = start; at < end; at++) hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0;
    let slot = this.#slots[hash & (SLOTS - 1)];
    if (slot === undefined || !equalRanges(slot.name, 0, slot.name.length, bytes, start, end))
      slot = this.#slots[hash & (SLOTS - 1)] = this.#read(new Uint8Array(bytes.subarray(start, end)));
    return slot.isIndexed ? slot.name : undefined;
  };

  #read(name: Uint8Array): Slot {
    const found = this.#kv.peekSync(definitionKeyOf(name));
    return { name, isIndexed: found !== undefined && isGuarding(decodeRecord(found.bytes, found.start, found.end).value) };
  }

  /** Must be called for each key `bytes[start, end)` that is put or deleted. */
  onChange(bytes: Uint8Array, start: number, end: number): void {
    if (isDefinitionKey(bytes, start, end)) this.#slots.fill(undefined);
  }
}

export function bypassesIndex(name: Uint8Array): ApiError {
  return new ApiError('bypasses-index', { detail: bypassAdvice(quote(recordsPrefixOf(name))) });
}
