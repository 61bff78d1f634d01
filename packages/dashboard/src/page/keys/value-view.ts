// The view of one key: its value, metadata and history. Edits use compare-and-swap, so they never overwrite a
// concurrent change.
import { formatNumber, formatDuration, formatBytes, measureText } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { type Run, type Work, useActions } from '../action.ts';
import { BytesView } from '../bytes/bytes-view.ts';
import { displayName } from '../bytes/names.ts';
import { formatRevisionAge } from '../revision-age.ts';
import type { ClusterState } from '../connection.ts';
import { takeFocus } from '../focus.ts';
import { usePolling } from '../live/visibility.ts';
import type { KeyValue, StoreClient } from './store-client.ts';
import { Author } from './author.ts';
import { DeletedKey } from './deleted-key.ts';
import type { DraftSlot } from './drafts.ts';
import { editableText } from './editable.ts';
import { Editor } from './editor.ts';
import { History } from './history.ts';

const CONFLICT_MESSAGE = 'Another client has just modified this key, so your change was not applied. The current value is shown below.';

export interface ValueProps extends DraftSlot {
  readonly store: StoreClient;
  readonly state: ClusterState;
  readonly id: string;
  readonly canWrite: boolean;
  /** Called when this view has created or deleted the key. */
  readonly onListChanged: () => void;
  readonly close: () => void;
}

export function ValueView({ store, state, id, canWrite, draft, setDraft, onListChanged, close }: ValueProps): JSX.Element {
  const [loaded, setLoaded] = useState<{ readonly pair: KeyValue | undefined }>();
  const pair = loaded?.pair;
  const actions = useActions();
  const read: Work = async () => {
    setLoaded({ pair: await store.get(id) });
    return '';
  };
  useLayoutEffect(() => actions.start(read), []);
  // The displayed value is never replaced while the user reads it. Polling only offers a button to reload it.
  const latest = usePolling(async () => ({ loaded, revision: await store.modRevision(id) }), [loaded]);
  const isStale = latest !== undefined && latest.loaded === loaded && latest.revision !== pair?.mod_revision;
  const original = useMemo(() => pair && editableText(pair.value), [pair]);
  const name = displayName(id);

  const show = (current: KeyValue | undefined): void => {
    setLoaded({ pair: current });
    if ((current === undefined) !== (pair === undefined)) onListChanged();
  };
  const replace = async (value: string | undefined, outcome: string): Promise<string> => {
    const { succeeded, current } = await store.replace(id, pair, value);
    show(current);
    if (!succeeded) throw new Error(current === undefined ? 'Another client has just deleted this key.' : CONFLICT_MESSAGE);
    return outcome;
  };
  const remove: Work = async (run) => {
    const detail = `You can restore it here until its history is compacted${pair?.lease === undefined ? '' : ', but not its expiry or its lease'}.`;
    await run.ask({ title: `Delete ${name}?`, detail, agree: 'Delete the key' });
    return replace(undefined, 'Deleted.');
  };
  const restore = async (run: Run, { value = '', mod_revision: revision, lease }: KeyValue): Promise<string> => {
    const title = `Restore revision ${formatNumber(Number(revision))} of ${name}?`;
    if (pair !== undefined)
      await run.ask({
        title,
        detail: 'It replaces the current value, which stays in the history until that is compacted.',
        agree: 'Replace the value',
      });
    else if (lease !== undefined)
      await run.ask({
        title,
        detail: 'The key had an expiry or a lease, and the restored key has neither.',
        agree: 'Restore without expiry',
      });
    return replace(value, 'Restored.');
  };
  const canChange = canWrite && draft === undefined;
  const restoreButton = (label: string) => (version: KeyValue) => canChange && actions.button(label, (run) => restore(run, version));
  const edit: Work = () => {
    if (original !== undefined) setDraft({ base: pair, original, text: original.text });
    return Promise.resolve('');
  };
  const change = latest?.revision === undefined ? 'deleted' : pair === undefined ? 'created' : 'modified';
  const reload =
    loaded === undefined
      ? !actions.isBusy && actions.button('Try again', read)
      : isStale && actions.button(`${change} just now · reload`, read);
  return h(
    'section',
    { class: 'value', 'aria-label': 'Value', onKeyDown: backToList },
    h(
      'div',
      { class: 'value-head' },
      h('button', { type: 'button', class: 'back', onClick: close }, '‹ Back'),
      h('h1', { tabIndex: -1, ref: takeFocus }, name),
    ),
    actions.status,
    draft && h(Editor, { store, actions, id, draft, setDraft, onAnswer: show }),
    loaded && !pair && h(DeletedKey, { store, id, restoreButton: restoreButton('Restore') }),
    pair && h(BytesView, { value: pair.value ?? '', name }),
    h(
      'p',
      { class: 'facts' },
      pair && h(KeyMetadata, { key: pair.mod_revision, store, state, pair }),
      canChange && original && actions.button('Edit', edit),
      canChange && pair && actions.button('Delete', remove),
      reload,
    ),
    pair && h(History, { key: pair.mod_revision, store, pair, restoreButton: restoreButton('Restore this version') }),
  );
}

/** Escape returns the focus to the selected key in the list, so that keyboard users can continue from there. */
function backToList({ key, target }: KeyboardEvent): void {
  if (key === 'Escape' && (target as Element).closest('dialog') === null)
    takeFocus(document.querySelector('.keys-list [aria-pressed=true]'));
}

function KeyMetadata({
  store,
  state,
  pair,
}: {
  readonly store: StoreClient;
  readonly state: ClusterState;
  readonly pair: KeyValue;
}): JSX.Element {
  const { lease, mod_revision: revision, value = '' } = pair;
  const size = useMemo(() => atob(value).length, []);
  const [ttlText, setTtlText] = useState('');
  useEffect(() => {
    if (lease !== undefined)
      store.remainingMs(pair).then(
        (ms) => setTtlText(` · expires in ${measureText(formatDuration(ms))}`),
        () => undefined,
      );
  }, []);
  const age = formatRevisionAge(Number(revision), state);
  const revisionText = `revision ${formatNumber(Number(revision))}${age === '' ? '' : `, ${age} old`}`;
  return h('small', {}, revisionText, h(Author, { store, pair }), ` · ${measureText(formatBytes(size))}${ttlText}`);
}
