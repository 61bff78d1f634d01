// Lesson: Figure 8 of the Raft paper. An entry from an earlier term is stored on a majority and is still not committed.
import { ENDLESS_MS } from '@distrokv/sim';
import { lastFaultMs, termAt } from './recording-queries.ts';
import type { Lesson } from './lesson.ts';

export const figure8: Lesson = {
  name: 'figure-8',
  title: 'Figure 8 of the Raft paper',
  question: 'An entry is stored on three of five members. Can it still be lost?',
  description:
    'Entry 7 of term 1 is on n1, n4 and n5. The leader, n1, has just been killed, and n3 is back with a different entry at the same index, from term 2. To get entry 7 overwritten, select n5, kill it and press Play.',
  answer:
    'Yes. n3’s last entry has a later term, so n3 can win an election and overwrite the older entry. This is why a leader commits only entries from its own term by counting replicas; earlier entries are committed indirectly, along with those (section 5.4.2 of the Raft paper). Entry 7 was never committed, so no client saw it acknowledged.',
  scene: {
    setting: { seed: 1, members: 5, clients: 1, thinkMs: 600, valueBytes: 1100000, asks: 8, delayMs: [8, 12], memtableBytes: 8388608 },
    faults: [
      { kind: 'partition', from: [4, 0], to: [1, 2, 3], both: true, forMs: ENDLESS_MS, atMs: 1223 },
      { kind: 'kill', machine: 4, downMs: ENDLESS_MS, atMs: 1249 },
      { kind: 'partition', from: [2], to: [0, 1, 3, 4], both: true, forMs: ENDLESS_MS, atMs: 2441 },
      { kind: 'kill', machine: 2, downMs: ENDLESS_MS, atMs: 2443 },
      { kind: 'help', machine: 4, atMs: 2443 },
      { kind: 'mend', from: 4, to: 1, atMs: 2443 },
      { kind: 'mend', from: 0, to: 1, atMs: 2443 },
      { kind: 'mend', from: 4, to: 3, atMs: 2443 },
      { kind: 'mend', from: 0, to: 3, atMs: 2443 },
      { kind: 'kill', machine: 0, downMs: ENDLESS_MS, atMs: 2652 },
      { kind: 'mend', from: 2, to: 0, atMs: 2652 },
      { kind: 'mend', from: 2, to: 1, atMs: 2652 },
      { kind: 'mend', from: 2, to: 3, atMs: 2652 },
      { kind: 'mend', from: 2, to: 4, atMs: 2652 },
      { kind: 'help', machine: 2, atMs: 2652 },
    ],
  },
  fromMs: 2652,
  speed: 0.5,
  startsPaused: true,
  goal: {
    byMs: 2652,
    isReached(recording) {
      const ms = lastFaultMs(recording);
      const members = [0, 1, 2, 3, 4];
      const commit = Math.max(...members.map((member) => recording.viewAt(member, ms)?.commit ?? 0));
      const terms = members.map((member) => termAt(recording, member, commit + 1, ms));
      const old = Math.min(...terms.flatMap((term) => term ?? []));
      const newer = Math.max(...terms.flatMap((term) => term ?? []));
      // The member with the newer entry must be able to win an election after one more member is killed.
      const voters = members.filter((member) => (recording.viewAt(member, ms)?.terms.at(-1)?.[1] ?? 0) <= newer);
      return newer > old && terms.filter((term) => term === old).length === 3 && voters.length >= 3;
    },
  },
};
