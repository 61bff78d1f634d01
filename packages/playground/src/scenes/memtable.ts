// Lesson: a single member loses power while recent writes are in its memtable and not yet in an SSTable.
import type { Lesson } from './lesson.ts';

export const memtable: Lesson = {
  name: 'memtable',
  title: 'Power loss before a flush',
  question: 'The power fails before the memtable is flushed. What is lost?',
  description:
    'Writes accumulate in n1’s memtable, which is flushed to an SSTable when it is full. Just before the next flush, the machine loses power.',
  answer:
    'No acknowledged write is lost. The Raft log serves as the write-ahead log: every write is appended to it and fsynced before it is acknowledged. On restart, the member finds the last log index that its SSTables cover and replays the entries after it.',
  scene: {
    setting: { seed: 3, members: 1, clients: 2, thinkMs: 20, valueBytes: 200, memtableBytes: 16_384 },
    faults: [{ kind: 'crash', atMs: 2600, machine: 0, mode: 'lost', downMs: 150 }],
  },
  fromMs: 2300,
  closeUps: [
    { title: 'The power fails', fromMs: 2540, toMs: 2640 },
    { title: 'n1 replays its log', fromMs: 2740, toMs: 2800 },
  ],
  speed: 0.1,
  showsStorage: true,
};
