// Implements `import`. It reads its input twice: first to check every row, and then to write the rows in batches. A file
// with the ordered job groups of a queue is read once more in between, to check that importing them would keep their order.
import { createReadStream, createWriteStream } from 'node:fs';
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { TextDecoder } from 'node:util';
import { messageOf } from '@distrokv/base';
import { createNodeEnv } from '@distrokv/env';
import { readGroupedJob } from '@distrokv/queue-store';
import { textToBytes } from '../byte-text.ts';
import type { Globals } from '../client/globals.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import type { IndexFlags } from '../indexes/flag.ts';
import { withGate } from '../indexes/index-gate.ts';
import { withProgress } from '../snapshot/progress.ts';
import { LiveGroups } from './live-groups.ts';
import { readRows } from './read-rows.ts';
import { encodingOf, readText } from './read-text.ts';
import { LineError, type Row } from './row.ts';
import { RowWriter, hasExpired, sizeOf, sizeWarningOf } from './row-writer.ts';

export interface ImportFlags extends IndexFlags {
  readonly dryRun?: boolean;
  readonly encoding?: string;
  readonly dataDir?: string;
}

/** The part of the progress bar that the first pass takes. */
const CHECK_SHARE = 0.25;
/** Turns the fraction of the file that a pass has read into that of the whole import. */
const PROGRESS = {
  check: (read: number): number => read * CHECK_SHARE,
  compare: (): number => CHECK_SHARE,
  write: (read: number): number => 1 - (1 - read) * (1 - CHECK_SHARE),
};
const ROWS_PER_PROGRESS = 1000;

export async function runImport(host: Host, globals: Globals, file: string, flags: ImportFlags): Promise<void> {
  const { encoding = 'utf-8', dryRun = false, dataDir } = flags;
  checkEncoding(encoding);
  const name = file === '-' ? 'standard input' : file;
  const warnings: string[] = [];
  const summary = await withRereadableFile(host, file, (path, size) =>
    withProgress(host, createNodeEnv().timers, 'run the import again to complete it', async (onProgress) => {
      const forEachRow = async (pass: keyof typeof PROGRESS, use: (row: Row & { line: number }) => Promise<void> | void): Promise<void> => {
        let fraction = 0;
        let count = 0;
        const found = await encodingOf(path, encoding);
        const text = readText(path, found, (bytes) => (fraction = bytes / size));
        const warn = (line: number, message: string): unknown => pass === 'check' && warnings.push(`${name}, line ${line}: ${message}`);
        for await (const rows of readRows(text, found, warn)) {
          for (const row of rows) {
            const pending = use(row);
            if (pending !== undefined) await pending;
            if (++count % ROWS_PER_PROGRESS === 0) await onProgress(PROGRESS[pass](fraction));
          }
        }
      };
      let writer: RowWriter | undefined;
      try {
        let count = 0;
        let hasGroups = false;
        let largest: (Row & { line: number }) | undefined;
        await forEachRow('check', (row) => {
          count++;
          hasGroups ||= readGroupedJob(row.key) !== undefined;
          if (!hasExpired(row) && (largest === undefined || sizeOf(row) > sizeOf(largest))) largest = row;
        });
        if (dryRun) {
          // A dry run connects to no server, so it cannot know the real limit.
          const warning = largest && sizeWarningOf(largest, dataDir !== undefined);
          if (warning !== undefined) warnings.push(`${name}, line ${largest?.line}: ${warning}`);
          return `${name} is valid and has ${keys(count)}; nothing was written`;
        }
        return await withGate(host, globals, flags, async (client, _format, gate) => {
          const groups = new LiveGroups(client);
          let order = 0;
          if (hasGroups) await forEachRow('compare', (row) => groups.check(row.key, order++));
          // From here on, `writer` tells the error handler that keys may have been written.
          const current = (writer = await RowWriter.create(gate, largest, dataDir !== undefined));
          await forEachRow('write', (row) => current.add(row));
          await current.finish();
          await onProgress(1);
          return `Imported ${keys(current.written)}${current.expired > 0 ? `, and skipped ${current.expired} that had expired` : ''}`;
        });
      } catch (error) {
        throw toImportError(error, name, writer);
      }
    }),
  );
  for (const warning of warnings) host.stderr.write(`Warning: ${warning}\n`);
  host.stdout.write(`${summary}\n`);
}

function keys(count: number): string {
  return `${count} ${count === 1 ? 'key' : 'keys'}`;
}

function toImportError(cause: unknown, name: string, writer: RowWriter | undefined): unknown {
  if (writer === undefined && !(cause instanceof LineError)) return cause;
  const problem = cause instanceof LineError ? `${name}, line ${cause.line}: ${cause.message}` : messageOf(cause);
  const state = writer === undefined ? 'nothing was written' : `${keys(writer.written)} had been written, and it is safe to import again`;
  return new CommandError('failed', `${problem}; ${state}`, { cause });
}

function checkEncoding(encoding: string): void {
  try {
    new TextDecoder(encoding).decode();
  } catch {
    throw usage(`--encoding: unknown encoding ${JSON.stringify(encoding)}: expected a name such as utf-8, windows-1252 or shift_jis`);
  }
}

/** Calls `use` with a regular file that holds the input. Standard input and pipes are copied to a temporary file. */
async function withRereadableFile<T>(host: Host, file: string, use: (path: string, size: number) => Promise<T>): Promise<T> {
  async function* standardInput(): AsyncGenerator<Uint8Array> {
    for await (const line of host.stdin.lines()) yield textToBytes(line);
  }
  let directory: string | undefined;
  try {
    const stats = file === '-' ? undefined : await stat(file);
    if (stats?.isFile() === true) return await use(file, stats.size);
    directory = await mkdtemp(join(tmpdir(), 'distrokv-import-'));
    const copy = join(directory, 'input');
    await pipeline(file === '-' ? standardInput() : createReadStream(file), createWriteStream(copy));
    return await use(copy, (await stat(copy)).size);
  } catch (error) {
    throw error instanceof Error && 'syscall' in error ? new CommandError('failed', `cannot read ${file}: ${messageOf(error)}`) : error;
  } finally {
    if (directory !== undefined) await rm(directory, { recursive: true, force: true });
  }
}
