// Lesson: three members start without a leader and elect the first one to time out.
import type { Lesson } from './lesson.ts';

export const election: Lesson = {
  name: 'election',
  title: 'Leader election',
  question: 'Why does n3 become the leader, and not n1 or n2?',
  description:
    'Three members have just started, and there is no leader. The first member whose election timeout expires starts an election. Click a message in the timeline to inspect it.',
  answer:
    'Each member draws its election timeout at random, and n3’s expires first. It has the votes before the others time out. (Its first round of messages is a pre-vote: as a pre-candidate, it asks whether it would win, and starts no term. Chapter 12 of the course explains why.)',
  scene: { setting: { seed: 5, members: 3 }, faults: [] },
  fromMs: 975,
  closeUps: [{ title: 'n3 is elected', fromMs: 991, toMs: 1039 }],
  speed: 0.2,
};
