// The Live page: changes as they happen, locks and watchers. It shows only what the signed-in user may read.
import { formatNumber, type HealthSummary } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { isTenant, readablePrefixes } from '../access.ts';
import { displayName } from '../bytes/names.ts';
import { formatFragment } from '../keys/key-location.ts';
import { parentOf, decodeUtf8, toBase64, toBytes } from '../keys/bytes.ts';
import type { PageProps } from '../page-props.ts';
import { Summary, plainSummary } from '../summary.ts';
import { type Change, ChangeFeed, type ChangesView, type WatchEvent, formatPreview } from './change-feed.ts';
import { prefixRange, watchPrefix } from './watch-prefix.ts';
import { LockList } from './lock-list.ts';
import { LockIndex } from './locks.ts';
import { WatcherList } from './watcher-list.ts';

const REDRAW_MS = 250;
/** Few enough that the sampled changes below them stay in view. */
const MAX_FOLDER_ROWS = 5;

export function LivePage(props: PageProps): JSX.Element {
  const readable = readablePrefixes(props.state.history);
  const [prefix, setPrefix] = useState(readable[0] ?? '');
  const [text, setText] = useState(decodeUtf8(toBytes(prefix)) ?? '');
  const applyFilter = (event: SubmitEvent): void => {
    event.preventDefault();
    setPrefix(text === '' ? (readable[0] ?? '') : toBase64(text));
  };
  const open = (folder: string): void => {
    setText(decodeUtf8(toBytes(folder)) ?? '');
    setPrefix(folder);
  };
  const onInput = (event: Event): void => setText((event.target as HTMLInputElement).value);
  return h(
    'div',
    { class: 'live' },
    h(
      'form',
      { onSubmit: applyFilter },
      h('input', {
        type: 'search',
        value: text,
        onInput,
        placeholder: 'Filter by key prefix…',
        'aria-label': 'Filter by key prefix',
        list: 'prefixes',
      }),
      h(
        'datalist',
        { id: 'prefixes' },
        readable.map((each) => h('option', { value: decodeUtf8(toBytes(each)) ?? '' })),
      ),
    ),
    h(LiveView, { key: prefix, prefix, open, ...props }),
  );
}

interface LiveViewProps extends PageProps {
  readonly prefix: string;
  readonly open: (folder: string) => void;
}

function LiveView({ state, connection, prefix, open }: LiveViewProps): JSX.Element {
  const [view, setView] = useState<ChangesView>({ perSecond: 0, folders: [], newest: [] });
  const [errorText, setErrorText] = useState('Connecting…');
  const list = useRef<HTMLDivElement>(null);
  const locks = useMemo(() => new LockIndex(prefixRange(prefix).key), [prefix]);
  useEffect(() => {
    const changes = new ChangeFeed(prefix);
    const onEvents = (events: readonly WatchEvent[]): void => {
      changes.add(events, Date.now());
      locks.observe(events);
    };
    const stop = watchPrefix(connection, prefix, onEvents, setErrorText);
    let isEmpty = true;
    const redraw = (): void => {
      // Updates pause while the list is hovered or focused, so that the user can read it.
      if (!isEmpty && list.current?.matches(':hover, :focus-visible, :has(:focus-visible)') === true) return;
      const next = changes.view(Date.now());
      isEmpty = next.newest.length === 0;
      setView(next);
    };
    const timer = setInterval(redraw, REDRAW_MS);
    return () => {
      clearInterval(timer);
      stop();
    };
  }, [connection, prefix, locks]);
  const { folders, newest } = view;
  const unreachableText = state.unreachableMs === undefined ? '' : `${state.history.from} is unreachable.`;
  return h(
    'div',
    {},
    h(Summary, { summary: summarize(view, prefix, unreachableText || errorText) }),
    h(
      'div',
      { class: 'feed', ref: list, tabIndex: 0, role: 'region', 'aria-label': 'Changes' },
      h(
        'ul',
        { class: 'keys-list' },
        folders
          .slice(0, MAX_FOLDER_ROWS)
          .map(([folder, count]) =>
            h(
              'li',
              { key: folder },
              h('button', { type: 'button', disabled: folder === prefix, onClick: () => open(folder) }, nameOf(folder)),
              h('small', {}, `${formatNumber(count)}/s`),
            ),
          ),
      ),
      h(
        'ul',
        { class: 'changes' },
        newest.map((change) => h(Row, { key: change.id, change })),
      ),
    ),
    h(LockList, { connection, state, prefix, index: locks }),
    !isTenant(state.history) && h(WatcherList, { connection }),
  );
}

function Row({ change: { atMs, isDelete, key, value } }: { readonly change: Change }): JSX.Element {
  const tenth = Math.floor((atMs % 1_000) / 100);
  return h(
    'li',
    {},
    h('small', {}, `${new Date(atMs).toTimeString().slice(0, 8)}.${tenth}`),
    h('small', {}, isDelete ? 'delete' : 'put'),
    h(
      'code',
      {},
      key.isAll
        ? h('a', { href: formatFragment({ folder: parentOf(key.bytes), key: key.bytes }) }, displayName(key.bytes))
        : formatPreview(key),
    ),
    h('code', {}, formatPreview(value)),
  );
}

function nameOf(folder: string): string {
  return folder === '' ? '(top level)' : displayName(folder);
}

function summarize({ perSecond, folders, newest }: ChangesView, prefix: string, errorText: string): HealthSummary {
  const where = prefix === '' ? '' : ` under ${displayName(prefix)}`;
  if (errorText !== '') return plainSummary('Not watching for changes.', errorText);
  const [first] = folders;
  if (first) {
    const [folder, changes] = first;
    const busiestText = 2 * changes <= perSecond ? '' : folder === '' ? ', mostly at the top level' : `, mostly in ${displayName(folder)}`;
    return plainSummary(
      `High change rate${where}${busiestText}.`,
      `${formatNumber(perSecond)} changes per second. These are the busiest folders, and a sample of the changes.`,
    );
  }
  if (newest.length === 0) return plainSummary(`No changes${where} yet.`, 'Changes appear here as they happen.');
  return plainSummary(`Latest changes${where}.`, 'Hover over or focus the list to pause it.');
}
