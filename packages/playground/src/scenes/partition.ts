// Lesson: in a five-member cluster, the leader and one follower are partitioned from the other three.
import { ENDLESS_MS } from '@distrokv/sim';
import type { Lesson } from './lesson.ts';

export const partition: Lesson = {
  name: 'partition',
  title: 'Network partition',
  question: 'Clients write to both sides of a partition. Which writes succeed?',
  description: 'The leader and one follower are partitioned from the other three members. Clients can still reach both sides.',
  answer:
    'Only the writes that a quorum of three members has stored: those sent to the majority side, once it has elected a new leader. The old leader also appends writes to its log, but it can never commit them. Uncommitted entries that conflict with the new leader’s log are crossed out. Heal the links and watch them get overwritten.',
  scene: {
    setting: { seed: 3, members: 5, clients: 3, thinkMs: 200 },
    faults: [{ kind: 'partition', from: [0, 1], to: [2, 3, 4], both: true, forMs: ENDLESS_MS, atMs: 2198 }],
  },
  fromMs: 2098,
  closeUps: [
    { title: 'n1 cannot commit', fromMs: 2194, toMs: 2244 },
    { title: 'n4 is elected', fromMs: 3325, toMs: 3410 },
    { title: 'A write succeeds', fromMs: 3705, toMs: 3755 },
  ],
  speed: 0.3,
};
