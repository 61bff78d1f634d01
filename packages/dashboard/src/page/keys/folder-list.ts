// Lists the subfolders and keys directly inside a folder. Subfolders appear immediately, and their key counts and
// chains of single folders load in the background.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { displayName } from '../bytes/names.ts';
import type { KeyNavigation } from './key-location.ts';
import { usePages } from './pages-of.ts';
import { useRefresh } from './refresh.ts';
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
  const { pages, footer } = usePages(store, folder, 'Show more', (start) => store.list(folder, start));
  const [rowLoaders] = useState(() => new Set<() => Promise<void>>());
  // Counting can take much longer than listing, so it has its own pace.
  useRefresh(store, folder, async (signal) => {
    for (const load of rowLoaders) if (!signal.aborted) await load();
    return !signal.aborted;
  });
  // The page renders several times a second, and a list can have thousands of rows.
  const rows = useMemo(() => {
    const nameOf = (fullKey: string): string => displayName(fullKey, folder);
    const [folders, keys] = [pages.flatMap((page) => page.folders ?? []), pages.flatMap((page) => page.keys ?? [])];
    return [
      ...folders.map((subfolder) => h(FolderRow, { key: `folder ${subfolder}`, store, folder: subfolder, navigation, nameOf, rowLoaders })),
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

interface FolderRowProps extends Omit<ListProps, 'selectedKey'> {
  readonly nameOf: (folder: string) => string;
  /** While it is shown, the row keeps a function here that reads its facts again. */
  readonly rowLoaders: Set<() => Promise<void>>;
}

/** A folder that contains only one subfolder is shown and opened together with it, as in `/registry/pods/`. */
function FolderRow({ store, folder, navigation, nameOf, rowLoaders }: FolderRowProps): JSX.Element {
  const [end, setEnd] = useState(folder);
  const [count, setCount] = useState('');
  useEffect(() => {
    let isMounted = true;
    const load = async (showsProgress: boolean): Promise<void> => {
      const onProgress = (counted: number, isComplete: boolean): boolean => {
        const isCapped = counted >= MAX_COUNT;
        if (isComplete) setCount(formatNumber(counted));
        else if (isCapped || showsProgress) setCount(`over ${formatNumber(Math.min(counted, MAX_COUNT))}`);
        return isMounted && !isCapped;
      };
      // If these fail, the row opens one level, and has no count.
      await Promise.allSettled([store.endOfChain(folder).then(setEnd), store.count(folder, onProgress)]);
    };
    const first = load(true);
    const reload = (): Promise<void> => first.then(() => load(false));
    rowLoaders.add(reload);
    return () => {
      isMounted = false;
      rowLoaders.delete(reload);
    };
  }, []);
  return h(
    'li',
    {},
    h('button', { type: 'button', onClick: () => navigation.open(end) }, h('span', { 'aria-hidden': 'true' }, '▸ '), nameOf(end)),
    h('small', {}, count),
  );
}

function emptyMessage(folder: string, isSignedIn: boolean): (JSX.Element | string)[] {
  if (folder !== '') return ['This folder is empty.'];
  if (isSignedIn) return ['There are no keys that you have permission to read.'];
  return ['There are no keys yet. Run ', h('code', {}, 'distrokv put hello world'), ' to create one.'];
}
