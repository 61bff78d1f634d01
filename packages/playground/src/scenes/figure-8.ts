// Lesson: Figure 8 of the Raft paper. An entry from an earlier term is stored on a majority and is still not committed.
// The members, terms and indexes are those of the picture in chapter 6 of the course.
import { ENDLESS_MS } from '@distrokv/sim';
import type { Lesson } from './lesson.ts';

export const figure8: Lesson = {
  name: 'figure-8',
  title: 'Figure 8 of the Raft paper',
  question: 'An entry is stored on three of five members. Can it still be lost?',
  description:
    'Watch index 7. First n1 leads term 1, gets its entry to n2, and is killed. n5 wins term 2, appends another entry 7, and is killed. n1 returns, wins term 3, copies its entry to n3, and is killed again. Then n5 returns. The partitions only decide who wins each election, and whom its entries reach.',
  answer:
    'Yes. Its last entry has a later term than those of the others, so n5 wins term 4 and overwrites entry 7. This is why a leader commits only entries from its own term by counting replicas; earlier entries are committed indirectly, along with those (section 5.4.2 of the Raft paper). The entry of term 1 was never committed, so no client saw it acknowledged.',
  scene: {
    setting: { seed: 6, members: 5, clients: 1, thinkMs: 600, valueBytes: 1100000, asks: 8, delayMs: [8, 12], memtableBytes: 8388608 },
    faults: [
      { kind: 'partition', from: [0, 1], to: [2, 3, 4], both: true, forMs: ENDLESS_MS, atMs: 2578 },
      { kind: 'partition', from: [0, 2], to: [1, 3], both: true, forMs: ENDLESS_MS, atMs: 2592 },
      { kind: 'kill', machine: 0, downMs: ENDLESS_MS, atMs: 2592 },
      { kind: 'partition', from: [4], to: [2, 3], both: true, forMs: ENDLESS_MS, atMs: 3464 },
      { kind: 'kill', machine: 4, downMs: ENDLESS_MS, atMs: 3465 },
      { kind: 'help', machine: 0, atMs: 4065 },
      { kind: 'mend', from: 0, to: 2, atMs: 4065 },
      { kind: 'mend', from: 0, to: 3, atMs: 4065 },
      { kind: 'partition', from: [0], to: [3], both: true, forMs: ENDLESS_MS, atMs: 5386 },
      { kind: 'kill', machine: 0, downMs: ENDLESS_MS, atMs: 5418 },
      { kind: 'help', machine: 4, atMs: 6018 },
      { kind: 'mend', from: 4, to: 2, atMs: 6018 },
      { kind: 'mend', from: 4, to: 3, atMs: 6018 },
      { kind: 'mend', from: 4, to: 1, atMs: 7223 },
    ],
  },
  fromMs: 2478,
  closeUps: [
    { title: 'n1 reaches n2', fromMs: 2570, toMs: 2610 },
    { title: 'n5 wins term 2', fromMs: 3411, toMs: 3485 },
    { title: 'n1 reaches n3', fromMs: 5329, toMs: 5429 },
    { title: 'n5 overwrites', fromMs: 7162, toMs: 7272 },
  ],
  speed: 0.3,
};
