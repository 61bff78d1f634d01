// A key that does not exist. If its deletion is still in the history, this shows the last value and offers to restore it.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { BytesView } from '../bytes/bytes-view.ts';
import { displayName } from '../bytes/names.ts';
import { whileVisible } from '../live/visibility.ts';
import type { KeyValue, StoreClient } from './store-client.ts';

interface DeletedKeyProps {
  readonly store: StoreClient;
  readonly id: string;
  readonly restoreButton: (last: KeyValue) => JSX.Element | false;
}

export function DeletedKey({ store, id, restoreButton }: DeletedKeyProps): JSX.Element {
  const [last, setLast] = useState<KeyValue>();
  // If the history cannot be read, there is nothing to offer.
  useEffect(() => whileVisible((signal) => store.watchDeletions(id, setLast, signal).catch(() => undefined)), []);
  if (last === undefined) return h('p', {}, 'This key does not exist.');
  return h(
    'div',
    {},
    h(
      'p',
      {},
      `This key has been deleted. Its last value, of revision ${formatNumber(Number(last.mod_revision))}, is still in the history.`,
    ),
    h(BytesView, { value: last.value ?? '', name: displayName(id) }),
    h('p', { class: 'facts' }, restoreButton(last)),
  );
}
