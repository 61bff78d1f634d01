// Warns that a change of a key bypasses the indexes of its space. Only the application has the functions that compute them.
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { displayText } from './bytes.ts';
import type { StoreClient } from './store-client.ts';

/** Each folder that contains the key costs one request. */
const MAX_DEPTH = 16;

/** `id` is a key or a folder, in base64. */
export function IndexWarning({ store, id }: { readonly store: StoreClient; readonly id: string }): JSX.Element | null {
  const folder = atob(id).replace(/[^/]*$/, '');
  const [space, setSpace] = useState<string>();
  useEffect(() => {
    let isCurrent = true;
    void indexedSpaceOf(store, folder).then((found) => isCurrent && setSpace(found));
    return () => void (isCurrent = false);
  }, [folder]);
  if (space === undefined) return null;
  return h(
    'p',
    { role: 'note', class: 'warning' },
    `${displayText(btoa(space))} is an indexed space. A change made here leaves its indexes wrong, and can put a duplicate into a unique field. `,
    'To repair the indexes afterwards, call ',
    h('code', {}, 'verify({ repair: true })'),
    ' on the indexed space in your application.',
  );
}

/** The space `NAME/` is indexed if `NAME.index/state` exists (packages/kv/FORMAT.md). A user who may not read that gets no warning. */
async function indexedSpaceOf(store: StoreClient, folder: string): Promise<string | undefined> {
  const names = [...folder.matchAll(/\//g)].slice(0, MAX_DEPTH).map(({ index }) => folder.slice(0, index).replace(/\.index$/, ''));
  const states = await Promise.all(names.map((name) => store.isVisible(btoa(`${name}.index/state`)).catch(() => false)));
  const name = names.findLast((_, i) => states[i]);
  return name === undefined ? undefined : `${name}/`;
}
