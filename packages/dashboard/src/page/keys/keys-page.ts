// The Keys page: a browser with the contents of a folder on the left and the selected key on the right. A folder is a
// key prefix that ends in a slash.
import { h, type JSX } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { canWriteAll, canWriteKey, canWriteSome, isTenant } from '../access.ts';
import { displayName } from '../bytes/names.ts';
import type { PageProps } from '../page-props.ts';
import { OwnLimits } from '../usage/quotas.ts';
import { StoreClient } from './store-client.ts';
import { toBytes, fromBytes, parentOf } from './bytes.ts';
import { type Drafts, isChanged, useDrafts } from './drafts.ts';
import { FolderMenu } from './folder-menu.ts';
import { FolderList } from './folder-list.ts';
import { NewKey } from './new-key.ts';
import { formatFragment, type KeyLocation, type KeyNavigation, parseFragment, useFragment } from './key-location.ts';
import { SearchList } from './search-list.ts';
import { ValueView } from './value-view.ts';

export function KeysPage({ state, connection }: PageProps): JSX.Element {
  const store = useMemo(() => new StoreClient(connection), [connection]);
  const { folder, key } = parseFragment(useFragment());
  const [searched, setSearched] = useState({ folder, text: '' });
  /** A search applies only to the folder in which it was started. */
  const query = searched.folder === folder ? searched.text : '';
  /** Incremented when this page creates or deletes keys, to reload the list. */
  const [reloadCount, setReloadCount] = useState(0);
  const reload = (): void => setReloadCount((count) => count + 1);
  const { history } = state;
  const title = displayName(key ?? folder) || 'Keys';
  useEffect(() => void (document.title = `${title} · DistroKV`), [title]);
  const navigation: KeyNavigation = {
    open(next) {
      navigate({ folder: next });
      setSearched({ folder: next, text: '' });
    },
    show: (next) => navigate({ folder, key: next }),
  };
  const drafts = useDrafts(history);
  const [newKeyPlace, keyPlace] = [formatFragment({ folder }), key === undefined ? '' : formatFragment({ folder: parentOf(key), key })];
  /** Incremented when this page creates a key, which may be the one that it shows as deleted. */
  const [createdCount, setCreatedCount] = useState(0);
  const onCreated = (created: string): void => {
    navigation.show(created);
    setCreatedCount((count) => count + 1);
    reload();
  };
  const search = (text: string): void => {
    setSearched({ folder, text });
    navigate({ folder });
  };
  const list =
    query === ''
      ? h(FolderList, { key: `${folder} ${reloadCount}`, store, folder, navigation, selectedKey: key })
      : h(SearchList, { key: `${folder} ${query} ${reloadCount}`, store, folder, query, navigation, selectedKey: key });
  return h(
    'div',
    { class: key === undefined ? 'keys' : 'keys has-key' },
    h(
      'div',
      { class: 'keys-bar' },
      h(Breadcrumbs, { folder, open: navigation.open }),
      canWriteSome(history, folder) && h(NewKey, { key: `new ${folder}`, store, folder, ...drafts.at(newKeyPlace), onCreated }),
      h(Search, { key: folder, query, search }),
    ),
    h(DraftLinks, { drafts, shown: [newKeyPlace, keyPlace] }),
    isTenant(history) && h(OwnLimits, { connection, changeCount: reloadCount }),
    folder !== '' && h(FolderMenu, { key: `menu ${folder}`, store, folder, canWrite: canWriteAll(history, folder), onDeleted: reload }),
    list,
    key !== undefined &&
      h(ValueView, {
        key: `${key} ${createdCount}`,
        store,
        state,
        id: key,
        canWrite: canWriteKey(history, key),
        ...drafts.at(keyPlace),
        onListChanged: reload,
        close: () => navigate({ folder }),
      }),
  );
}

/** Links to the drafts that are not on the screen. */
function DraftLinks({ drafts, shown }: { readonly drafts: Drafts; readonly shown: readonly string[] }): JSX.Element | null {
  const links = [...drafts.all]
    .filter(([place, draft]) => !shown.includes(place) && isChanged(draft))
    .map(([place]) => {
      const { folder, key } = parseFragment(place);
      return h('a', { href: place }, key === undefined ? `a new key in ${displayName(folder) || 'All keys'}` : displayName(key));
    });
  return links.length === 0 ? null : h('p', { class: 'drafts warning' }, 'Unsaved drafts:', links);
}

function navigate(keyLocation: KeyLocation): void {
  location.hash = formatFragment(keyLocation);
}

function Search({ query, search }: { readonly query: string; readonly search: (text: string) => void }): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  // The input is uncontrolled, so that a re-render does not discard text that has not been submitted yet.
  useEffect(() => void (input.current && (input.current.value = query)), [query]);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    search(input.current?.value ?? '');
  };
  const label = 'Search keys and values';
  return h(
    'form',
    { role: 'search', onSubmit: submit },
    h('input', { type: 'search', placeholder: label, 'aria-label': label, ref: input }),
  );
}

/** The path of a folder. Each segment opens the folder that it ends. */
function Breadcrumbs({ folder, open }: { readonly folder: string; readonly open: KeyNavigation['open'] }): JSX.Element {
  const bytes = toBytes(folder);
  const ends = [...bytes.entries()].filter(([, byte]) => byte === SLASH).map(([at]) => at + 1);
  const parts = ends.map((end, i) => ({ prefix: fromBytes(bytes.slice(0, end)), segment: fromBytes(bytes.slice(ends[i - 1] ?? 0, end)) }));
  const crumb = (prefix: string, name: string): JSX.Element =>
    h('button', { type: 'button', 'aria-current': prefix === folder ? 'location' : undefined, onClick: () => open(prefix) }, name);
  return h(
    'nav',
    { class: 'path', 'aria-label': 'Folder' },
    crumb('', 'All keys'),
    ...parts.map(({ prefix, segment }) => crumb(prefix, displayName(segment))),
  );
}

const SLASH = 0x2f;
