// Lesson: a machine with an empty disk joins a three-member cluster as a learner and is then promoted.
import type { Lesson } from './lesson.ts';

export const newMember: Lesson = {
  name: 'new-member',
  title: 'Adding a member',
  question: 'Why does n4 join as a non-voting learner?',
  description:
    'n4 starts with an empty disk, and accepts no entries until it has a copy of the store. The leader therefore sends n4 a snapshot first.',
  answer:
    'To preserve fault tolerance. Four voters need a quorum of three. While n4 has no data it cannot acknowledge writes, so all three original members would have to stay up. A learner does not count toward the quorum, so n4 catches up first and is then promoted to voter.',
  scene: {
    setting: { seed: 1, members: 3, spare: 1, keptEntries: 10, thinkMs: 60 },
    faults: [
      { kind: 'add-member', machine: 3, asLearner: true, atMs: 7744 },
      { kind: 'promote-member', machine: 3, atMs: 8667 },
    ],
  },
  fromMs: 7700,
  closeUps: [
    { title: 'n4 is added', fromMs: 7740, toMs: 7810 },
    { title: 'n4 gets a snapshot', fromMs: 7962, toMs: 8045 },
    { title: 'n4 is promoted', fromMs: 8662, toMs: 8742 },
  ],
  speed: 0.15,
};
