// Deletes the entries of the indexes that a definition lists as `dropping`. It needs none of their functions.
//
// An index is deleted in pages, although one range delete costs about half as much. That would be one revision of unbounded size,
// which a watcher gets in one response, and which a history compaction would have to finish while it holds up the log.
import type { Call } from '../../api/call.ts';
import { prefixRange, successor } from '../../common/key-range.ts';
import type { Write } from '../../spaces/commit.ts';
import { scanRange } from '../../spaces/listing.ts';
import { entriesPrefix } from '../definition/declared-index.ts';
import type { Progress } from '../entries/progress.ts';
import type { State } from '../definition/state.ts';
import type { Table } from '../definition/table.ts';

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
