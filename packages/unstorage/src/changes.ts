// Adapts a watch to unstorage's change callback, which has no way to report errors.
import { KvError, type Space } from '@distrokv/kv';

export type OnChange = (event: 'update' | 'remove', key: string) => unknown;

/** Resolves, once the watch is established, to a function that stops it. */
export async function watchItems(items: Space<Uint8Array>, onChange: OnChange): Promise<() => Promise<void>> {
  const watch = items.watch();
  await watch.ready;
  const deliver = async (): Promise<void> => {
    try {
      for await (const change of watch) {
        if (change.type !== 'unreadable') onChange(change.type === 'set' ? 'update' : 'remove', change.key);
      }
    } catch (error) {
      // A failure becomes an unhandled rejection and ends the process, like an `error` event without a listener. Otherwise
      // a watch that has died, or has missed the changes in a compacted history, would look like a storage in which nothing changes.
      if (!(error instanceof KvError && error.code === 'closed')) throw error;
    }
  };
  void deliver();
  return async () => watch[Symbol.asyncDispose]();
}
