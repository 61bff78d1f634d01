// The `lsm dump` command. It prints one line for each item in a file, with entries listed under their block or record.
import { type DumpedPiece, dumpFile } from '@distrokv/lsm';
import { commandEnv } from '../command-env.ts';
import type { Host } from '../host.ts';
import { goQuote } from '../output/escape.ts';
import { type LsmFormat, toJson } from './json.ts';

/** Output is buffered up to this many characters. */
const CHUNK_CHARS = 64 << 10;

export async function runDump(host: Host, file: string, format: LsmFormat): Promise<void> {
  const { stdout } = host;
  let lines = '';
  try {
    for await (const item of dumpFile(commandEnv(host), file)) {
      lines += format === 'json' ? `${toJson(item)}\n` : formatLine(item);
      if (lines.length < CHUNK_CHARS) continue;
      stdout.write(lines);
      lines = '';
      // The file may be much larger than memory, so wait for the reader.
      await stdout.drain();
    }
  } finally {
    // If the file is corrupt, print everything before the corruption ahead of the error.
    if (lines !== '') stdout.write(lines);
  }
}

function formatLine({ offset, what, fields }: DumpedPiece): string {
  const formatted = Object.entries(fields).map(([name, value]) => `${name} ${value instanceof Uint8Array ? goQuote(value) : value}`);
  const offsetColumn = what === 'put' || what === 'delete' ? ' '.repeat(10) : String(offset).padStart(10);
  return `${offsetColumn}  ${what}  ${formatted.join('  ')}\n`;
}
