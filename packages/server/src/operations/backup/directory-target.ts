// A backup target that stores objects as files in a directory, which several machines may share.
import { hex } from '@distrokv/base';
import { type Env, FsError } from '@distrokv/env';
import { ServerError } from '../../common/errors.ts';
import { isDirectory, listDirectory, writeFileAtomically } from '../../common/files.ts';
import type { BackupPlace, ScanOptions, StoredObject } from '../../common/backup-target.ts';

const MAX_OBJECT_BYTES = 1 << 30;
const PAGE_OBJECTS = 1000;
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
      if (entry.endsWith('.tmp') || (name <= after && !after.startsWith(`${name}/`))) continue;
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
    for (const name of await listDirectory(fs, this.folder)) if (await isDirectory(fs, `${this.folder}/${name}`)) found.push(name);
    return found;
  }

  async remove(name: string): Promise<void> {
    const { fs } = this.#env;
    const [directory] = this.#split(name);
    try {
      await fs.removeFile(`${this.folder}/${name}`);
      // Listing a segment directory after each removal would take quadratic time.
      if (SEGMENT_DIRECTORY.test(name.slice(0, name.lastIndexOf('/') + 1))) return;
      if ((await fs.readDirectory(directory)).length === 0) await fs.removeDirectory(directory);
    } catch (error) {
      if (!(error instanceof FsError) || error.code !== 'not-found') throw error;
    }
  }

  #split(name: string): [directory: string, file: string] {
    const slash = name.lastIndexOf('/');
    return [`${this.folder}/${name.slice(0, Math.max(0, slash))}`, name.slice(slash + 1)];
  }
}
