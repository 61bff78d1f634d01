// Implements `export`, which writes the keys under a prefix as JSON Lines. All keys and values are from one revision.
// The rows are in key order, with one exception. The jobs of a group in a job queue run in the order of their creation, so they come
// last, sorted by create revision, and `import` creates them in that order.
import { createWriteStream } from 'node:fs';
import { rename, rm, stat } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { EMPTY, fromUtf8, messageOf } from '@distrokv/base';
import { type Client, KEY_EXPIRY_LEASE, keyRange, type mvccpb, isRefusal } from '@distrokv/client';
import { createNodeEnv } from '@distrokv/env';
import { groupOfKey } from '@distrokv/queue-store';
import { textToBytes } from '../byte-text.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { requestInBulk } from '../client/retry.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { sorterByRevision } from '../mirror/mirror-order.ts';
import { type ReadPage, pagesWithPrefix } from '../mirror/mirror-pages.ts';
import { withProgress } from '../snapshot/progress.ts';
import { RowFormatter } from './row-formatter.ts';

export interface ExportFlags {
  readonly output?: string;
}

/** Lets the next page be read while one is being written. */
const WRITE_BUFFER_BYTES = 1 << 20;

/** The remaining milliseconds or the time of expiry. 0 means that the key has expired since the exported revision. */
type Expiry = number | Date | undefined;

export async function runExport(host: Host, globals: Globals, prefix: string, { output }: ExportFlags): Promise<void> {
  let count = 0;
  const write = async (client: Client, onProgress?: (fraction: number) => Promise<void>): Promise<void> => {
    const chunks = exportChunks(client, textToBytes(prefix), host.stderr.isTerminal, async (written, fraction) => {
      count += written;
      await onProgress?.(fraction);
    });
    if (output !== undefined) return writeCompleteFile(output, chunks);
    for await (const chunk of chunks) {
      host.stdout.write(fromUtf8(chunk));
      await host.stdout.drain();
    }
  };
  await withClient(globals, 'simple', (client) =>
    // A progress bar would garble rows that go to the same terminal.
    output === undefined && host.stdout.isTerminal
      ? write(client)
      : withProgress(host, createNodeEnv().timers, 'the export is incomplete', (onProgress) => write(client, onProgress)),
  );
  host.stderr.write(`Exported ${count} ${count === 1 ? 'key' : 'keys'}${output === undefined ? '' : ` to ${output}`}\n`);
}

async function* exportChunks(
  client: Client,
  prefix: Uint8Array,
  showsProgress: boolean,
  onPage: (written: number, fraction: number) => Promise<void>,
): AsyncGenerator<Uint8Array> {
  const { key: start, rangeEnd } = keyRange(prefix, { prefix: true });
  // Counting reads every key, and only the progress bar needs the total.
  const first = showsProgress ? { countOnly: true } : { limit: 1, keysOnly: true, skipCount: true };
  const { count: total, header } = await requestInBulk(() => client.get(start, { rangeEnd, ...first }));
  const revision = header?.revision ?? 0;
  let seen = 0;
  const grouped = sorterByRevision();
  const page = new RowFormatter();
  const job = new RowFormatter();
  const readPage: ReadPage = (from, bounds) => requestInBulk(() => client.get(from, { ...bounds, revision, skipCount: true }));
  try {
    for await (const pairs of pagesWithPrefix(prefix, readPage)) {
      const expiries = await expiriesOf(client, pairs);
      let written = 0;
      for (const [i, { key, value, createRevision }] of pairs.entries()) {
        const ttl = expiries[i];
        if (ttl === 0) continue;
        written++;
        if (groupOfKey(key) === undefined) page.add(key, value, ttl);
        else await grouped.add(EMPTY, createRevision, job.add(key, value, ttl).take());
      }
      yield page.take();
      await onPage(written, (seen += pairs.length) / Math.max(1, total));
    }
    for (const { value } of grouped.sorted()) yield value;
  } catch (cause) {
    if (!isRefusal(cause, 'compacted')) throw cause;
    const message = `revision ${revision} was compacted during the export: unless a purge did that, keep history for longer, or export a smaller prefix`;
    throw new CommandError('failed', message, { cause });
  } finally {
    await grouped.close();
  }
}

/**
 * Returns the expiry of each pair, from its lease or, if it has the marker `KEY_EXPIRY_LEASE`, from its own TTL. Expiries are not
 * versioned, so these are the current ones. The result is empty if no key expires.
 */
async function expiriesOf(client: Client, pairs: readonly mvccpb.KeyValue[]): Promise<Expiry[]> {
  if (pairs.every(({ lease }) => lease === 0n)) return [];
  const expiring = pairs.filter(({ lease }) => lease === KEY_EXPIRY_LEASE);
  const { expiries } =
    expiring.length === 0 ? { expiries: [] } : await requestInBulk(() => client.expiries(expiring.map(({ key }) => key)));
  const own = new Map(expiring.map((pair, i) => [pair, expiries[i]]));
  const leases = new Map<bigint, Promise<number>>();
  const remainingOf = async (lease: bigint): Promise<number> => {
    const { ttl } = await requestInBulk(() => client.leaseTimeToLive(lease));
    // A lease reports whole seconds, rounded down, and -1 once it has ended.
    return ttl < 0 ? 0 : Math.max(1, ttl) * 1000;
  };
  return Promise.all(
    pairs.map(async (pair): Promise<Expiry> => {
      const expiry = own.get(pair);
      if (expiry !== undefined) return expiry.expiresAtMs > 0 ? new Date(expiry.expiresAtMs) : expiry.remainingMs;
      if (pair.lease === 0n) return undefined;
      if (!leases.has(pair.lease)) leases.set(pair.lease, remainingOf(pair.lease));
      return leases.get(pair.lease);
    }),
  );
}

/** A truncated JSON Lines file looks complete, so the file gets its name only at the end. */
async function writeCompleteFile(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  // A device or a pipe, such as /dev/stdout, must not be replaced.
  const isSpecial = (await stat(path).catch(() => undefined))?.isFile() === false;
  const temporary = isSpecial ? path : `${path}.part`;
  try {
    await pipeline(chunks, createWriteStream(temporary, { mode: 0o600, flush: !isSpecial, highWaterMark: WRITE_BUFFER_BYTES }));
    if (!isSpecial) await rename(temporary, path);
  } catch (error) {
    if (!isSpecial) await rm(temporary, { force: true }).catch(() => undefined);
    throw error instanceof Error && 'syscall' in error ? new CommandError('failed', `cannot write ${path}: ${messageOf(error)}`) : error;
  }
}
