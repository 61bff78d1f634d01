// `Space.folders`: lists the next level of the key hierarchy without reading the contents of each folder.
import { equalBytes, fromUtf8Strict, prefixEnd, quote, readPages } from '@distrokv/base';
import type { etcdserverpb } from '@distrokv/proto';
import type { BrowseOptions, browse } from '@distrokv/client';
import { isTuple } from '../codecs/tuple.ts';
import { KvError, orRolledBack } from '../errors/errors.ts';
import { type Range, successor } from '../common/key-range.ts';
import { checkOptions } from '../arguments/options.ts';
import type { Call } from '../api/call.ts';
import type { Listing, SkipUnreadable } from '../api/space.ts';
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
  let revision = 0;
  let folder: Uint8Array | undefined;
  const read = ({ key, rangeEnd }: Range): Promise<etcdserverpb.RangeResponse> =>
    session
      .readInBulk(options, (signal) => session.client.get(key, { rangeEnd, limit: SCAN_PAGE_KEYS, keysOnly: true, revision, ...signal }))
      .catch((error: unknown) => {
        throw orRolledBack(error);
      });
  const pastFolder = ({ rangeEnd }: Range, last: Uint8Array): Range => ({
    key: (folder && prefixEnd(folder)) ?? successor(last),
    rangeEnd,
  });
  for await (const { kvs, header } of readPages(ns.range({}) as Range, read, pastFolder)) {
    if (revision === 0) revision = header?.revision ?? 0;
    for (const { key } of kvs) {
      if (folder !== undefined && startsWith(key, folder)) continue;
      const slash = key.indexOf(SLASH, prefix.length);
      folder = slash < 0 ? undefined : key.subarray(0, slash + 1);
      if (folder !== undefined) yield folder;
    }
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
