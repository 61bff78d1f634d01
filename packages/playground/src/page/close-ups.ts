// Decides which close-ups a run has once the user has injected faults into a lesson. A close-up is a short span of the run, such as an
// election, that playback slows down for and that has a button of its own.
import type { Recording } from '../recording.ts';
import type { CloseUp } from '../scenes/lesson.ts';

/** More buttons would not fit in their row. */
const MAX_CLOSE_UPS = 5;
/** The two rounds of an election take less than this, even over delayed links. */
const MAX_ELECTION_MS = 600;

/**
 * Returns the lesson's `planned` close-ups that end by `changedMs`, the time of the user's first fault, because the later ones may no
 * longer happen. Every election after that time gets a close-up too.
 */
export function closeUpsOf(planned: readonly CloseUp[], recording: Recording, changedMs: number): CloseUp[] {
  const elections = recording.leaders
    .filter(({ atMs }) => atMs > changedMs)
    .slice(-MAX_CLOSE_UPS)
    .flatMap(({ atMs, value: { member, term } }) => {
      // An election starts with the winner's last request for pre-votes.
      const start = recording
        .messages(atMs - MAX_ELECTION_MS, atMs)
        .findLast(({ from, description }) => from === member && description.includes('pre-vote '));
      if (start === undefined) return [];
      // The close-up has a margin of an eighth of the election's duration before it, and half of that duration after it.
      const tookMs = atMs - start.atMs;
      return { title: `n${member + 1} wins term ${term}`, fromMs: Math.floor(start.atMs - tookMs / 8), toMs: Math.ceil(atMs + tookMs / 2) };
    });
  return [...planned.filter(({ toMs }) => toMs <= changedMs), ...elections].slice(-MAX_CLOSE_UPS);
}
