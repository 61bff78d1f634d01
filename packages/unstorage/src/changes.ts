// Adapts the changes of a space to unstorage's callback, which has no way to report errors.
import { type Space, followKeys } from '@distrokv/kv';

export type OnChange = (event: 'update' | 'remove', key: string) => unknown;

/** Resolves, once the watch is established, to a function that stops it. */
export function watchItems(items: Space<Uint8Array>, onChange: OnChange): Promise<() => Promise<void>> {
  return followKeys(items, (type, key) => onChange(type === 'set' ? 'update' : 'remove', key));
}
