// `Space.folders`: lists the next level of the key hierarchy without reading the contents of each folder.
import { equalBytes, fromUtf8Strict, prefixEnd, quote } from '@distrokv/base';
import type { BrowseOptions, browse } from '@distrokv/client';
import { isTuple } from '../codecs/tuple.ts';
import { KvError, orRolledBack } from '../errors.ts';
import { type Range, successor } from '../key-range.ts';
import { checkOptions } from '../options.ts';
import type { Call } from '../call.ts';
import type { Listing, SkipUnreadable } from '../space.ts';
import { browsePages } from './browse-pages.ts';
import { SKIPPED, decodeOrSkip, listing } from './listing.ts';
import type { Namespace } from './namespace.ts';

/** The page size of the fallback scan. If a page ends inside a folder, the next page starts after that folder. */
const SCAN_PAGE_KEYS = 100;
const SLASH = 0x2f;

export function folders<V, K>(ns: Namespace<V, K>, options: SkipUnreadable & Call): Listing<string> {
  return listing(ns.session, async function* () {
    if (isTuple(ns.keys))
      throw new TypeError('folders: keys of tuple() have no folders; use list or keys with a prefix, such as { prefix: [part] }');
    const { signal } = checkOptions('folders', options, { onUnreadable: true, signal: true });
    for await (const folder of findFolders(ns, { signal })) {
      const name = decodeOrSkip(ns.session, (key) => nameOf(key, ns.prefix), folder, options);
      if (name !== SKIPPED) yield name;
    }
  });
}

async function* findFolders<V, K>(ns: Namespace<V, K>, options: Call): AsyncGenerator<Uint8Array, void, undefined> {
  const { session, prefix } = ns;
  const request = (from: BrowseOptions): Promise<browse.ListResponse> => session.client.list(prefix, { foldersOnly: true, ...from });
  if (!(yield* browsePages(session, options, request, (response) => response.folders))) yield* skipScan(ns, options);
}

/** The fallback for servers without the Browse service. It uses only range reads. */
async function* skipScan<V, K>(ns: Namespace<V, K>, options: Call): AsyncGenerator<Uint8Array, void, undefined> {
  const { session, prefix } = ns;
  let range = ns.range({}) as Range;
  let revision = 0;
  let folder: Uint8Array | undefined;
  for (;;) {
    const request = { rangeEnd: range.rangeEnd, limit: SCAN_PAGE_KEYS, keysOnly: true, revision };
    const { kvs, more, header } = await session
      .readInBulk(options, (signal) => session.client.get(range.key, { ...request, ...signal }))
      .catch((error: unknown) => {
        throw orRolledBack(error);
      });
    if (revision === 0) revision = header?.revision ?? 0;
    for (const { key } of kvs) {
      if (folder !== undefined && startsWith(key, folder)) continue;
      const slash = key.indexOf(SLASH, prefix.length);
      folder = slash < 0 ? undefined : key.subarray(0, slash + 1);
      if (folder !== undefined) yield folder;
    }
    const last = kvs.at(-1);
    if (!more || last === undefined) return;
    range = { key: (folder && prefixEnd(folder)) ?? successor(last.key), rangeEnd: range.rangeEnd };
  }
}

function startsWith(key: Uint8Array, folder: Uint8Array): boolean {
  return equalBytes(key.subarray(0, folder.length), folder);
}

function nameOf(folder: Uint8Array, prefix: Uint8Array): string {
  try {
    return fromUtf8Strict(folder.subarray(prefix.length));
  } catch (cause) {
    throw new KvError('unreadable', `the name of the folder ${quote(folder)} is not valid UTF-8`, { key: folder, cause });
  }
}
