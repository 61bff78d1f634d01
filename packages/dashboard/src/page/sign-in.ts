// The sign-in form, shown when authentication is enabled. The password is exchanged for a token, and is never stored.
import { h, type JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Connection } from './connection.ts';
import { takeFocus } from './focus.ts';
import { errorMessage } from './text.ts';

export function SignIn({ connection, reason }: { readonly connection: Connection; readonly reason: string }): JSX.Element {
  const [errorText, setErrorText] = useState(reason);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const fields = new FormData(event.target as HTMLFormElement);
    const [name, password] = [fields.get('name') as string, fields.get('password') as string];
    connection.signIn(name, password).catch((error: unknown) => setErrorText(errorMessage(error)));
  };
  const field = (name: string, label: string, type: string, autocomplete: string, ref?: typeof takeFocus): JSX.Element =>
    h('label', {}, label, h('input', { name, type, autocomplete, required: true, ref }));
  return h(
    'section',
    { class: 'summary' },
    h('h1', {}, 'Sign in required'),
    h('p', {}, 'Authentication is enabled. Sign in as a user of this cluster.'),
    h(
      'form',
      { class: 'sign-in', onSubmit: submit },
      field('name', 'User', 'text', 'username', takeFocus),
      field('password', 'Password', 'password', 'current-password'),
      h('button', { type: 'submit' }, 'Sign in'),
      h('p', { class: 'danger', role: 'alert' }, errorText),
    ),
  );
}
