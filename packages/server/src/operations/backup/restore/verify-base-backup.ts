// Verifies the storage engine's own checksums in a base backup. An object's envelope proves only that the target
// returned what the leader uploaded, and the leader's file may already have been corrupt.
import type { Env } from '@distrokv/env';
import { type Fault, type VerifyOptions, verifyStore } from '@distrokv/lsm';
import { ServerError } from '../../../common/errors.ts';
import type { Archive } from '../target/archive.ts';
import { type BaseBackupJob, type Manifest, readBaseBackup } from '../target/base-backup.ts';

/** The part of the reported progress that the download accounts for. The rest is verification. */
const DOWNLOAD_FRACTION = 0.9;
const PROGRESS_STEP_BYTES = 4 << 20;

/** All objects of a base backup are intact, but the store in them is not. */
export class CorruptStoreError extends ServerError {
  readonly corruption: string;

  constructor(title: string, corruption: string) {
    super(
      'corrupt',
      `${title} is corrupt (${corruption}): restore an earlier point, or pass --allow-incomplete to give up the damaged part`,
    );
    this.corruption = corruption;
  }
}

/**
 * Describes the first corruption in a checkpoint, if it has any. The files are read in small chunks, with a yield to the
 * event loop after each.
 */
export async function findCorruption(env: Env, directory: string, options: VerifyOptions): Promise<string | undefined> {
  const fault = await findFault(env, directory, options);
  return fault && describeFault(fault);
}

async function findFault(env: Env, directory: string, options: VerifyOptions): Promise<Fault | undefined> {
  const { faults } = await verifyStore(env, directory, { ...options, checksumsOnly: true });
  return faults.find(({ kind }) => kind !== 'newer-format');
}

const describeFault = ({ file, offset, what }: Fault): string => `${file.slice(file.lastIndexOf('/') + 1)} at byte ${offset}: ${what}`;

/**
 * Downloads a base backup and verifies its store. `job.verified` then holds the names and sizes of its files, or
 * nothing after a failure. Throws `CorruptStoreError`, and the errors of `readBaseBackup`.
 */
export async function fetchBaseBackup(
  env: Env,
  archive: Archive,
  job: Omit<BaseBackupJob, 'metadata'> & { readonly verified?: Map<string, number> | undefined },
  onProgress: (fraction: number) => Promise<void>,
): Promise<Manifest> {
  job.verified?.clear();
  const manifest = await readBaseBackup(env, archive, job, (fraction) => onProgress(fraction * DOWNLOAD_FRACTION));
  const abort = new AbortController();
  let reportedBytes = 0;
  const fault = await findFault(env, job.directory, {
    signal: abort.signal,
    onProgress: ({ doneBytes, totalBytes }) => {
      if (archive.options.signal?.aborted === true) abort.abort(archive.options.signal.reason);
      if (doneBytes - reportedBytes < PROGRESS_STEP_BYTES) return;
      reportedBytes = doneBytes;
      onProgress(DOWNLOAD_FRACTION + ((1 - DOWNLOAD_FRACTION) * doneBytes) / totalBytes).catch((error: unknown) => abort.abort(error));
    },
  });
  // A file that has just been written and cannot be read says nothing about the backup.
  if (fault?.kind === 'unreadable' && (await env.fs.sizeOf(fault.file)) !== undefined)
    throw new ServerError('disk', `${fault.what}: check the disk that holds ${job.directory}, and try again`);
  if (fault !== undefined) throw new CorruptStoreError(archive.titleOf(job.base), describeFault(fault));
  for (const { name, bytes } of manifest.files) job.verified?.set(name, bytes);
  await onProgress(1);
  return manifest;
}
