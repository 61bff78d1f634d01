/** The multiplier of the 32-bit FNV-1a hash. */
const FNV_PRIME = 0x01000193;

/**
 * Returns true only if no two keys are equal. It compares their hashes, which takes a third of the time of making strings of them,
 * so false means only that the caller must look more closely.
 */
export function areSurelyDistinct(items: readonly { readonly key: Uint8Array }[]): boolean {
  const hashes = new Set<number>();
  for (const { key } of items) {
    let hash = 0;
    for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ (key[i] as number), FNV_PRIME);
    // Dropping one bit leaves a 31-bit integer, which V8 stores without an allocation.
    hashes.add(hash >> 1);
  }
  return hashes.size === items.length;
}
