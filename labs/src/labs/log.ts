// The labs on logs and crash safety.
import type { Lab } from './lab.ts';

export const logLabs: readonly Lab[] = [
  {
    kind: 'write',
    name: 'checksum',
    title: 'Detect a torn record with CRC-32',
    file: 'packages/base/src/checksum.ts',
    functions: ['crc32Pure'],
    task: `
A crash can leave half of a record on the disk. Every record therefore carries a checksum, and
recovery ignores a record whose bytes do not match it.

Return the CRC-32 of the bytes from index start up to, but not including, index end, as an unsigned
number. It is the checksum of gzip and zlib, whose divisor is 0xedb88320. That of "123456789" is
0xcbf43926, and that of no bytes is 0.

A checksum can be computed in pieces. seed is the checksum of all that came before these bytes, and
the result covers both.

The chapter explains the division. The tables further down in this file only make it faster, and you
do not need them.`,
    hints: [
      'The register starts as ~seed, and the result is the inverted register. That is why a checksum can be\ncontinued. ~ and ^ return signed numbers, and x >>> 0 makes x unsigned.',
      'x >> 1 fills with the sign bit, and x >>> 1 fills with zero. You need the second.',
      'XOR each byte into the register. Then, eight times, shift it right by one bit, and XOR it with\n0xedb88320 if the bit that fell out was 1.',
    ],
    properties: async () => (await import('../checks/log.ts')).checksum,
  },
  {
    kind: 'write',
    name: 'wal-replay',
    title: 'Rebuild the memtable from the write-ahead log',
    file: 'packages/lsm/src/recovery.ts',
    functions: ['replay'],
    task: `
Recent writes live in the memtable, a sorted table in memory that a crash wipes out. They are also
in the write-ahead log (WAL), which consists of files called segments. Put them back. The tools at
the end of this task are all that you need of the engine, so you can ignore the rest of the file.

segments is ordered oldest first. Each has a number, a path, and records whose checksums have been
verified. A record holds a group of writes. When replay returns, all of this must hold:

- Every write is in a memtable, and readers can see it.
- New writes will hide the replayed ones. Writes are numbered, a higher number hides a lower one,
  and new writes continue after memtables.sequence. That may already be beyond the WAL, because of
  writes that are in SSTables, so it must never go down.
- No segment has been begun in a full memtable, and none is split between two memtables. Only full
  memtables are frozen, and the one with the last segment is still active.

If a record is malformed, throw corrupt(path, record.byteOffset, 'malformed WAL record').

These are your tools:

  memtables.active, memtables.isFull   the memtable that takes writes, and whether it is full
  memtables.freeze(number)             sets it aside, and makes a new one active; number is that
                                       of the first segment that is not in the frozen memtable
  memtable.publish()                   shows its writes to readers; required before it is frozen
  group = beginApply(record, 0, memtable)       undefined if the record is malformed
  await applier.apply(group, byId, memtable)    false if the record is malformed
  applier = new SlicedApplier(env)
  group.sequence                       the number of the last write that has been applied`,
    hints: [
      'You need a loop over the segments, and one over their records. At which point of them may a\nmemtable be frozen?',
      'apply advances group.sequence, so read it after the await.',
      'Before each segment, freeze a full memtable with the number of that segment. Publish at the end of\nthe segment. freeze replaces memtables.active, so do not keep that in a variable across segments.',
    ],
    properties: async () => (await import('../checks/log.ts')).walReplay,
  },
  {
    kind: 'bug',
    name: 'lost-write',
    title: 'An acknowledged write is gone after a power failure',
    files: ['packages/lsm/src/write/group-commit.ts'],
    bug: {
      file: 'packages/lsm/src/write/group-commit.ts',
      function: 'GroupCommit.#commit',
      edits: [
        [
          "const synced = settings.wal === 'sync' ? wal.sync() : undefined; // The sync may fail while a large group is still being applied. It is awaited below. synced?.catch(ignore);",
          "if (settings.wal === 'sync') wal.sync().catch(ignore);",
        ],
        [
          'try { if (this.#isFirst) await settings.env.timers.yield(); this.#isFirst = false; memtables.sequence = await this.#apply(record); } finally { if (synced !== undefined) await synced; }',
          'if (this.#isFirst) await settings.env.timers.yield();\n    this.#isFirst = false;\n    memtables.sequence = await this.#apply(record);',
        ],
      ],
    },
    task: `
A write is acknowledged, the power fails, and after the restart the write is gone. The store runs
with wal: 'sync', which promises that this cannot happen. Killing only the process loses nothing.
It also promises that no read sees a write that a power failure could still take back.

The comment at the top of the file lists the four steps of a commit, and #commit performs most of
them. The rest of the code deals with backpressure, full disks and other modes, and is correct.`,
    hints: [
      'A write to a file only reaches the page cache, which survives a process but not a power failure.\nWhich call makes it durable?',
      'The writers are acknowledged when #commit returns. What must have finished by then?',
      'wal.sync() returns a promise. Find the place where it is awaited.',
    ],
    explanation: `
#commit started the sync but did not wait for it, so a write was acknowledged while it was only in
the page cache. It must also wait before it publishes the write, or a reader could see a value that
a crash then takes back.`,
    properties: async () => (await import('../checks/log.ts')).lostWrite,
  },
  {
    kind: 'write',
    name: 'atomic-replace',
    title: 'Replace a file so that no crash can damage it',
    file: 'packages/lsm/src/log/manifest.ts',
    functions: ['writeManifest', 'replaceManifest'],
    task: `
The manifest lists the files of a store. Replace it so that a power failure at any moment leaves
either the complete old manifest or the complete new one. A rename is atomic, but nothing is
durable until it is synced: neither the contents of a file nor the names in a directory.

replaceManifest writes the new manifest under a temporary name and renames it. It awaits
beforeRename, if there is one, just before the rename, and returns the log, still open. A temporary
file may be left from an earlier crash. On an error, it closes and removes the temporary file, and
throws the error. Its caller then goes on with the old manifest, so nothing that can fail may follow
the rename.

writeManifest calls replaceManifest, and returns its log once no crash can bring the old manifest
back. If it cannot make sure of that, it closes the log and throws the error.

These are your tools. The order is up to you.

  const path = \`\${directory}/\${MANIFEST}\`;
  const temporary = temporaryName(path);
  const file = await env.fs.open(temporary, 'write');   // creates it, or keeps its contents
  await file.truncate(0);
  await file.close();
  const log = LogWriter.begin(env, file, MANIFEST_KIND, NO_EXTRA);   // needs an empty file
  log.append(encodeEdit(snapshot, RECORD_HEADER_BYTES));
  await log.sync();
  await log.drop();   // closes its file
  await syncDirectoryOrFail(env.fs, directory);
  await env.fs.rename(from, to);
  await env.fs.removeFile(temporary);`,
    hints: [
      'The disk may store a rename before the data that was written earlier. What does the name MANIFEST\npoint to then, and how do you rule that out?',
      'A rename changes the directory, not the file. Syncing the file does not make it durable.',
      'replaceManifest: open, truncate, begin, append, sync, beforeRename, rename, all within try/catch.\nwriteManifest: replaceManifest, and then sync the directory.',
    ],
    properties: async () => (await import('../checks/log.ts')).atomicReplace,
  },
];
