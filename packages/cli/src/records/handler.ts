// Handler of `records`, which prints a line of JSON for each record.
import { messageOf, utf8 } from '@distrokv/base';
import { type RecordQuery, type StoredRecord, readRecords } from '@distrokv/kv';
import type { Globals } from '../client/globals.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { withStore } from '../indexes/handlers.ts';
import { type CodecName, parseBound, printerOf, toJson } from './json.ts';

export interface RecordsFlags {
  readonly index?: string;
  readonly prefix?: string;
  readonly gte?: string;
  readonly lt?: string;
  readonly limit?: string;
  readonly reverse?: boolean;
  readonly codec: CodecName;
}

export async function runRecords(host: Host, globals: Globals, prefix: string, flags: RecordsFlags): Promise<void> {
  // Without the slash, the range would have the space's index entries, and other spaces whose names start alike.
  if (!prefix.endsWith('/')) throw usage('the prefix of a space ends in a slash, as users/ does');
  const query = queryOf(flags);
  const print = await printerOf(flags.codec);
  const lineOf = ({ value, ...keys }: StoredRecord): string => {
    try {
      return `${toJson(keys).slice(0, -1)},"value":${print(value)}}\n`;
    } catch {
      throw usage(`the value of ${toJson(keys.key)} is not ${flags.codec}; pass another --codec`);
    }
  };
  await withStore(globals, async (kv) => {
    try {
      for await (const records of readRecords(kv, utf8(prefix), query)) {
        let lines = '';
        try {
          for (const record of records) lines += lineOf(record);
        } finally {
          // The records before an undecodable one are printed too.
          host.stdout.write(lines);
          await host.stdout.drain();
        }
      }
    } catch (error) {
      throw error instanceof TypeError ? usage(`${messageOf(error)}; "distrokv records --help" shows how to write a bound`) : error;
    }
  });
}

function queryOf(flags: RecordsFlags): RecordQuery {
  const { index, limit, reverse = false } = flags;
  if (limit !== undefined && !/^[1-9]\d*$/.test(limit)) throw usage('--limit must be a positive integer');
  const bounds = (['prefix', 'gte', 'lt'] as const).flatMap((name) => {
    const bound = flags[name];
    return bound === undefined ? [] : [[name, parseBound(name, bound)] as const];
  });
  return { index, bounds: Object.fromEntries(bounds), reverse, limit: Number(limit ?? Infinity) };
}
