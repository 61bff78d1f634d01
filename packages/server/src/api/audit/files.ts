// The files of one member's audit log. Lines are appended to `audit-NAME.jsonl`. A full file is renamed to
// `audit-NAME.000001.jsonl` and so on, so that the files sort by name from oldest to newest. The member's name keeps
// members that share a directory from overwriting each other's lines.
import { fromUtf8 } from '@distrokv/base';
import type { File, FileSystem } from '@distrokv/env';

/** The size limit of one call to `append`, and thus of what a crash can leave incomplete. */
export const MAX_APPEND_BYTES: number = 1 << 20;
const NEWLINE = 10;
const EXTENSION = '.jsonl';

export interface AuditFilesOptions {
  readonly fs: FileSystem;
  readonly directory: string;
  readonly memberName: string;
  readonly maxFileBytes: number;
  /** The number of full files to keep, or 0 to keep all. */
  readonly maxFiles: number;
}

/** Only one call may be in flight at a time. Every method rejects with FsError, and may be called again afterward. */
export class AuditFiles {
  /** The path of the current file. */
  readonly path: string;
  readonly #options: AuditFilesOptions;
  readonly #stem: string;
  #file: File | undefined;
  /** The end of the last complete line. After a failed `append`, the file may be longer. */
  #end = 0;

  constructor(options: AuditFilesOptions) {
    this.#options = options;
    // Without dots in the name, the files of one member cannot be taken for those of another.
    const name = options.memberName.replace(/[^\w-]/g, (unit) => `%${unit.charCodeAt(0).toString(16).padStart(2, '0')}`);
    this.#stem = `audit-${name}`;
    this.path = `${options.directory}/${this.#stem}${EXTENSION}`;
  }

  /**
   * Returns the last complete line that an earlier run left in the current file, an empty string if that run left none,
   * or undefined if there was no earlier run. Call it first.
   */
  async lastLine(): Promise<string | undefined> {
    const { fs, directory } = this.#options;
    await fs.makeDirectory(directory);
    if ((await fs.sizeOf(this.path)) === undefined) return (await this.#fullFiles()).length > 0 ? '' : undefined;
    const file = await this.#open();
    const tail = await readBefore(file, this.#end);
    // If the last sync of that run failed, these bytes may be only in the page cache, marked as clean. A later power
    // loss would then garble them, together with the `lost` line that follows.
    await file.write(tail, this.#end - tail.length);
    return fromUtf8(tail.subarray(tail.lastIndexOf(NEWLINE, -2) + 1, -1));
  }

  /**
   * Appends complete lines and makes them durable. After a failure, the next call must pass the same bytes. They then
   * overwrite what the failed call wrote, so no line is repeated, and a failed sync cannot leave stale pages behind.
   */
  async append(lines: Uint8Array): Promise<void> {
    const { fs, maxFileBytes } = this.#options;
    // Lines that were written to a file that an operator has moved, deleted or truncated would be lost unnoticed.
    if (this.#file !== undefined && ((await fs.sizeOf(this.path)) ?? -1) < this.#end) await this.close();
    let file = this.#file ?? (await this.#open());
    if (this.#end > 0 && this.#end + lines.length > maxFileBytes) file = await this.#rotate();
    await file.write(lines, this.#end);
    await file.sync();
    this.#end += lines.length;
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }

  /** Opens the current file, and removes an incomplete last line. */
  async #open(): Promise<File> {
    const { fs, directory } = this.#options;
    await fs.makeDirectory(directory);
    const file = await fs.open(this.path, 'write');
    try {
      const tail = await readBefore(file, file.size());
      this.#end = file.size() - tail.length + tail.lastIndexOf(NEWLINE) + 1;
      if (this.#end < file.size()) await file.truncate(this.#end);
      await fs.syncDirectory(directory);
    } catch (error) {
      await file.close();
      throw error;
    }
    return (this.#file = file);
  }

  async #rotate(): Promise<File> {
    const { fs, maxFiles } = this.#options;
    await this.close();
    const numbers = await this.#fullFiles();
    // Deleting first makes space on a full disk.
    for (const number of maxFiles === 0 ? [] : numbers.toReversed().slice(maxFiles - 1)) await fs.removeFile(this.#pathOf(number));
    await fs.rename(this.path, this.#pathOf((numbers.at(-1) ?? 0) + 1));
    return this.#open();
  }

  /** Returns the numbers of the full files, in ascending order. */
  async #fullFiles(): Promise<number[]> {
    const { fs, directory } = this.#options;
    const numbers = (await fs.readDirectory(directory)).flatMap((name) => {
      const number = Number(name.split('.')[1]);
      return Number.isSafeInteger(number) && `${directory}/${name}` === this.#pathOf(number) ? [number] : [];
    });
    return numbers.sort((a, b) => a - b);
  }

  #pathOf(number: number): string {
    return `${this.#options.directory}/${this.#stem}.${String(number).padStart(6, '0')}${EXTENSION}`;
  }
}

/** Reads the bytes before `end`: enough to hold the last `append` and the newline before it. */
async function readBefore(file: File, end: number): Promise<Buffer> {
  const bytes = Buffer.alloc(Math.min(end, MAX_APPEND_BYTES + 1));
  if (bytes.length > 0) await file.read(bytes, end - bytes.length);
  return bytes;
}
