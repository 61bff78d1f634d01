// The actions on a whole folder: copy its name, export it to a file, or delete it.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { type Run, type Work, useActions } from '../action.ts';
import { displayName } from '../bytes/names.ts';
import { download } from '../download.ts';
import { errorMessage } from '../text.ts';
import type { StoreClient } from './store-client.ts';
import { decodeUtf8, toBytes } from './bytes.ts';
import { csv, buildExportFile, type ExportFormat, json, MAX_EXPORT_BYTES } from './export.ts';

const EXPORT_PAGE_SIZE = 1000;
/** Keys deleted per transaction. By default, a transaction has at most 128 operations. */
const DELETE_BATCH_SIZE = 100;
/** To delete this many keys or more, the user must type the folder's name. */
const TYPED_CONFIRMATION_THRESHOLD = 100;

interface FolderCount {
  readonly count: number;
  readonly revision: string;
}

export interface FolderMenuProps {
  readonly store: StoreClient;
  readonly folder: string;
  readonly canWrite: boolean;
  readonly onDeleted: () => void;
}

export function FolderMenu({ store, folder, canWrite, onDeleted }: FolderMenuProps): JSX.Element {
  const actions = useActions();
  const remove: Work = async (run) => {
    let [count, isCounted] = [0, false];
    const revision = await store.count(folder, (found, isComplete) => {
      [count, isCounted] = [found, isComplete];
      return run.progress(`Counting: ${formatKeyCount(found)}.`);
    });
    if (!isCounted) return 'Nothing was deleted.';
    if (count === 0) return 'This folder is empty.';
    await run.ask({
      title: `Delete ${formatKeyCount(count)} in ${displayName(folder)}?`,
      detail: 'They can be restored only one at a time, and only until their history is compacted.',
      agree: `Delete ${formatKeyCount(count)}`,
      mustType: count >= TYPED_CONFIRMATION_THRESHOLD ? displayName(folder) : undefined,
    });
    return deleteFolder(store, folder, { count, revision }, run).finally(onDeleted);
  };
  const buttons = [
    actions.button('Copy name', () => copyName(folder)),
    ...[csv, json].map((format) => actions.button(`Export as ${format.name}`, (run) => exportFolder(store, folder, format, run))),
    canWrite && actions.button('Delete folder', remove),
  ];
  return h(
    'div',
    { class: 'folder-actions' },
    h('details', { class: 'folder-menu' }, h('summary', {}, 'Folder actions'), h('div', { class: 'facts' }, buttons)),
    actions.status,
  );
}

async function copyName(folder: string): Promise<string> {
  try {
    await navigator.clipboard.writeText(decodeUtf8(toBytes(folder)) ?? displayName(folder));
    return 'Copied.';
  } catch {
    // Browsers allow clipboard access only over HTTPS or from localhost, and may ask the user for permission.
    return `The browser denied clipboard access. The name is ${displayName(folder)}`;
  }
}

async function exportFolder(store: StoreClient, folder: string, format: ExportFormat, run: Run): Promise<string> {
  const file = await buildExportFile(store.pagesWithExpiries(folder, EXPORT_PAGE_SIZE), format, (count) =>
    run.progress(`Exporting: ${formatKeyCount(count)}.`),
  );
  if (file === undefined) return 'Export canceled.';
  download(file.blob, displayName(folder), format.name.toLowerCase());
  if (file.isComplete) return `Exported ${formatKeyCount(file.count)}.`;
  return `Exported only the first ${formatKeyCount(file.count)}, because the limit is ${MAX_EXPORT_BYTES / 1_000_000} MB. Export the subfolders separately.`;
}

/** Deletes in batches. Only keys that were counted and have not changed since are deleted. */
async function deleteFolder(store: StoreClient, folder: string, { count, revision }: FolderCount, run: Run): Promise<string> {
  let deletedCount = 0;
  const progress = (): string => `Deleted ${formatNumber(deletedCount)} of ${formatKeyCount(count)}.`;
  try {
    for await (const pairs of store.pages(folder, DELETE_BATCH_SIZE, revision)) {
      deletedCount += await store.deleteAll(pairs);
      if (!run.progress(`${progress()} Leaving this folder stops the deletion.`)) return `${progress()} The deletion was stopped.`;
    }
    let remaining = 0;
    // The callback records the running total. It always returns true, so that the count runs to its end.
    await store.count(folder, (found) => (remaining = found) >= 0);
    return remaining === 0
      ? progress()
      : `${progress()} Kept ${formatKeyCount(remaining)} that ${remaining === 1 ? 'was' : 'were'} created or modified after the count.`;
  } catch (cause) {
    throw new Error(`${progress()} Then the deletion failed. ${errorMessage(cause)}`, { cause });
  }
}

function formatKeyCount(count: number): string {
  return `${formatNumber(count)} ${count === 1 ? 'key' : 'keys'}`;
}
