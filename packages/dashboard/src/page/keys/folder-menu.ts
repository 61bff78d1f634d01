// The actions on a whole folder: copy its name, export it to a file, or delete it.
import { formatNumber } from '@distrokv/pictures';
import { h, type JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { errorMessage } from '../text.ts';
import type { StoreClient } from './store-client.ts';
import { displayText, decodeUtf8, toBytes } from './bytes.ts';
import { csv, buildExportFile, type ExportFormat, json, MAX_EXPORT_BYTES } from './export.ts';
import { explainPermissionError } from './load-error.ts';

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
  const [message, setMessage] = useState('');
  const [isBusy, setBusy] = useState(false);
  const [counted, setCounted] = useState<FolderCount>();
  const shouldContinue = useRef(true);
  useEffect(() => () => void (shouldContinue.current = false), []);
  const reportProgress = (text: string): boolean => {
    setMessage(text);
    return shouldContinue.current;
  };
  const run = async (work: () => Promise<string>): Promise<void> => {
    shouldContinue.current = true;
    setCounted(undefined);
    setBusy(true);
    setMessage(await work().catch((error: unknown) => explainPermissionError(errorMessage(error), folder)));
    setBusy(false);
  };
  const count = async (): Promise<string> => {
    let found = 0;
    const revision = await store.count(folder, (runningCount) => reportProgress(`Counting: ${formatKeyCount((found = runningCount))}.`));
    if (!shouldContinue.current) return 'Nothing was deleted.';
    if (found === 0) return 'This folder is empty.';
    setCounted({ count: found, revision });
    return '';
  };
  const remove = async (expected: FolderCount): Promise<string> => {
    const outcome = await deleteFolder(store, folder, expected, reportProgress);
    onDeleted();
    return outcome;
  };
  const button = (name: string, work: () => Promise<string>): JSX.Element =>
    h('button', { type: 'button', disabled: isBusy, onClick: () => void run(work) }, name);
  return h(
    'details',
    { class: 'folder-menu' },
    h('summary', {}, 'Folder actions'),
    h(
      'div',
      {},
      button('Copy name', () => copyName(folder)),
      ...[csv, json].map((format) => button(`Export as ${format.name}`, () => exportFolder(store, folder, format, reportProgress))),
      canWrite && button('Delete folder', count),
      isBusy && h('button', { type: 'button', onClick: () => (shouldContinue.current = false) }, 'Stop'),
    ),
    counted && h(ConfirmDelete, { name: displayText(folder), count: counted.count, remove: () => void run(() => remove(counted)) }),
    h('p', { role: 'status' }, message),
  );
}

interface ConfirmProps {
  readonly name: string;
  readonly count: number;
  readonly remove: () => void;
}

function ConfirmDelete({ name, count, remove }: ConfirmProps): JSX.Element {
  const [typed, setTyped] = useState('');
  const isConfirmed = count < TYPED_CONFIRMATION_THRESHOLD || typed === name;
  return h(
    'form',
    {
      onSubmit(event: SubmitEvent) {
        event.preventDefault();
        if (isConfirmed) remove();
      },
    },
    count >= TYPED_CONFIRMATION_THRESHOLD &&
      h(
        'label',
        {},
        `To delete ${formatKeyCount(count)}, type ${name} `,
        h('input', {
          autocomplete: 'off',
          value: typed,
          onInput: (event: InputEvent) => setTyped((event.target as HTMLInputElement).value),
        }),
      ),
    h('button', { class: 'danger', disabled: !isConfirmed }, `Delete ${formatKeyCount(count)}`),
  );
}

async function copyName(folder: string): Promise<string> {
  try {
    await navigator.clipboard.writeText(decodeUtf8(toBytes(folder)) ?? displayText(folder));
    return 'Copied.';
  } catch {
    // Browsers allow clipboard access only over HTTPS or from localhost, and may ask the user for permission.
    return `The browser denied clipboard access. The name is ${displayText(folder)}`;
  }
}

async function exportFolder(
  store: StoreClient,
  folder: string,
  format: ExportFormat,
  reportProgress: (text: string) => boolean,
): Promise<string> {
  const file = await buildExportFile(store.pagesWithExpiries(folder, EXPORT_PAGE_SIZE), format, (count) =>
    reportProgress(`Exporting: ${formatKeyCount(count)}.`),
  );
  if (file === undefined) return 'Export canceled.';
  const link = document.createElement('a');
  link.href = URL.createObjectURL(file.blob);
  link.download = `${
    displayText(folder)
      .replace(/[^\p{L}\p{N}]+/gu, ' ')
      .trim() || 'folder'
  }.${format.name.toLowerCase()}`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
  if (file.isComplete) return `Exported ${formatKeyCount(file.count)}.`;
  return `Exported only the first ${formatKeyCount(file.count)}, because the limit is ${MAX_EXPORT_BYTES / 1_000_000} MB. Export the subfolders separately.`;
}

/** Deletes in batches. Only keys that were counted and have not changed since are deleted. */
async function deleteFolder(
  store: StoreClient,
  folder: string,
  { count, revision }: FolderCount,
  reportProgress: (text: string) => boolean,
): Promise<string> {
  let deletedCount = 0;
  const progress = (): string => `Deleted ${formatNumber(deletedCount)} of ${formatKeyCount(count)}.`;
  try {
    for await (const pairs of store.pages(folder, DELETE_BATCH_SIZE, revision)) {
      deletedCount += await store.deleteAll(pairs);
      if (!reportProgress(`${progress()} Leaving this folder stops the deletion.`)) return `${progress()} The deletion was stopped.`;
    }
    let remaining = 0;
    await store.count(folder, (found) => (remaining = found) >= 0);
    return remaining === 0
      ? progress()
      : `${progress()} Kept ${formatKeyCount(remaining)} that ${remaining === 1 ? 'was' : 'were'} created or modified after the count.`;
  } catch (error) {
    return `${progress()} The deletion failed: ${errorMessage(error)}`;
  }
}

function formatKeyCount(count: number): string {
  return `${formatNumber(count)} ${count === 1 ? 'key' : 'keys'}`;
}
