// Lets the search for queues read folders through the JSON gateway.
import type { FolderSource } from '@distrokv/proto';
import { toBytes } from '../keys/bytes.ts';
import type { StoreClient } from '../keys/store-client.ts';

export function folderSource(store: StoreClient): FolderSource {
  return {
    async list(folder) {
      const { folders = [], keys = [], next } = await store.list(btoa(folder));
      const names = [...folders, ...keys.map(({ key }) => key)].map((key) => atob(key).slice(folder.length));
      return { names, isComplete: next === undefined };
    },
    async firstKey(prefix) {
      const key = await store.firstKey(btoa(prefix));
      return key === undefined ? undefined : atob(key);
    },
    async value(key) {
      const pair = await store.get(btoa(key));
      return pair && toBytes(pair.value);
    },
  };
}
