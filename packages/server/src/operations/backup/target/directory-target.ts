// A backup target that stores objects as files in a directory, which several machines may share.
import { hex } from '@distrokv/base';
import { type Env, type FileSystem, FsError } from '@distrokv/env';
import { ServerError } from '../../../common/errors.ts';
import { isDirectory, listDirectory, removeIfExists, writeFileAtomically } from '../../../common/files/files.ts';
import type { BackupPlace, ScanOptions, StoredObject } from '../../../common/files/backup-target.ts';
import { TIMELINE_ID } from '../../../data-dir/timeline-record.ts';

const MAX_OBJECT_BYTES = 1 << 30;
const PAGE_OBJECTS = 1000;
/** The names of the folders that a backup creates inside a timeline. The numeric ones are base backups (`catalog.ts`). */
const OWN_FOLDER = /^(copy|log|next|segments|\d{16}-\d{16}-\d{16})$/;
/** The prefix of the log segments of a timeline, in either layout. */
const SEGMENT_DIRECTORY = /^[0-9a-f]{32}\/(log|segments)\/$/;

/**
 * A backup target in a local or network-mounted directory. Each object is a file, written atomically.
 * @example
 * ```ts
 * import { createNodeEnv } from 'distrokv/lsm';
 * import { type BackupSettings, DirectoryBackupTarget } from 'distrokv/server';
 *
 * const backup: BackupSettings = {
 *   place: new DirectoryBackupTarget(createNodeEnv(), '/mnt/backups'),
 *   everyMs: 24 * 3_600_000,
 *   keepMs: 7 * 24 * 3_600_000,
 * };
 * ```
 */
export class DirectoryBackupTarget implements BackupPlace {
  readonly title: string;
  readonly folder: string;
  readonly #env: Env;

  constructor(env: Env, path: string) {
    this.#env = env;
    this.folder = path.replace(/(?<=.)\/+$/, '');
    this.title = this.folder;
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    const { fs, random } = this.#env;
    const [directory, file] = this.#split(name);
    await fs.makeDirectory(directory);
    // Several members may write the head at once, and none must rename a file that another is still writing.
    await writeFileAtomically(fs, directory, file, bytes, file === 'head' ? `head.${hex(random.bytes(4))}.tmp` : undefined);
  }

  async get(name: string): Promise<Uint8Array> {
    try {
      return await this.#env.fs.readFile(`${this.folder}/${name}`, MAX_OBJECT_BYTES);
    } catch (error) {
      if (!(error instanceof FsError) || error.code !== 'not-found') throw error;
      throw new ServerError('corrupt', `${this.folder}: backup object ${name} not found`, { cause: error });
    }
  }

  async list(prefix: string): Promise<readonly StoredObject[]> {
    const found: StoredObject[] = [];
    for await (const page of this.scan(prefix, {})) for (const object of page) found.push(object);
    return found;
  }

  async *scan(prefix: string, { after = '' }: ScanOptions): AsyncGenerator<readonly StoredObject[]> {
    const { fs } = this.#env;
    let page: StoredObject[] = [];
    for (const entry of await listDirectory(fs, `${this.folder}/${prefix}`)) {
      const name = `${prefix}${entry}`;
      // Skip what sorts before `after`, except a directory that contains it.
      if (name <= after && !after.startsWith(`${name}/`)) continue;
      const path = `${this.folder}/${name}`;
      // `isDirectory` costs a failing system call per file. Segment directories hold very many files and no
      // subdirectories, so the check is skipped there.
      if (!SEGMENT_DIRECTORY.test(prefix) && (await isDirectory(fs, path))) {
        if (page.length > 0) yield page;
        page = [];
        yield* this.scan(`${name}/`, { after });
      } else if (page.push({ name, bytes: (await fs.sizeOf(path)) ?? 0 }) === PAGE_OBJECTS) {
        yield page;
        page = [];
      }
    }
    if (page.length > 0) yield page;
  }

  async directories(): Promise<readonly string[]> {
    const { fs } = this.#env;
    const found: string[] = [];
    await checkLinks(fs, this.folder);
    for (const name of await listDirectory(fs, this.folder)) {
      const path = `${this.folder}/${name}`;
      // A timeline that may not be read is not missing, so its readers must get the error.
      if ((await isDirectory(fs, path)) || (TIMELINE_ID.test(name) && (await isForbidden(fs, path)))) found.push(name);
    }
    return found;
  }

  async remove(name: string): Promise<void> {
    const { fs } = this.#env;
    const [directory, file] = this.#split(name);
    try {
      await removeIfExists(fs, `${this.folder}/${name}`);
      // Listing a segment directory after each removal would take quadratic time.
      if (SEGMENT_DIRECTORY.test(name.slice(0, name.lastIndexOf('/') + 1))) return;
      // The head is the last object of a timeline to go, and its folders would still be listed.
      await removeEmptyFolders(fs, directory, file === 'head');
    } catch (error) {
      if (!(error instanceof FsError) || error.code !== 'not-found') throw error;
    }
  }

  #split(name: string): [directory: string, file: string] {
    const slash = name.lastIndexOf('/');
    return [`${this.folder}/${name.slice(0, Math.max(0, slash))}`, name.slice(slash + 1)];
  }
}

/**
 * Throws if `path`, or one of its parents, is a symbolic link that leads nowhere, as to a volume that is not mounted. A folder that
 * is simply missing counts as an empty target.
 */
async function checkLinks(fs: FileSystem, path: string): Promise<void> {
  const [, parent, name = ''] = /^(.+)[/\\]([^/\\]+)$/.exec(path) ?? [];
  if (parent === undefined || (await isDirectory(fs, path))) return;
  await checkLinks(fs, parent);
  if ((await listDirectory(fs, parent)).includes(name)) await fs.readDirectory(path);
}

function isForbidden(fs: FileSystem, directory: string): Promise<boolean> {
  return fs.readDirectory(directory).then(
    () => false,
    (error: unknown) => error instanceof FsError && error.code === 'permission',
  );
}

/** Removes `directory` if it is empty. With `isDeep`, the backup's own empty folders in it are removed first. */
async function removeEmptyFolders(fs: FileSystem, directory: string, isDeep: boolean): Promise<void> {
  for (const name of isDeep ? await fs.readDirectory(directory) : [])
    if (OWN_FOLDER.test(name) && (await isDirectory(fs, `${directory}/${name}`)))
      await removeEmptyFolders(fs, `${directory}/${name}`, true);
  if ((await fs.readDirectory(directory)).length === 0) await fs.removeDirectory(directory);
}
