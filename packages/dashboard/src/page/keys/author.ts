// The user who wrote a version of a key. Nothing is shown if the cluster does not know, as without authentication.
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { displayString } from '../bytes/names.ts';
import type { KeyValue, StoreClient } from './store-client.ts';

/** Give it the version's revision as its `key`, so that it never shows the author of another version. */
export function Author({ store, pair }: { readonly store: StoreClient; readonly pair: KeyValue }): JSX.Element | null {
  const [user, setUser] = useState<string>();
  // The call fails if the revision has been compacted, and its author is then unknown.
  useEffect(() => void store.author(pair).then(setUser, () => undefined), []);
  return user === undefined ? null : h('span', { class: 'author' }, ' · by ', h('bdi', {}, displayString(user)));
}
