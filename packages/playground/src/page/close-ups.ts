// Decides which close-ups a run has once the user has injected faults into a lesson.
import type { Recording } from '../recording.ts';
import type { CloseUp } from '../scenes/lesson.ts';

/** More buttons would not fit in their row. */
const MAX_CLOSE_UPS = 5;
/** The two rounds of an election take less than this, even over delayed links. */
const MAX_ELECTION_MS = 600;

/** The lesson's own close-ups hold only until the run was changed. Every election after that gets one. */
export function closeUpsOf(planned: readonly CloseUp[], recording: Recording, changedMs: number): CloseUp[] {
  const elections = recording.leaders
    .filter(({ atMs }) => atMs > changedMs)
    .slice(-MAX_CLOSE_UPS)
    .flatMap(({ atMs, value: { member, term } }) => {
      const start = recording
        .messages(atMs - MAX_ELECTION_MS, atMs)
        .findLast(({ from, description }) => from === member && description.includes('pre-vote '));
      if (start === undefined) return [];
      const tookMs = atMs - start.atMs;
      return { title: `n${member + 1} wins term ${term}`, fromMs: Math.floor(start.atMs - tookMs / 8), toMs: Math.ceil(atMs + tookMs / 2) };
    });
  return [...planned.filter(({ toMs }) => toMs <= changedMs), ...elections].slice(-MAX_CLOSE_UPS);
}
