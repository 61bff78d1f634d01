// The view of one key: its value, metadata and history. Edits use compare-and-swap, so they never overwrite a
// concurrent change.
import { formatNumber, formatDuration, formatBytes, measureText } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { formatRevisionAge } from '../revision-age.ts';
import type { ClusterState } from '../connection.ts';
import { takeFocus } from '../focus.ts';
import { errorMessage } from '../text.ts';
import type { KeyValue, StoreClient } from './store-client.ts';
import { escapeCodePoint, hexDump, displayText, decodeUtf8, toBase64, toBytes, withLineEndingsOf } from './bytes.ts';
import { Author } from './author.ts';
import { History } from './history.ts';

const POLL_INTERVAL_MS = 2000;
const CONFLICT_MESSAGE = 'Another client has just modified this key, so your change was not applied. The current value is shown below.';
const EDIT_CONFLICT_MESSAGE =
  'Another client modified this key while you were editing it. Nothing was saved. Your draft and the current value are shown below.';

export interface ValueProps {
  readonly store: StoreClient;
  readonly state: ClusterState;
  readonly id: string;
  readonly canWrite: boolean;
  readonly onDeleted: () => void;
  readonly close: () => void;
}

export function ValueView({ store, state, id, canWrite, onDeleted, close }: ValueProps): JSX.Element {
  const [pair, setPair] = useState<KeyValue | 'gone'>();
  const [latestRevision, setLatestRevision] = useState<string>();
  const [draft, setDraft] = useState<string>();
  const [message, setMessage] = useState('');
  const show = (found: KeyValue | undefined): void => {
    setPair(found ?? 'gone');
    setLatestRevision(undefined);
  };
  const read = (): void => {
    setMessage('');
    store.get(id).then(show, (error: unknown) => setMessage(errorMessage(error)));
  };
  useEffect(read, []);
  // The displayed value is never replaced while the user reads it. Polling only offers a button to reload it.
  useEffect(() => {
    const poll = (): void => {
      if (document.hidden) return;
      store.modRevision(id).then(
        (revision) => setLatestRevision(revision ?? 'gone'),
        () => undefined,
      );
    };
    const timer = setInterval(poll, POLL_INTERVAL_MS);
    return () => clearInterval(timer);
  }, []);
  const head = h(
    'div',
    { class: 'value-head' },
    h('button', { type: 'button', class: 'back', onClick: close }, '‹ Back'),
    h('h1', { tabIndex: -1, ref: takeFocus }, displayText(id)),
  );
  const alert = h('p', { role: 'alert', class: 'warning' }, message);
  if (pair === undefined)
    return h('section', { class: 'value' }, head, alert, message !== '' && h('button', { type: 'button', onClick: read }, 'Try again'));
  if (pair === 'gone') return h('section', { class: 'value' }, head, h('p', {}, 'This key does not exist.'), alert);

  const replace = async (value: string | undefined, successMessage: string): Promise<void> => {
    try {
      const { succeeded, current } = await store.replace(pair, value);
      show(current);
      if (succeeded) setDraft(undefined);
      if (succeeded && value === undefined) onDeleted();
      setMessage(succeeded ? successMessage : draft === undefined ? CONFLICT_MESSAGE : EDIT_CONFLICT_MESSAGE);
    } catch (error) {
      setMessage(errorMessage(error));
    }
  };
  const text = decodeUtf8(toBytes(pair.value));
  const isStale = latestRevision !== undefined && latestRevision !== pair.mod_revision;
  const editor =
    draft !== undefined &&
    h(Editor, {
      draft,
      setDraft,
      save: () => void replace(toBase64(withLineEndingsOf(text ?? '', draft)), 'Saved.'),
      cancel: () => setDraft(undefined),
    });
  return h(
    'section',
    { class: 'value', 'aria-label': 'Value', onKeyDown: backToList },
    head,
    alert,
    editor,
    h(Value, { pair }),
    h(
      'p',
      { class: 'facts' },
      h(KeyMetadata, { store, state, pair }),
      isStale &&
        h(
          'button',
          { type: 'button', onClick: read },
          latestRevision === 'gone' ? 'deleted just now · reload' : 'modified just now · reload',
        ),
      canWrite && draft === undefined && text !== undefined && h('button', { type: 'button', onClick: () => setDraft(text) }, 'Edit'),
      canWrite &&
        draft === undefined &&
        h(DeleteButton, { key: pair.mod_revision, name: displayText(id), remove: () => void replace(undefined, 'Deleted.') }),
    ),
    h(History, {
      key: pair.mod_revision,
      store,
      pair,
      ...(canWrite && { restore: (value: string) => void replace(value, 'Restored.') }),
    }),
  );
}

/** Escape returns the focus to the selected key in the list, so that keyboard users can continue from there. */
function backToList({ key }: KeyboardEvent): void {
  if (key === 'Escape') takeFocus(document.querySelector('.keys-list [aria-pressed=true]'));
}

/** The first click asks for confirmation, and the second one deletes. */
function DeleteButton({ name, remove }: { readonly name: string; readonly remove: () => void }): JSX.Element {
  const [isConfirmed, setConfirmed] = useState(false);
  const deleteButton = h('button', { type: 'button', onClick: () => setConfirmed(true) }, 'Delete');
  return isConfirmed ? h('button', { type: 'button', class: 'danger', onClick: remove }, `Delete ${name}`) : deleteButton;
}

interface EditorProps {
  readonly draft: string;
  readonly setDraft: (draft: string) => void;
  readonly save: () => void;
  readonly cancel: () => void;
}

function Editor({ draft, setDraft, save, cancel }: EditorProps): JSX.Element {
  return h(
    'form',
    {
      class: 'editor',
      onSubmit: (event: SubmitEvent) => {
        event.preventDefault();
        save();
      },
    },
    h('textarea', {
      'aria-label': 'New value',
      rows: Math.min(24, Math.max(4, draft.split('\n').length)),
      value: draft,
      ref: takeFocus,
      onInput: (event: InputEvent) => setDraft((event.target as HTMLTextAreaElement).value),
    }),
    h('button', { type: 'submit' }, 'Save'),
    h('button', { type: 'button', onClick: cancel }, 'Cancel'),
  );
}

type ValueFormat = 'JSON' | 'text' | 'hex';

/** Longer values are truncated, because rendering them would make the page slow. */
const MAX_DISPLAYED_BYTES = 200_000;

function Value({ pair }: { readonly pair: KeyValue }): JSX.Element {
  const bytes = toBytes(pair.value);
  const text =
    decodeUtf8(bytes.subarray(0, MAX_DISPLAYED_BYTES)) ??
    (bytes.length > MAX_DISPLAYED_BYTES ? decodeUtf8(bytes)?.slice(0, MAX_DISPLAYED_BYTES) : undefined);
  const pretty = bytes.length > MAX_DISPLAYED_BYTES ? undefined : prettyJson(text);
  const formats: readonly ValueFormat[] = [
    ...(pretty === undefined ? [] : (['JSON'] as const)),
    ...(text === undefined ? [] : (['text'] as const)),
    'hex',
  ];
  const [preferred, setPreferred] = useState<ValueFormat>('JSON');
  const format = formats.includes(preferred) ? preferred : (formats[0] as ValueFormat);
  const content =
    format === 'hex'
      ? hexDump(bytes.subarray(0, MAX_DISPLAYED_BYTES / 4))
      : (format === 'JSON' ? pretty : text)?.replace(/\p{Bidi_Control}/gu, escapeCodePoint);
  return h(
    'div',
    {},
    h(
      'div',
      { class: 'forms', role: 'group', 'aria-label': 'Display format' },
      formats.map((option) =>
        h('button', { type: 'button', 'aria-pressed': option === format, onClick: () => setPreferred(option) }, option),
      ),
    ),
    h('pre', { tabIndex: 0 }, content === '' ? h('small', {}, '(empty)') : content),
    bytes.length > MAX_DISPLAYED_BYTES && h('small', {}, 'The value is truncated.'),
  );
}

/**
 * Returns the text as indented JSON, or undefined if it is not a JSON object or array. Text with a run of 16 digits is
 * not reformatted, because `JSON.parse` would round large numbers.
 */
function prettyJson(text: string | undefined): string | undefined {
  if (text === undefined || !/^\s*[[{]/.test(text) || /\d{16}/.test(text)) return undefined;
  try {
    return JSON.stringify(JSON.parse(text), undefined, 2);
  } catch {
    return undefined;
  }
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
  const { lease, mod_revision: revision, value } = pair;
  const [ttlText, setTtlText] = useState('');
  useEffect(() => {
    if (lease !== undefined)
      store.remainingMs(pair).then(
        (ms) => setTtlText(` · expires in ${measureText(formatDuration(ms))}`),
        () => undefined,
      );
  }, [revision]);
  const age = formatRevisionAge(Number(revision), state);
  const revisionText = `revision ${formatNumber(Number(revision))}${age === '' ? '' : `, ${age} old`}`;
  return h(
    'small',
    {},
    revisionText,
    h(Author, { key: revision, store, pair }),
    ` · ${measureText(formatBytes(toBytes(value).length))}${ttlText}`,
  );
}
