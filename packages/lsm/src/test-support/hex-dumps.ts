// Compares the hex dumps in the format documentation with real files. A dump is a fenced block whose first line names
// the file:
//
//   ```hex manifest                    the whole file
//   ```hex part of ranges/manifest     a contiguous range of bytes anywhere in the file
//
// Within a dump, `#` starts a comment.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { hex } from '@distrokv/base';

interface Dump {
  readonly name: string;
  readonly isPart: boolean;
  readonly hex: string;
}

/** Compares each dump in the package's `FORMAT.md` with the bytes that `read` returns for its name. */
export async function assertDumps(read: (name: string) => Promise<Uint8Array>): Promise<void> {
  const text = readFileSync(new URL('../../FORMAT.md', import.meta.url), 'utf8');
  const dumps = [...text.matchAll(/^```hex (part of )?(\S+)\n([^`]*)```/gm)].map(([, part, name, lines]): Dump => ({
    name: name as string,
    isPart: part !== undefined,
    hex: (lines as string).replaceAll(/#.*|\s/g, ''),
  }));
  assert.equal(dumps.length, [...text.matchAll(/^```hex/gm)].length, 'each dump names its file');
  assert.ok(dumps.length > 0, 'the page has dumps');
  for (const dump of dumps) {
    assert.ok(dump.hex.length > 0, `${dump.name} is empty`);
    const bytes = hex(await read(dump.name));
    if (dump.isPart) assert.ok(bytes.includes(dump.hex), `${dump.name} does not contain the documented bytes: ${bytes}`);
    else assert.equal(bytes, dump.hex, dump.name);
  }
}
