// Checks replica consistency: members that have applied the same entries must have identical stores, including every
// change in the history and every key at every revision.
import { utf8 } from '@distrokv/base';
import type { Storage } from '@distrokv/server';
import { Violation } from '../violation.ts';

/** Throws a Violation unless all replicas have the same applied index and contents. Returns the hash of those contents. */
export function checkReplicas(replicas: readonly { readonly name: string; readonly storage: Storage }[]): string {
  const [first, ...others] = replicas;
  if (!first) return '';
  const expected = contentHash(first.storage);
  for (const { name, storage } of others) {
    const { appliedIndex } = storage.store.state;
    const { appliedIndex: firstApplied } = first.storage.store.state;
    if (appliedIndex !== firstApplied)
      throw new Violation('replicas', `${name} has applied ${appliedIndex} entries, but ${first.name} has applied ${firstApplied}`);
    const hash = contentHash(storage);
    if (hash !== expected)
      throw new Violation(
        'replicas',
        `${name} and ${first.name} diverged after applying the same ${appliedIndex} entries: hashes ${hash} and ${expected}`,
      );
  }
  return expected;
}

const FNV_OFFSET_BASIS = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/** Combines the store's own hash of its keys with an FNV-1a hash of its changes, metadata, leases and deadlines. */
function contentHash({ engine, store }: Storage): string {
  let hash = FNV_OFFSET_BASIS;
  const mix = (bytes: Uint8Array): void => {
    for (const byte of bytes) hash = Math.imul(hash ^ byte, FNV_PRIME);
    hash = Math.imul(hash ^ bytes.length, FNV_PRIME);
  };
  // Members defer large deletes at different points, so their stored history records may differ. The hash therefore covers the
  // changes that the history yields, and not its keyspace.
  for (const { revision, key } of store.keys.history.between(Math.max(1, store.state.compactRevision), store.state.revision)) {
    mix(utf8(`${revision}`));
    mix(key);
  }
  for (const name of ['meta', 'leases', 'lease-keys', 'expiries'] as const) {
    const iterator = engine.keyspace(name).iterator();
    try {
      while (iterator.next()) {
        mix(iterator.key);
        mix(iterator.value);
      }
    } finally {
      iterator.close();
    }
  }
  const steps = store.reads.hash(0);
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  return `${step.value.hash.toString(16)}.${(hash >>> 0).toString(16).padStart(8, '0')}@${store.state.revision}`;
}
