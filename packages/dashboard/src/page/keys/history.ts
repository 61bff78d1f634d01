// The previous versions of a key, also from before a deletion, back to its first creation or the last history compaction.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { type Work, useActions } from '../action.ts';
import { BytesView } from '../bytes/bytes-view.ts';
import { displayName, displayText } from '../bytes/names.ts';
import { hasKind } from '../call-error.ts';
import type { EarlierVersion, KeyValue, StoreClient } from './store-client.ts';
import { Author } from './author.ts';

const VERSIONS_PER_PAGE = 10;
/** An excerpt highlights at most this many bytes, and shows `CONTEXT_BYTES` on each side of them. */
const MAX_DIFF_BYTES = 120;
const CONTEXT_BYTES = MAX_DIFF_BYTES / 4;
/** The UTF-8 continuation bytes at the end of a binary string. A character has at most three. */
const TRAILING_CONTINUATION_BYTES = /[\x80-\xbf]{0,3}$/;

export interface HistoryProps {
  readonly store: StoreClient;
  readonly pair: KeyValue;
  readonly restoreButton: (version: KeyValue) => JSX.Element | false;
}

export function History({ store, pair, restoreButton }: HistoryProps): JSX.Element {
  const [versions, setVersions] = useState<readonly EarlierVersion[]>([]);
  const [endMessage, setEndMessage] = useState('');
  const actions = useActions();
  const loadOlder: Work = async () => {
    const found: EarlierVersion[] = [];
    try {
      for (let last: KeyValue = versions.at(-1) ?? pair; found.length < VERSIONS_PER_PAGE; last = found.at(-1) as KeyValue) {
        const previous = await store.previous(last);
        if (previous === undefined) {
          setEndMessage('No earlier versions: the key was created here.');
          break;
        }
        found.push(previous);
      }
    } catch (error) {
      if (!hasKind(error, 'compacted')) throw error;
      setEndMessage('Any earlier versions have been removed by history compaction.');
    }
    setVersions([...versions, ...found]);
    return '';
  };
  return h(
    'section',
    { class: 'history', 'aria-label': 'History' },
    h('h2', {}, 'History'),
    h(
      'ol',
      {},
      versions.map((version, i) =>
        h('li', { key: version.mod_revision }, h(Version, { store, version, next: versions[i - 1] ?? pair }), restoreButton(version)),
      ),
    ),
    endMessage === ''
      ? actions.button(versions.length === 0 ? 'Show previous versions' : 'Show older versions', loadOlder)
      : h('small', {}, endMessage),
    actions.status,
  );
}

/** An excerpt that opens to the whole value. */
function Version({
  store,
  version,
  next,
}: {
  readonly store: StoreClient;
  readonly version: EarlierVersion;
  readonly next: KeyValue;
}): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const { key, value = '', mod_revision: revision, deletedAt } = version;
  const deletion = deletedAt !== undefined && `, deleted at revision ${formatNumber(deletedAt)}`;
  const excerpt = useMemo(() => highlightDifference(atob(value), atob(next.value ?? '')), []);
  return h(
    'details',
    { onToggle: ({ target }: Event) => setOpen((target as HTMLDetailsElement).open) },
    h(
      'summary',
      {},
      h('small', {}, `revision ${formatNumber(Number(revision))}`, h(Author, { store, pair: version }), deletion),
      ' ',
      h('code', {}, excerpt),
    ),
    isOpen && h(BytesView, { value, name: `${displayName(key)} ${revision}` }),
  );
}

/** Returns an excerpt of `value` that highlights the part in which it differs from the next version. Both are binary strings. */
function highlightDifference(value: string, next: string): (JSX.Element | string)[] {
  const shared = Math.min(value.length, next.length);
  // The difference lies between the longest common prefix and the longest common suffix.
  let start = 0;
  let suffix = 0;
  while (start < shared && value[start] === next[start]) start++;
  while (suffix < shared - start && value.at(-1 - suffix) === next.at(-1 - suffix)) suffix++;
  const end = Math.min(value.length - suffix, start + MAX_DIFF_BYTES);
  const from = Math.max(0, start - CONTEXT_BYTES);
  const to = end + CONTEXT_BYTES;
  // A cut must not split a character, so an offset inside one moves back to its first byte.
  const boundary = (at: number): number =>
    at >= value.length ? at : at - (TRAILING_CONTINUATION_BYTES.exec(value.slice(Math.max(1, at - 2), at + 1))?.[0].length ?? 0);
  const part = (a: number, b: number): string => displayText(btoa(value.slice(boundary(a), boundary(b))));
  return [`${from > 0 ? '…' : ''}${part(from, start)}`, h('mark', {}, part(start, end)), `${part(end, to)}${to < value.length ? '…' : ''}`];
}
