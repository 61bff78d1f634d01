// The button that starts a new key in a folder, and the editor of that key.
import { h, type JSX } from 'preact';
import { useActions } from '../action.ts';
import { decodeUtf8, toBytes } from './bytes.ts';
import type { DraftSlot } from './drafts.ts';
import { Editor, type EditorProps } from './editor.ts';
import type { StoreClient } from './store-client.ts';

export interface NewKeyProps extends DraftSlot {
  readonly store: StoreClient;
  readonly folder: string;
  readonly onCreated: (key: string) => void;
}

export function NewKey({ store, folder, draft, setDraft, onCreated }: NewKeyProps): JSX.Element {
  const actions = useActions();
  const open = (): Promise<string> => {
    setDraft({ base: undefined, original: { text: '', stored: (edited) => edited }, text: '', name: decodeUtf8(toBytes(folder)) ?? '' });
    return Promise.resolve('');
  };
  if (draft === undefined) return actions.button('New key', open);
  const onAnswer: EditorProps['onAnswer'] = (current, isSaved) => void (isSaved && current && onCreated(current.key));
  return h('div', { class: 'new-key' }, h(Editor, { store, actions, id: undefined, draft, setDraft, onAnswer }), actions.status);
}
