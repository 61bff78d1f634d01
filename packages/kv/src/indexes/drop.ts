// Deletes the entries of the indexes that a definition lists as `dropping`. It needs none of their functions.
//
// An index is deleted in pages rather than as one range. A watcher gets a revision in one response, and the store writes a
// tombstone for each key in any case, so one range would save little and make both the response and the work unbounded.
import type { Call } from '../call.ts';
import { prefixRange, successor } from '../key-range.ts';
import type { Write } from '../spaces/commit.ts';
import { scanRange } from '../spaces/listing.ts';
import { entriesPrefix } from './declared-index.ts';
import type { Progress } from './progress.ts';
import type { State } from './state.ts';
import type { Table } from './table.ts';

const CHUNK = { mostKeys: 2000, isLatest: true, keysOnly: true } as const;

/** `commit` must throw if the definition has changed. */
export async function dropEntries<V, K>(
  { session, allEntries }: Table<V, K>,
  { dropping }: State,
  call: Call,
  progress: Progress,
  commit: (write: Write) => Promise<unknown>,
): Promise<void> {
  const ranges = dropping.map((name) => prefixRange(entriesPrefix(allEntries, name)));
  const advance = await progress.begin('drop', ranges);
  for (const range of ranges) {
    for await (const { pairs } of scanRange(session, range, call, CHUNK)) {
      const [first, last] = [pairs[0], pairs.at(-1)];
      if (first === undefined || last === undefined) break;
      await commit({ deleteRange: { key: first.key, rangeEnd: successor(last.key) } });
      advance(pairs.length);
    }
  }
}
