// The results of a substring search in keys and values. The server scans for half a second per request, and the user
// can continue the search from there.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { displayName } from '../bytes/names.ts';
import { type ListProps, keyRow } from './folder-list.ts';
import { usePages } from './pages-of.ts';

export function SearchList({ store, folder, query, ...selection }: ListProps & { readonly query: string }): JSX.Element {
  const { pages, footer } = usePages(store, folder, 'Continue searching', (start) => store.search(folder, query, start));
  const rows = useMemo(
    () => pages.flatMap(({ kvs = [] }) => kvs).map(({ key }) => keyRow(key, displayName(key), selection)),
    [pages, selection.selectedKey],
  );
  const seen = pages.reduce((sum, page) => sum + Number(page.seen ?? 0), 0);
  const scope = `${formatNumber(seen)} ${seen === 1 ? 'key' : 'keys'} searched${pages.at(-1)?.next === undefined ? '' : ' so far'}`;
  const matches = rows.length === 0 ? 'No matches' : `${formatNumber(rows.length)} ${rows.length === 1 ? 'match' : 'matches'}`;
  return h(
    'div',
    { class: 'keys-list' },
    h('p', { role: 'status' }, pages.length > 0 && `${matches} in ${scope}.`),
    h('ul', {}, rows),
    footer,
  );
}
