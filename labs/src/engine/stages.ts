// The task of the track, and its four stages.
import { example } from '../checks/property.ts';
import type { WriteLab } from '../labs/lab.ts';
import type { Costs, Track } from '../labs/track.ts';
import type { StageName } from './properties.ts';

const LAB: WriteLab = {
  kind: 'write',
  name: 'engine',
  title: 'Design your own storage engine',
  file: 'labs/src/engine/engine.ts',
  functions: [],
  hints: [],
  properties: async () => [],
  task: `
Write a storage engine, in one file that exports openEngine. The files and their formats are yours.
These rules apply in every stage:

- A put or delete is durable when it returns. One that a crash interrupts happens entirely or not
  at all. A crash can strike at any moment, also during openEngine.
- A crash may undo any write or truncation since the file's last sync, or leave any part of a write.
  Unsynced bytes that extend a file may turn into zeros or garbage. Other bytes are safe.
- A crash may undo any creation, rename or removal since the last syncDirectory, and keep a later
  one. Only the changes to one name keep their order.
- Keep all state inside the engine and on its disk. Use no module variable that changes, random
  number, clock, timer or promise. Node's built-ins are allowed, such as crc32 from node:zlib.

The bounds leave room for a log of 16 to 48 KiB, blocks of 1 to 4 KiB, a cache of 128 KiB, and a
format that adds a third to the data. Live data is the keys that have a value, and those values.`,
};

const stage = (name: StageName, task: string): WriteLab => ({
  ...LAB,
  name: `${LAB.name}-${name}`,
  title: name,
  task,
  properties: async () => (await import('./properties.ts')).propertiesOf(name, { open: (await import('./engine.ts')).openEngine }),
});

const STAGES: readonly WriteLab[] = [
  stage(
    'log',
    `Write put, get, delete and scan. Append each write to a log, and replay the log in openEngine.
All data may stay in memory. Keys and values are any strings, up to 70,000 characters long.`,
  ),
  stage(
    'tables',
    `Flush the data to sorted tables, and keep only an index of their blocks in memory. While 512 KiB
are put, as large values, as small ones, or always to the same ten keys:
- openEngine reads at most 96 KiB, plus a quarter of the live data, plus as much as it writes.
- Reading all 512 KiB a second time, by scan or by get, takes at least half of them from the disk.
- A scan of those 512 KiB reads at most three quarters of them before it yields its first entry.`,
  ),
  stage(
    'compaction',
    `Merge tables, and remove the files that you no longer need, also after a crash. For tiers,
merge four tables at a time. For levels, try tables of 64 KiB, four tables in level 0, 256 KiB in
level 1, and ten times as much in each further level.
- While 6 MiB are put to the same 64 keys, with 64 KiB of live data, the files stay within 2 MiB.
- While keys are put and soon deleted, the files shrink to 512 KiB at least once between the first
  and the sixth MiB of deleted keys.
- While 8 MiB of new keys and values are put in ascending order, you write at most 30 times as much.
  For 4 MiB in random order, you write at most 60 times as much.`,
  ),
  stage(
    'reads',
    `Add Bloom filters, and start a scan at the right block. A call of disk.read counts as one block
for each 4 KiB that it begins. With 1 to 2 MiB of data, also after a restart, and on average:
- A get touches at most 4 blocks if the key exists, and at most 1 if it was never put.
- A scan touches at most 60 blocks for 10 entries, whether its range ends or its caller stops.`,
  ),
];

const COSTS: Costs = {
  lab: {
    ...LAB,
    name: `${LAB.name}-costs`,
    task: '2 MiB of new keys and values, then 2 MiB of overwrites, in random order',
    async properties() {
      const [{ measureCosts }, { openEngine }] = [await import('./costs.ts'), await import('./engine.ts')];
      return [example('the costs', 'a fixed workload', async (story) => story.figures.push(...(await measureCosts({ open: openEngine }))))];
    },
  },
  ofModel: async () => (await import('./reference-costs.ts')).referenceCosts(),
};

export const ENGINE_TRACK: Track = {
  lab: LAB,
  stages: STAGES,
  chapter: 'docs/course/15-your-engine.md',
  interfaceFile: 'labs/src/engine/interface.ts',
  realFile: 'packages/lsm/src/open.ts',
  costs: COSTS,
};
