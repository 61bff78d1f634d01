// The form that creates a key. It never overwrites an existing key.
import { h, type JSX } from 'preact';
import { useState } from 'preact/hooks';
import { takeFocus } from '../focus.ts';
import { errorMessage } from '../text.ts';
import type { StoreClient } from './store-client.ts';
import { decodeUtf8, toBase64, toBytes } from './bytes.ts';

export interface NewKeyProps {
  readonly store: StoreClient;
  readonly folder: string;
  readonly onSaved: (key: string) => void;
}

export function NewKey({ store, folder, onSaved }: NewKeyProps): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const [message, setMessage] = useState('');
  const save = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const form = new FormData(event.target as HTMLFormElement);
    const key = toBase64(form.get('key') as string);
    try {
      if (await store.create(key, toBase64(form.get('value') as string))) onSaved(key);
      else setMessage('This key already exists. Nothing was saved.');
    } catch (error) {
      setMessage(errorMessage(error));
    }
  };
  if (!isOpen) return h('button', { type: 'button', onClick: () => setOpen(true) }, 'New key');
  return h(
    'form',
    { class: 'editor new-key', onSubmit: (event: SubmitEvent) => void save(event) },
    h('input', {
      name: 'key',
      'aria-label': 'Key',
      required: true,
      autocomplete: 'off',
      defaultValue: decodeUtf8(toBytes(folder)) ?? '',
      ref: takeFocus,
    }),
    h('textarea', { name: 'value', 'aria-label': 'Value', placeholder: 'Value', rows: 4 }),
    h('button', { type: 'submit' }, 'Save'),
    h('button', { type: 'button', onClick: () => setOpen(false) }, 'Cancel'),
    h('p', { role: 'alert', class: 'warning' }, message),
  );
}
