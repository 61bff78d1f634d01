// What `npm run lab` prints without arguments. labs/first-list/ has its output for a reader who has begun no lab, which
// scripts/first-lab-list.mjs prints before anything is installed.
import { listOfLabs } from './report.ts';
import { INVITATION } from './track-command.ts';

const BEGINNERS = 'If you are new to databases, start with docs/course/17-small-store.md, which needs no other chapter.';

export const listing = (isTerminal: boolean): string =>
  isTerminal ? `${listOfLabs(true)}\n${INVITATION}\n\n${BEGINNERS}` : listOfLabs(false);
