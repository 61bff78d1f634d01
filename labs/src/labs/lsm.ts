// The labs on memtables, SSTables, Bloom filters and compaction.
import type { Lab } from './lab.ts';

export const tableLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'memtable-get',
    title: 'Look a key up in the memtables',
    file: 'packages/lsm/src/read/reader.ts',
    functions: ['Reader.#findInMemtables', 'Reader.#findInMemtable'],
    from: 'const { active, frozen }',
    task: `
An LSM tree never updates in place, so a key can have entries in several memtables and SSTables.
The newest entry counts. It is a value, or a tombstone, which says that the key was deleted.

#findInMemtables calls #findInMemtable for one memtable after another, and returns whether any had
an entry. If it returns false, the caller goes on to the SSTables. this.#memtables.active takes the
new writes. this.#memtables.frozen is an array of { memtable } that wait for a flush, oldest first.

#findInMemtable returns whether this memtable has an entry for the key.
memtable.findHashed(key, keyEnd, at, hash) returns a reference to the entry, or -1. If there is
one, describe it in the fields of this.#found:

  exists    false if memtable.isTombstone(ref), and otherwise true
  bytes     memtable.bytes, the array that holds the value
  start     memtable.keyEnd(ref), because the value follows the key
  end       memtable.valueEnd(ref)
  version   memtable.version(ref)`,
    hints: [
      'The first entry that you find wins, so search from the newest memtable to the oldest.',
      'A tombstone is an entry too. If the search went on after it, what would it find?',
      'Try the active memtable, then the frozen ones from the last to the first. 0 is a valid reference.',
    ],
    properties: async () => (await import('../checks/lsm.ts')).memtableGet,
  },
  {
    kind: 'write',
    name: 'sstable-block',
    title: 'Encode a block of an SSTable',
    file: 'packages/lsm/src/table/block-builder.ts',
    functions: ['BlockBuilder.add'],
    from: 'let shared = common;',
    task: `
Sorted keys share prefixes, so an entry stores only what differs from the previous key. The lines
above have set common to the length of the shared prefix. Append the entry to this.#bytes at offset
this.#length, as four varints and two runs of bytes:

  shared | key length - shared | cursor.version | 2 * value length + kind | rest of key | value

The key is keyBytes[keyStart, keyEnd), and the value is value.valueBytes[valueStart, valueEnd).
kind is 1 if value.tombstone or value.separated, and otherwise 0. (A separated value is a large one
that lives in another file. Its bytes here only say where, and you copy them like any others.)

The first entry of a block, and every RESTART_INTERVAL-th after it, is a restart point, where a
search can begin: it shares nothing, and its offset is pushed to this.#restarts. #sinceRestart counts
the entries from the latest restart point on, and entries counts those of the whole block.

Then update #length, #sinceRestart, entries, #lastKey, #lastKeyLength and #lastVersion, and return
isNewKey. Both #bytes and #lastKey may have to grow. These helpers are imported:

  at = writeVarint(into, at, n)                  writes at most MAX_VARINT_BYTES
  at = copyRange(from, start, end, into, at)
  bytes = ensureCapacity(bytes, used, length)    keeps the first "used" bytes`,
    hints: [
      'Decide first whether this is a restart point. finish() sets entries and #sinceRestart to 0.',
      'A write past the end of a Uint8Array is silently dropped. Make room for four varints, the key and\nthe value before you write.',
      '#lastKey must hold the whole key, not only the part that you stored.',
    ],
    properties: async () => (await import('../checks/lsm.ts')).sstableBlock,
  },
  {
    kind: 'bug',
    name: 'lost-flush',
    title: 'A flushed SSTable is gone after a power failure',
    files: ['packages/lsm/src/log/manifest.ts'],
    bug: {
      file: 'packages/lsm/src/log/manifest.ts',
      function: 'Manifest.#append',
      edits: [['await this.#log.sync(); this.state.apply(edit);', 'this.state.apply(edit);']],
    },
    task: `
flush() returns, the power fails, and after the restart the flushed writes are gone. The SSTable
was written and synced correctly, but recovery deletes it as an orphan.`,
    hints: [
      'How does recovery know which SSTables belong to the store?',
      'A flush is committed by an edit in the manifest. Compare the comment on append with what it does.',
      'In #append, what happens between writing the edit and returning?',
    ],
    explanation: `
The edit that adds the SSTable to the manifest was written but not synced. A flush is durable only
when both the file and the record that names it are.`,
    properties: async () => (await import('../checks/lsm.ts')).lostFlush,
  },
  {
    kind: 'write',
    name: 'bloom-filter',
    title: 'Skip the tables that cannot contain a key',
    file: 'packages/lsm/src/keys/bloom.ts',
    functions: ['addToLine', 'lineMayContain'],
    task: `
The caller has hashed the key to a 32-bit integer, and has chosen a line of the filter: the
LINE_BITS (512) bits in the 64 bytes from filter[at] on.

addToLine sets PROBES (7) bits of the line, which it derives from the hash. lineMayContain returns
true if all of those bits are set, and otherwise false. It must never return false for a key that
was added, and may return true for fewer than 1% of the others.

The positions are up to you, as long as they are well mixed. Math.imul(h, GOLDEN) turns a 32-bit
integer h into another, whose top bits depend on all bits of h.`,
    hints: [
      'Start with h = hash, and multiply it by GOLDEN once for each probe. h >>> 23 is then a position from\n0 to 511.',
      'Position p is bit p & 7 of the byte filter[at + (p >>> 3)].',
      'Set a bit with |=, which keeps the bits of other keys. One clear bit proves that a key is absent.',
    ],
    properties: async () => (await import('../checks/lsm.ts')).bloomFilter,
  },
];

export const compactionLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'merge',
    title: 'Merge sorted sources into one stream',
    file: 'packages/lsm/src/keys/merging-cursor.ts',
    functions: ['MergingCursor.step', 'MergingCursor.#isBefore'],
    task: `
Scans and compactions read many sorted sources as one. this.#heap is a binary heap of indexes into
this.#sources. It holds the sources that have entries left, and this.top is the one at its root.

#isBefore(a, b) returns whether the entry of source a comes before that of source b. Order by key,
then by version, highest first, and then by index, lowest first. If this.#direction is -1, the
whole order is reversed. The key of a source is keyBytes[keyStart, keyEnd), and
compareRanges(x, xStart, xEnd, y, yStart, yEnd) returns a negative number, 0 or a positive one.

step makes this.top the source of the next entry in that order, or undefined if there is none. A
source moves with next() or prev(), after which "valid" says whether it still has an entry. One that
has none must not be moved again. this.#siftDown(0) moves the root of the heap down to its place,
and this.#updateTop() sets this.top from the root. You can ignore #runnerUp and switches, which are
optimizations.`,
    hints: [
      'In #isBefore, compute one number for the forward order, and multiply it by the direction.',
      'To remove the root of a heap, pop the last element and put it in place of the root.',
      'If the popped element was the only one, do not put it back.',
    ],
    properties: async () => (await import('../checks/lsm.ts')).merge,
  },
  {
    kind: 'write',
    name: 'compaction',
    title: 'Decide which entries a compaction drops',
    file: 'packages/lsm/src/keys/retention.ts',
    functions: ['Retention.keeps'],
    from: 'if (version > watermark)',
    task: `
A compaction offers each entry to this function, with the versions of a key newest first. Return
whether to keep it. Readers may ask for the state at any version from the watermark on, and their
results must not change. Drop every entry that none of them needs.

- If watermark is KEEP_NOTHING, the keyspace was dropped, and nothing is needed.
- Set this.#isShadowed to drop all remaining versions of this key. The lines above take care of it.
- entry.tombstone says whether the entry is a delete. The compaction sees only some of the tables,
  and this.#lowerLevels.mayContain(keyBytes, keyStart, keyEnd) says whether older ones may have the
  key.
- A range delete hides the entry from all readers if this expression is greater than version:
    this.#rangeTombstones?.newestCovering(keyBytes, keyStart, keyEnd, watermark, version) ?? 0`,
    hints: [
      'Every version above the watermark is visible to some reader. Which of the others is?',
      'The first entry at or below the watermark shadows the rest, whether or not you keep it.',
      'A tombstone exists to hide older values. It can go only if there can be none in a lower level.',
    ],
    properties: async () => (await import('../checks/lsm.ts')).compaction,
  },
  {
    kind: 'bug',
    name: 'resurrection',
    title: 'A deleted key comes back',
    files: ['packages/lsm/src/keys/retention.ts', 'packages/lsm/src/keys/key-bounds.ts'],
    bug: {
      file: 'packages/lsm/src/keys/key-bounds.ts',
      function: 'LowerLevels.mayContain',
      edits: [['keyBytes, keyStart, keyEnd) <= 0', 'keyBytes, keyStart, keyEnd) < 0']],
    },
    task: `
A key is deleted, and reads confirm that it is gone. After a flush or a compaction, it is back with
its old value. Most keys are not affected.`,
    hints: [
      'Try other seeds with --seed. What do the keys that come back have in common?',
      'An old value reappears if its tombstone is dropped first. Which function allows that?',
      'The bounds of a table are inclusive. What does mayContain say about the smallest key of a table?',
    ],
    explanation: `
mayContain treated the smallest key of a table as outside of it. The tombstone of such a key seemed
to have nothing to hide and was dropped, which uncovered the old value.`,
    properties: async () => (await import('../checks/lsm.ts')).resurrection,
  },
];
