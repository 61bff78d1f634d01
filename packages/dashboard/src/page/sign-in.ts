// The sign-in form, shown when authentication is enabled. The password is exchanged for a token, and is never stored.
import { h, type JSX } from 'preact';
import { useActions } from './action.ts';
import type { Connection } from './connection.ts';
import { takeFocus } from './focus.ts';

export function SignIn({ connection, reason }: { readonly connection: Connection; readonly reason: string }): JSX.Element {
  const actions = useActions();
  const submit = actions.submit(async (_, form) => {
    const fields = new FormData(form);
    await connection.signIn(fields.get('name') as string, fields.get('password') as string);
    return '';
  });
  const field = (name: string, label: string, type: string, autocomplete: string, ref?: typeof takeFocus): JSX.Element =>
    h('label', {}, label, h('input', { name, type, autocomplete, required: true, ref }));
  return h(
    'section',
    { class: 'summary' },
    h('h1', {}, 'Sign in required'),
    h('p', {}, `${reason || 'Authentication is enabled.'} Sign in as a user of this cluster.`),
    h(
      'form',
      { class: 'sign-in', onSubmit: submit },
      field('name', 'User', 'text', 'username', takeFocus),
      field('password', 'Password', 'password', 'current-password'),
      h('button', { type: 'submit', 'aria-disabled': actions.isBusy }, 'Sign in'),
      actions.status,
    ),
  );
}
