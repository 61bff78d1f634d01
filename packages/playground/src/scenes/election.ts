// Lesson: three members start without a leader and elect one, using pre-vote.
import type { Lesson } from './lesson.ts';

export const election: Lesson = {
  name: 'election',
  title: 'Leader election',
  question: 'Why does n3 become the leader, and not n1 or n2?',
  description:
    'Three members have just started, and there is no leader. The first member whose election timeout expires starts an election. Click a message in the timeline to inspect it.',
  answer:
    'Each member draws its election timeout at random, and n3’s expires first. It has the votes before the others time out. (Its first round of messages is a pre-vote, which asks whether it would win and changes no state. Chapter 12 of the course explains why.)',
  scene: { setting: { seed: 1, members: 3 }, faults: [] },
  fromMs: 1690,
  speed: 0.02,
  goal: {
    byMs: 1900,
    isReached(recording) {
      const winner = recording.leaders[0]?.value.member;
      const requests = recording
        .messages(0, Infinity)
        .filter(({ from, description }) => from === winner && /^(pre|request)-vote /.test(description));
      return (
        winner === 2 &&
        requests[0]?.description.startsWith('pre-vote ') === true &&
        requests.some(({ description }) => description.startsWith('request-vote '))
      );
    },
  },
};
