// `Space.search`: substring search in keys and values. It runs on the server if that has the Browse service, and on the
// client otherwise.
import { ByteSearch } from '@distrokv/base';
import type { BrowseOptions, browse } from '@distrokv/client';
import type { mvccpb } from '@distrokv/proto';
import { text as utf8Text } from '../codecs/text.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { Listing, SearchOptions } from '../api/space.ts';
import { browsePages } from './browse-pages.ts';
import { SKIPPED, decodeOrSkip, limitOf, listing, pages } from './listing.ts';
import { type Namespace, checkRevision } from './namespace.ts';

const SEARCH_OPTIONS: OptionNames<SearchOptions> = { limit: true, at: true, ignoreCase: true, onUnreadable: true, signal: true };

export function search<V, K>(ns: Namespace<V, K>, text: string, options: SearchOptions): Listing<[K, V]> {
  return listing(ns.session, async function* () {
    let remaining = limitOf(checkOptions('search', options, SEARCH_OPTIONS));
    const needle = utf8Text.encode(text);
    if (remaining === 0) return;
    const decode = (pair: mvccpb.KeyValue): [K, V] => [ns.decodeKey(pair), ns.decodeValue(pair)];
    for await (const pair of findMatches(ns, needle, options)) {
      const row = decodeOrSkip(ns.session, decode, pair, options);
      if (row === SKIPPED) continue;
      yield row;
      if (--remaining === 0) return;
    }
  });
}

async function* findMatches<V, K>(
  ns: Namespace<V, K>,
  needle: Uint8Array,
  options: SearchOptions,
): AsyncGenerator<mvccpb.KeyValue, void, undefined> {
  const { session, prefix } = ns;
  const { at, ignoreCase = false, signal } = options;
  const request = (from: BrowseOptions): Promise<browse.SearchResponse> => session.client.search(needle, { prefix, ignoreCase, ...from });
  const readOptions = { at: at === undefined ? 0 : checkRevision(at), signal };
  if (yield* browsePages(session, readOptions, request, ({ kvs }) => kvs)) return;
  const search = new ByteSearch(needle, ignoreCase);
  for await (const { pairs } of pages(ns, { at, signal }, false))
    yield* pairs.filter(({ key, value }) => search.occursIn(key, prefix.length) || search.occursIn(value));
}
