// Handlers of the `index` commands.
import { fromUtf8, quote, utf8 } from '@distrokv/base';
import { ClientError, createClient } from '@distrokv/client';
import { type IndexedSpaceStatus, KvError, type Store, connect, listIndexedSpaces, rollBack } from '@distrokv/kv';
import { defaultFormat } from '../admin/endpoints.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { renderTable } from '../output/table.ts';
import { jsonText, safe } from '../queue/print.ts';

export function runList(host: Host, globals: Globals, prefix: string): Promise<void> {
  return withFormatAndStore(host, globals, async (kv, format) => {
    const spaces: IndexedSpaceStatus[] = [];
    for await (const space of listIndexedSpaces(kv, utf8(prefix))) spaces.push(space);
    if (format === 'json') return host.stdout.write(`${jsonText({ spaces: spaces.map(toJson) })}\n`);
    if (spaces.length === 0) return host.stderr.write('No indexed space was found.\n');
    const rows = spaces.map((space) => [safe(fromUtf8(space.prefix)), space.version, indexesText(space), migrationText(space)]);
    host.stdout.write(
      format === 'table'
        ? renderTable(['SPACE', 'VERSION', 'INDEXES', 'MIGRATION'], rows)
        : rows.map((row) => `${row.join('\t')}\n`).join(''),
    );
  });
}

export function runRollback(host: Host, globals: Globals, prefix: string): Promise<void> {
  return withFormatAndStore(host, globals, async (kv, format) => {
    const result = await rollBack(kv, utf8(prefix));
    if (format === 'json') return host.stdout.write(`${jsonText(toJson(result))}\n`);
    const left = result.indexes.length === 0 ? 'It has no indexes.' : `Its indexes are ${indexesText(result)}.`;
    const invalid = result.migration === undefined ? '' : ' The previous build rebuilds the invalid ones when it calls migrate.';
    host.stdout.write(`Undid version ${result.undone} of ${quote(result.prefix)}. ${left}${invalid}\n`);
  });
}

async function withFormatAndStore(host: Host, globals: Globals, work: (kv: Store, format: string) => Promise<void>): Promise<void> {
  const format = globals.format ?? defaultFormat(host);
  if (format === 'fields' || format === 'protobuf') throw usage(`index has no ${format} format: use -w simple, table or json`);
  await withStore(globals, (kv) => work(kv, format));
}

export async function withStore(globals: Globals, work: (kv: Store) => Promise<void>): Promise<void> {
  await using client = createClient({ ...(await readConnection(globals)), sharesBuffers: true });
  try {
    await using kv = await connect(client);
    await work(kv);
  } catch (error) {
    // For the client's errors, the program has advice that names flags.
    throw error instanceof KvError && error.cause instanceof ClientError ? error.cause : error;
  }
}

function toJson(space: IndexedSpaceStatus): object {
  return { ...space, prefix: fromUtf8(space.prefix) };
}

function indexesText({ indexes }: IndexedSpaceStatus): string {
  const texts = indexes.map(({ name, unique, state }) => {
    const notes = [...(unique ? ['unique'] : []), ...(state === 'complete' ? [] : [state])];
    return notes.length === 0 ? safe(name) : `${safe(name)} (${notes.join(', ')})`;
  });
  return texts.join(', ');
}

function migrationText({ migration }: IndexedSpaceStatus): string {
  if (migration === undefined) return 'finished';
  const { from, isRunning, done, total } = migration;
  return `${from === undefined ? 'needs migrate' : isRunning ? 'running' : 'interrupted'}: ${done} of ${total} records`;
}
