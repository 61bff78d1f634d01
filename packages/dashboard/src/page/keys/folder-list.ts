// Lists the subfolders and keys directly inside a folder. Subfolders appear immediately, and their key counts and
// chains of single folders load in the background.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { displayName } from '../bytes/names.ts';
import type { KeyNavigation } from './key-location.ts';
import { usePages } from './pages-of.ts';
import type { StoreClient } from './store-client.ts';

/** Counting stops here, and the result is shown as a lower bound. */
const MAX_COUNT = 10_000_000;

export interface ListProps {
  readonly store: StoreClient;
  readonly folder: string;
  readonly navigation: KeyNavigation;
  readonly selectedKey: string | undefined;
}

export function FolderList({ store, folder, navigation, selectedKey }: ListProps): JSX.Element {
  const { pages, footer } = usePages(folder, 'Show more', (start) => store.list(folder, start));
  // The page renders several times a second, and a list can have thousands of rows.
  const rows = useMemo(() => {
    const nameOf = (fullKey: string): string => displayName(fullKey, folder);
    const [folders, keys] = [pages.flatMap((page) => page.folders ?? []), pages.flatMap((page) => page.keys ?? [])];
    return [
      ...folders.map((subfolder) => h(FolderRow, { key: `folder ${subfolder}`, store, folder: subfolder, navigation, nameOf })),
      ...keys.map(({ key }) => keyRow(key, nameOf(key), { navigation, selectedKey })),
    ];
  }, [pages, selectedKey]);
  const isEmpty = rows.length === 0 && pages.length > 0 && pages.at(-1)?.next === undefined;
  return h('div', { class: 'keys-list' }, isEmpty ? h('p', {}, emptyMessage(folder, store.isSignedIn)) : h('ul', {}, rows), footer);
}

export function keyRow(key: string, name: string, { navigation, selectedKey }: Pick<ListProps, 'navigation' | 'selectedKey'>): JSX.Element {
  const props = { type: 'button', 'aria-pressed': key === selectedKey, onClick: () => navigation.show(key) } as const;
  return h('li', { key }, h('button', props, name || h('small', {}, '(no name)')));
}

/** A folder that contains only one subfolder is shown and opened together with it, as in `/registry/pods/`. */
function FolderRow(props: Omit<ListProps, 'selectedKey'> & { readonly nameOf: (folder: string) => string }): JSX.Element {
  const { store, folder, navigation, nameOf } = props;
  const [end, setEnd] = useState(folder);
  // If this fails, the row opens one level.
  useEffect(() => void store.endOfChain(folder).then(setEnd, () => undefined), []);
  return h(
    'li',
    {},
    h('button', { type: 'button', onClick: () => navigation.open(end) }, h('span', { 'aria-hidden': 'true' }, '▸ '), nameOf(end)),
    h(Count, { store, folder }),
  );
}

function emptyMessage(folder: string, isSignedIn: boolean): (JSX.Element | string)[] {
  if (folder !== '') return ['This folder is empty.'];
  if (isSignedIn) return ['There are no keys that you have permission to read.'];
  return ['There are no keys yet. Run ', h('code', {}, 'distrokv put hello world'), ' to create one.'];
}

function Count({ store, folder }: { readonly store: StoreClient; readonly folder: string }): JSX.Element {
  const [count, setCount] = useState('');
  useEffect(() => {
    let isMounted = true;
    const onProgress = (counted: number, isComplete: boolean): boolean => {
      const isCapped = counted >= MAX_COUNT;
      if (isMounted) setCount(isComplete ? formatNumber(counted) : `over ${formatNumber(isCapped ? MAX_COUNT : counted)}`);
      return isMounted && !isCapped;
    };
    store.count(folder, onProgress).catch(() => undefined); // The count is optional, so errors are ignored.
    return () => void (isMounted = false);
  }, []);
  return h('small', {}, count);
}
