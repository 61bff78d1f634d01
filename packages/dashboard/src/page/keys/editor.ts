// The editor of an existing or a new key. It saves by compare-and-swap, so it never overwrites a change that the user has not seen.
import { utf8 } from '@distrokv/base';
import { h, type JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Actions, Run } from '../action.ts';
import { describeCbor, isJson } from '../bytes/formats.ts';
import { displayName } from '../bytes/names.ts';
import { takeFocus } from '../focus.ts';
import { decodeUtf8, toBase64, toBytes } from './bytes.ts';
import { type Draft, type DraftSlot, isChanged } from './drafts.ts';
import type { KeyValue, StoreClient } from './store-client.ts';

const ROWS = { least: 4, most: 24 } as const;

export interface EditorProps {
  readonly store: StoreClient;
  readonly actions: Actions;
  /** The key, in base64. It is undefined for a new key, whose name is in the draft. */
  readonly id: string | undefined;
  readonly draft: Draft;
  readonly setDraft: DraftSlot['setDraft'];
  /** Receives the key as it is after an attempt to save. */
  readonly onAnswer: (current: KeyValue | undefined, isSaved: boolean) => void;
}

export function Editor({ store, actions, id, draft, setDraft, onAnswer }: EditorProps): JSX.Element {
  const { base, original, text, name } = draft;
  const save = async (run: Run): Promise<string> => {
    const key = id ?? toBase64(name ?? '');
    const value = original.stored(text);
    const doubt = await doubtAbout(store, key, base, value);
    const risk = 'An application that reads this key or lists its folder may fail.';
    if (doubt !== undefined) await run.ask({ title: doubt, detail: risk, agree: 'Save anyway' });
    const { succeeded: isSaved, current } = await store.replace(key, base, toBase64(value));
    // After a conflict, the draft is based on the current version, so that saving again replaces that.
    if (isSaved) setDraft(undefined);
    else if (id !== undefined) setDraft({ base: current });
    onAnswer(current, isSaved);
    if (isSaved) return 'Saved.';
    throw new Error(id === undefined ? 'This key already exists. Nothing was saved.' : describeConflict(base, current));
  };
  const discard = async (run: Run): Promise<string> => {
    if (isChanged(draft)) await run.ask({ title: 'Discard your draft?', detail: 'It has not been saved.', agree: 'Discard the draft' });
    setDraft(undefined);
    return '';
  };
  const onInput =
    (field: 'name' | 'text') =>
    ({ target }: InputEvent): void =>
      setDraft({ [field]: (target as HTMLInputElement).value });
  const rows = useMemo(() => Math.max(ROWS.least, text.split('\n', ROWS.most).length), [text]);
  return h(
    'form',
    { class: 'editor', onSubmit: actions.submit(save) },
    id === undefined &&
      h('input', {
        name: 'key',
        'aria-label': 'Key',
        required: true,
        autocomplete: 'off',
        value: name,
        ref: takeFocus,
        onInput: onInput('name'),
      }),
    h('textarea', {
      name: 'value',
      'aria-label': 'New value',
      placeholder: 'Value',
      spellcheck: false,
      // What is typed during a save would be lost with the draft.
      readOnly: actions.isBusy,
      rows,
      value: text,
      ref: id === undefined ? null : takeFocus,
      onInput: onInput('text'),
    }),
    h('button', { type: 'submit', 'aria-disabled': actions.isBusy }, 'Save'),
    actions.button('Discard', discard),
    h('small', {}, original.note),
  );
}

/**
 * Returns a warning that the user must confirm before saving, if the value seems to have the wrong format. A value should stay JSON
 * or CBOR if it was. A new key has no earlier value, so it is compared with a key of the nearest folder.
 */
async function doubtAbout(store: StoreClient, key: string, base: KeyValue | undefined, value: string): Promise<string | undefined> {
  if (base === undefined && atob(key).endsWith('/')) return `${displayName(key)} is the name of a folder.`;
  const model = base ?? (await store.neighbor(key));
  if (model === undefined) return undefined;
  const subject = base ? 'the stored one' : `that of ${displayName(model.key)}`;
  const modelText = decodeUtf8(toBytes(model.value));
  if (modelText === undefined) return `This value is text, but ${subject} is binary.`;
  // A single digit is CBOR too, so JSON comes first.
  if (isJson(modelText)) return isJson(value) ? undefined : `This value is not valid JSON, but ${subject} is.`;
  const isCbor = (text: string): boolean => describeCbor(utf8(text)) !== undefined;
  return isCbor(modelText) && !isCbor(value) ? `This value is not valid CBOR, but ${subject} is.` : undefined;
}

function describeConflict(base: KeyValue | undefined, current: KeyValue | undefined): string {
  if (current !== undefined)
    return 'Another client modified this key while you were editing it. Nothing was saved. To replace the current value, which is shown below, save again.';
  return `This key was deleted while you were editing it. Nothing was saved. To create it${base?.lease === undefined ? '' : ' without its expiry'}, save again.`;
}
