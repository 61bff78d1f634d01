// Lesson: a four-member cluster loses its leader, and two candidates split the vote.
import { ENDLESS_MS } from '@distrokv/sim';
import type { Lesson } from './lesson.ts';

export const splitVote: Lesson = {
  name: 'split-vote',
  title: 'Split vote',
  question: 'Two candidates split the vote. Why doesn’t this repeat forever?',
  description:
    'A four-member cluster has lost its leader. A candidate needs three votes, but only three members remain, and two of them are about to vote for themselves.',
  answer:
    'Election timeouts are randomized. Before it tries again, each member waits a random time between one and two election timeouts. Sooner or later, one member times out far enough ahead of the others to collect their votes before they become candidates.',
  scene: { setting: { seed: 17, members: 4, delayMs: [15, 25] }, faults: [{ kind: 'kill', machine: 3, downMs: ENDLESS_MS, atMs: 1776 }] },
  fromMs: 2678,
  closeUps: [
    { title: 'The vote splits', fromMs: 2818, toMs: 2928 },
    { title: 'n1 tries again', fromMs: 4114, toMs: 4234 },
  ],
  speed: 0.12,
};
