// Writes and reads base backups. A base backup holds the files of an engine checkpoint, split into parts that fit in
// memory. The writer reads each part back to verify it. The manifest is written last, and its presence marks the base
// backup as complete.
import { fromUtf8, utf8 } from '@distrokv/base';
import { type Env, type Pacer, sha256 } from '@distrokv/env';
import { isStoreFile } from '@distrokv/lsm';
import { ServerError } from '../../../common/errors.ts';
import type { Archive } from './archive.ts';
import { readKeyId } from './envelope.ts';
import { NO_KEY } from './encryption-keys.ts';
import { prefetch } from './prefetch.ts';

const PART_BYTES = 4 << 20;
/** The rate limit for writing a base backup. It barely affects put latency, and 10 GB take ten minutes. */
export const BACKUP_BYTES_PER_SECOND: number = 16 << 20;
const PARTS_IN_FLIGHT = 8;
/** Valid file names in a manifest. The pattern rules out path traversal. */
const FILE_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$/;

interface BaseBackupFile {
  readonly name: string;
  readonly bytes: number;
  /** The SHA-256 of each part in layout 1. Empty in layout 2, where each part has an envelope. */
  readonly parts: readonly string[];
}

/** The metadata that a manifest stores next to the file list. Layout 1 has none. */
export interface BaseBackupMetadata {
  /** The timeline's backup clock (see `Head`) when the checkpoint was taken. */
  readonly clockMs?: number | undefined;
  /** The digest (`digestOf`) of the last log entry that the base backup includes. */
  readonly digest?: string | undefined;
}

export interface Manifest extends BaseBackupMetadata {
  readonly files: readonly BaseBackupFile[];
  readonly bytes: number;
  readonly keyId: string;
  readonly isLegacy: boolean;
}

const partName = (base: string, file: string, part: number): string => `${base}/${file}.${String(part).padStart(6, '0')}`;
const bytesOf = (files: readonly BaseBackupFile[]): number => files.reduce((sum, { bytes }) => sum + bytes, 0);

export interface BaseBackupJob {
  /** The name of the base backup. */
  readonly base: string;
  /** The directory of the checkpoint. */
  readonly directory: string;
  readonly metadata: BaseBackupMetadata;
}

/**
 * Uploads a checkpoint as a base backup and returns its size in bytes. Each part is compressed while the one before
 * it is compressed or stored. That occupies at most two threads of the pool that the Raft log needs, and the target
 * gets one call at a time.
 */
export async function writeBaseBackup(
  env: Env,
  archive: Archive,
  pacer: Pick<Pacer, 'spend'>,
  { base, directory, metadata }: BaseBackupJob,
): Promise<number> {
  const files: BaseBackupFile[] = [];
  let buffer = Buffer.allocUnsafe(PART_BYTES);
  let bufferInUse = Buffer.allocUnsafe(PART_BYTES);
  /** The rate limiter's delay for a part runs concurrently with the work on that part. */
  let paced = Promise.resolve();
  /** Resolves when all parts so far are in the target. */
  let stored = Promise.resolve();
  try {
    for (const name of (await env.fs.readDirectory(directory)).filter(isStoreFile)) {
      const file = await env.fs.open(`${directory}/${name}`, 'read');
      try {
        for (let offset = 0; offset < file.size(); offset += PART_BYTES) {
          const part = buffer.subarray(0, file.size() - offset);
          await paced;
          paced = pacer.spend(part.length);
          await file.read(part, offset);
          const previous = stored;
          stored = writePart(archive, partName(base, name, offset / PART_BYTES), part, previous);
          stored.catch(() => {}); // The error is thrown later, when this part is awaited.
          await previous;
          [buffer, bufferInUse] = [bufferInUse, buffer];
        }
        files.push({ name, bytes: file.size(), parts: [] });
      } finally {
        await file.close();
      }
    }
  } finally {
    // After a failure, the caller removes the parts, so none may arrive later.
    await stored;
  }
  // The format requires the outer file list, which a reader trusts only in layout 1.
  const sealed = await archive.seal(`${base}/files`, utf8(JSON.stringify({ files, ...metadata })));
  await archive.put(`${base}/files`, utf8(JSON.stringify({ files, sealed: Buffer.from(sealed).toString('base64') })));
  return bytesOf(files);
}

/** Seals a part at once, and stores it after `previous` has resolved. It settles no sooner than `previous`. */
async function writePart(archive: Archive, name: string, part: Uint8Array, previous: Promise<void>): Promise<void> {
  const sealed = await archive.seal(name, part).finally(() => previous);
  await archive.put(name, sealed);
  if (Buffer.compare(sealed, await archive.download(name, sealed.length)) !== 0)
    throw new ServerError('corrupt', `${archive.titleOf(name)} failed verification: the data read back differs from the data written`);
}

/** Reads and verifies the manifest of a base backup. Throws the same errors as `Archive.read`. */
export async function readManifest(archive: Archive, base: string): Promise<Manifest> {
  const name = `${base}/files`;
  const parse = (bytes: Uint8Array): BaseBackupMetadata & { readonly files: readonly BaseBackupFile[]; readonly sealed?: string } => {
    try {
      const parsed = JSON.parse(fromUtf8(bytes)) as ReturnType<typeof parse>;
      if (parsed.files.every((file) => FILE_NAME.test(file.name) && Number.isSafeInteger(file.bytes) && Array.isArray(file.parts)))
        return parsed;
    } catch {
      // Reported below.
    }
    throw corruptError(archive, name);
  };
  const outer = parse(await archive.get(name));
  if (typeof outer.sealed !== 'string') {
    archive.keyFor(NO_KEY, name);
    return { files: outer.files, bytes: bytesOf(outer.files), keyId: NO_KEY, isLegacy: true };
  }
  const sealed = Buffer.from(outer.sealed, 'base64');
  const inner = parse(await archive.unseal(name, sealed));
  return { ...inner, bytes: bytesOf(inner.files), keyId: readKeyId(sealed, name), isLegacy: false };
}

/** Returns the name of a part that the manifest lists and the target lacks, if there is one. */
export async function findMissingPart(archive: Archive, base: string, { files }: Manifest): Promise<string | undefined> {
  const stored = new Set<string>();
  for await (const page of archive.scan(`${base}/`)) for (const { name } of page) stored.add(name);
  return files.flatMap((file) => partsOf(base, file)).find(({ name }) => !stored.has(name))?.name;
}

function partsOf(base: string, { name, bytes, parts }: BaseBackupFile): { readonly name: string; readonly hash: string | undefined }[] {
  return Array.from({ length: Math.ceil(bytes / PART_BYTES) }, (_, i) => ({ name: partName(base, name, i), hash: parts[i] }));
}

/**
 * Downloads a base backup into `directory`, recreating the original checkpoint. Throws the same errors as
 * `Archive.read`. `fetchBaseBackup` also verifies the store.
 */
export async function readBaseBackup(
  env: Env,
  archive: Archive,
  { base, directory }: Omit<BaseBackupJob, 'metadata'>,
  onProgress: (fraction: number) => Promise<void>,
): Promise<Manifest> {
  const manifest = await readManifest(archive, base);
  const objects = manifest.files.flatMap((file) => partsOf(base, file));
  // The parts in flight share the link.
  const sharedBytes = Math.min(manifest.bytes, PARTS_IN_FLIGHT * PART_BYTES);
  const parts = prefetch(objects, { count: PARTS_IN_FLIGHT }, async ({ name, hash }) => {
    if (!manifest.isLegacy) return archive.read(name, sharedBytes);
    const part = await archive.download(name, sharedBytes);
    if ((await sha256(env, part)).toString('hex') !== hash) throw corruptError(archive, name);
    return part;
  });
  let done = 0;
  await env.fs.makeDirectory(directory);
  for (const each of manifest.files) {
    const file = await env.fs.open(`${directory}/${each.name}`, 'create');
    try {
      for (let left = partsOf(base, each).length; left > 0; left--) {
        const part = (await parts.next()).value as Uint8Array;
        await file.write(part, file.size());
        await onProgress((done += part.length) / manifest.bytes);
      }
      if (file.size() !== each.bytes) throw corruptError(archive, `${base}/${each.name}`);
      await file.sync();
    } finally {
      await file.close();
    }
  }
  await env.fs.syncDirectory(directory);
  return manifest;
}

function corruptError(archive: Archive, name: string): ServerError {
  return new ServerError('corrupt', `${archive.titleOf(name)} is corrupt: restore an earlier point with --at, --revision or --position`);
}
