// Lets the search for queues read folders with plain range requests, which etcd answers too.
import { prefixEnd, successor } from '@distrokv/base';
import type { Client } from '@distrokv/client';
import type { FolderSource } from '@distrokv/proto';

/** The most names of a folder, and the keys of one request. */
const PAGE_NAMES = 200;
/** It is the smallest key, and as the end of a range it means that there is none. */
const ZERO = Uint8Array.of(0);

const bytesOf = (binary: string): Uint8Array => Buffer.from(binary, 'latin1');

export function folderSource(client: Client): FolderSource {
  const readKeys = async (folder: string, from: Uint8Array, limit: number): Promise<{ keys: string[]; more: boolean }> => {
    const rangeEnd = folder === '' ? ZERO : (prefixEnd(bytesOf(folder)) ?? ZERO);
    const { kvs, more } = await client.get(from, { rangeEnd, limit, keysOnly: true, skipCount: true });
    return { keys: kvs.map(({ key }) => Buffer.from(key).toString('latin1')), more };
  };
  return {
    async list(folder) {
      const names = new Set<string>();
      for (let from = folder === '' ? ZERO : bytesOf(folder); names.size < PAGE_NAMES;) {
        const { keys, more } = await readKeys(folder, from, PAGE_NAMES);
        const page = keys.map((key) => key.slice(folder.length, key.indexOf('/', folder.length) + 1 || undefined));
        for (const name of page) names.add(name);
        const last = page.at(-1);
        if (!more || last === undefined) return { names: [...names], isComplete: true };
        // If the page ends inside a subfolder, the next one starts after that subfolder.
        from = last.endsWith('/') ? (prefixEnd(bytesOf(folder + last)) as Uint8Array) : successor(bytesOf(folder + last));
      }
      return { names: [...names], isComplete: false };
    },
    firstKey: async (prefix) => (await readKeys(prefix, bytesOf(prefix), 1)).keys[0],
    value: async (key) => (await client.get(bytesOf(key))).kvs[0]?.value,
  };
}
