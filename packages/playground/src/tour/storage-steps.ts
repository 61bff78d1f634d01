// The second part of "Follow one write": its life in the leader's SSTables.
import { defined } from '@distrokv/base';
import type { Read, TableContents, TableEntry, TreeChange, WriteTrace } from '@distrokv/sim';
import { blockEntryFields, tableSections } from './formats.ts';
import type { Figure, Step } from './step.ts';

/** A figure shows this many entries before and after the traced one. */
const NEIGHBORS = 3;

export function storageSteps(trace: WriteTrace): Step[] {
  return [sstable, overwrite, merge, drop].map((step) => step(trace));
}

const fileName = ({ path }: TableContents): string => path.slice(path.lastIndexOf('/') + 1);
const isTraced = ({ key, apply }: WriteTrace, entry: TableEntry): boolean => entry.key === key && entry.revision === apply.revision;

function sstable(trace: WriteTrace): Step {
  const { atMs, table, puts, limitBytes } = trace.flush;
  const entry = defined(
    table.entries.find((each) => isTraced(trace, each)),
    'the traced entry',
  );
  const sections = tableSections(table);
  return {
    name: 'sstable',
    label: 'SSTable',
    title: `A flush writes it to ${fileName(table)}`,
    paragraphs: [
      `After ${puts} more puts the memtable is full. It holds ${limitBytes / 1024} KiB here, and megabytes in production. A flush writes its entries in key order to an SSTable, a file that never changes again. From now on, this member can recover the write without the Raft log.`,
      `Sorted keys often start alike, so an entry stores only what differs from the key before it.${trace.apply.before.tables > 0 ? ' The older data in level 0 is from the member’s start.' : ''}`,
    ],
    atMs,
    picture: 'storage',
    figures: [
      { kind: 'bytes', caption: `The entry in ${table.path}`, fields: blockEntryFields(table, entry) },
      {
        kind: 'table',
        caption: `The sections of the file’s ${table.bytes.length} bytes`,
        head: sections.map(([name]) => name),
        rows: [{ cells: sections.map(([, bytes]) => bytes) }],
      },
    ],
  };
}

function overwrite(trace: WriteTrace): Step {
  const { atMs, revision, tables, reads } = trace.overwrite;
  return {
    name: 'overwrite',
    label: 'Overwrite',
    title: 'An overwrite leaves it in place',
    paragraphs: [
      `The client puts “${trace.key}” again, as revision ${revision}, and the next flush writes that version to another SSTable. A read searches the tables from newest to oldest, and stops at the first version that is not above its revision.`,
      'Tables in level 0 overlap, so each flush adds one that a read may have to check.',
    ],
    atMs,
    picture: 'storage',
    figures: [entryFigure(trace, 'which SSTable holds them', { inputs: tables, outputs: [] }), readFigure(trace, reads)],
  };
}

function merge(trace: WriteTrace): Step {
  const { atMs, inputs, outputs } = trace.merge;
  const { level } = defined(outputs[0], 'the output of the merge').summary;
  return {
    name: 'merge',
    label: 'Merge',
    title: `An LSM compaction merges ${inputs.length} SSTables`,
    paragraphs: [
      `Level 0 has collected too many tables. A compaction reads them side by side, always takes the smallest next key, and writes one sorted run to level ${level}, the last level. Then it deletes its inputs. A read now checks one table for this key.`,
      `Both versions of “${trace.key}” survive, newest first, because a client may still read revision ${trace.apply.revision}.`,
    ],
    atMs,
    picture: 'storage',
    figures: [entryFigure(trace, 'where they are in the inputs and the output (→)', trace.merge)],
  };
}

function drop(trace: WriteTrace): Step {
  const { atMs, revision, reads } = trace.drop;
  return {
    name: 'drop',
    label: 'Drop',
    title: 'A later merge drops it',
    paragraphs: [
      `The client compacts the history at revision ${revision}, which gives up reads below that revision but rewrites no file. More puts lead to another LSM compaction. Of each key’s versions up to revision ${revision} it keeps only the newest, so “${trace.value}” is not copied.`,
    ],
    atMs,
    picture: 'storage',
    figures: [entryFigure(trace, 'where they are in the inputs and the output (→)', trace.drop), readFigure(trace, reads)],
  };
}

/** Lists the entries around the traced one in sorted order, with a column for each input and their output. */
function entryFigure(trace: WriteTrace, where: string, { inputs, outputs }: TreeChange): Figure {
  const sorted = inputs
    .flatMap(({ entries }) => entries)
    .sort((a, b) => (a.key === b.key ? b.revision - a.revision : a.key < b.key ? -1 : 1));
  const position = sorted.findIndex((entry) => isTraced(trace, entry));
  const shown = sorted.slice(Math.max(0, position - NEIGHBORS), position + NEIGHBORS + 1);
  const holds = ({ entries }: TableContents, { key, revision }: TableEntry): boolean =>
    entries.some((entry) => entry.key === key && entry.revision === revision);
  const tables = [...inputs, ...outputs.filter((table) => shown.some((entry) => holds(table, entry)))];
  return {
    kind: 'table',
    caption: `Entries near “${trace.key}”, and ${where}`,
    head: ['Key', 'Revision', ...tables.map((table) => `${outputs.includes(table) ? '→ ' : ''}${table.summary.number}.sst`)],
    rows: shown.map((entry) => ({
      cells: [entry.key, entry.revision, ...tables.map((table) => (holds(table, entry) ? '●' : ''))],
      isTraced: isTraced(trace, entry),
    })),
  };
}

function readFigure({ key }: WriteTrace, reads: readonly Read[]): Figure {
  return {
    kind: 'table',
    caption: 'What the client reads now',
    head: ['Request', 'Response'],
    rows: reads.map(({ revision, result }) => ({
      cells: [revision === 0 ? `get ${key}` : `get ${key} --rev ${revision}`, result],
      isTraced: revision !== 0,
    })),
  };
}
