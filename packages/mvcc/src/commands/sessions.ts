// The commands of write sessions, which make a write apply at most once. A client opens a session, and gives each write a number in it
// (`WriteId`). The session remembers the outcome of such a *numbered* write, so a client that has lost the response can ask for it with
// `resolve-write`. `applyNumbered` is the stage of the state machine that records the outcome. See sessions/write-sessions.ts.
import { keyspb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { StoreLimitError } from '../errors.ts';
import { LEVEL } from '../feature-levels.ts';
import { type Steps, type Work, isSteps } from '../steps.ts';
import { type ApplyContext, type CommandDefinition, everything, noKeys } from './definition.ts';

/** The kind byte of a command that is prefixed with its `WriteId`. */
export const NUMBERED = 22;

/**
 * What the three commands have in common. They count as adding no bytes, because sessions take a bounded amount of space, and a full
 * store must still accept deletes.
 */
const SHARED: Omit<CommandDefinition<unknown, unknown>, 'tag' | 'codec' | 'apply'> = {
  level: LEVEL.sessions,
  lane: 'fair',
  authorize: (check, request) => check.keys(request, []),
  addedBytes: () => 0,
  ifCorrupt: 'reject',
  scope: noKeys,
};

export const sessionCommands: {
  readonly 'open-session': CommandDefinition<keyspb.WriteSession, undefined>;
  readonly 'resolve-write': CommandDefinition<keyspb.WriteId, keyspb.WriteOutcome>;
  readonly 'close-session': CommandDefinition<keyspb.WriteSession, undefined>;
} = {
  'open-session': { ...SHARED, tag: 23, codec: keyspb.WriteSession, apply: ({ sessions }, { id }) => sessions.open(id) },
  'resolve-write': { ...SHARED, tag: 24, codec: keyspb.WriteId, scope: everything, apply: ({ sessions }, id) => sessions.resolve(id) },
  'close-session': {
    ...SHARED,
    level: LEVEL.closedSessions,
    tag: 25,
    codec: keyspb.WriteSession,
    apply: ({ sessions }, { id }) => sessions.close(id),
  },
};

/**
 * Runs `apply` if the session admits the write, and records its summary: the revision and the few numbers from which the client
 * rebuilds the response. A write that changes nothing leaves no outcome, because it is safe to repeat.
 */
export function applyNumbered<Q, R>(
  { deletions, sessions, state }: ApplyContext,
  { outcome }: CommandDefinition<Q, R>,
  request: Q,
  id: keyspb.WriteId,
  apply: () => Work<R>,
): Work<R> {
  if (outcome === undefined) throw new ApiError('session-not-found');
  const session = sessions.admit(id);
  const before = state.revision;
  return onceApplied(apply, (result) => {
    if (state.revision === before && outcome.mayChangeWithoutRevision?.(request) !== true) return;
    const at = state.revision;
    const summarize = (): number[] => {
      const summary: number[] = [at];
      return result !== undefined && outcome.summarize(request, result, summary) ? summary : [];
    };
    sessions.remember(session, id, summarize());
    // If the write has left a large delete to finish in the background, the number of deleted keys is known only when that ends.
    const deletion = deletions.pending.at(-1);
    if (at > before && deletion?.revision === at) deletion.whenDone(() => sessions.amend(session, id, summarize()));
  });
}

/**
 * A response may be too large for the member that builds it, although the command was applied. `record` then gets no
 * result. Such a response has keys or values, so the other members record no summary either.
 */
function onceApplied<R>(apply: () => Work<R>, record: (result: R | undefined) => void): Work<R> {
  try {
    const work = apply();
    if (isSteps(work)) return onceFinished(work, record);
    record(work);
    return work;
  } catch (error) {
    if (error instanceof StoreLimitError) record(undefined);
    throw error;
  }
}

function* onceFinished<R>(steps: Steps<R>, record: (result: R | undefined) => void): Steps<R> {
  try {
    const result = yield* steps;
    record(result);
    return result;
  } catch (error) {
    if (error instanceof StoreLimitError) record(undefined);
    throw error;
  }
}
