// Lesson: a paused leader resumes without knowing that it was deposed, and read index prevents a stale read.
import { ENDLESS_MS } from '@distrokv/sim';
import type { Lesson } from './lesson.ts';

export const readIndex: Lesson = {
  name: 'read-index',
  title: 'Reading from a deposed leader',
  question: 'A deposed leader thinks it still leads. Can it serve a stale read?',
  description:
    'While the leader was paused, the other members elected a new leader and committed more writes. Now the old leader resumes and immediately receives a read.',
  answer:
    'No. Before it serves a linearizable read, a leader confirms with a quorum that it is still the leader (the read index protocol). Here it discovers the newer term instead and steps down. The read takes a little longer and returns the latest value.',
  scene: {
    setting: { seed: 11, members: 3, clients: 3, thinkMs: 100 },
    faults: [
      { kind: 'pause', machine: 2, forMs: ENDLESS_MS, atMs: 2300 },
      { kind: 'partition', from: [2], to: [0, 1], both: true, forMs: ENDLESS_MS, atMs: 2300 },
      { kind: 'help', machine: 2, atMs: 4213 },
      { kind: 'mend', from: 2, to: 0, atMs: 4273 },
      { kind: 'mend', from: 2, to: 1, atMs: 4273 },
    ],
  },
  fromMs: 4195,
  closeUps: [
    { title: 'The read waits', fromMs: 4208, toMs: 4268 },
    { title: 'n3 steps down', fromMs: 4309, toMs: 4393 },
  ],
  speed: 0.03,
};
