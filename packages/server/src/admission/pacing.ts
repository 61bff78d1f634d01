// Charges the steps of a read to its sender, and makes it rest between steps while the sender is in debt.
//
// Time slices let other requests in between the steps of a large list, but its garbage is collected in pauses that
// affect everyone. So the reads of a user with a rate limit are paced even on an idle member.
import type { Env } from '@distrokv/env';
import type { Steps } from '@distrokv/mvcc';
import type { Sender } from './sender.ts';

type Clocks = Pick<Env, 'clock' | 'timers'>;

export function pace<T>(env: Clocks, steps: Steps<T>, sender: Sender): Steps<T> {
  const paced = withRests(env, steps, sender);
  // A generator that has not started would skip its `finally` on `return`, and `steps` may already pin a revision.
  paced.next();
  return paced;
}

/** A read is long once it has yielded for any reason other than a wait for the disk. Only then is it paced. */
function* withRests<T>({ clock, timers }: Clocks, steps: Steps<T>, sender: Sender): Steps<T> {
  let isLong = false;
  let failure: { readonly error: unknown } | undefined;
  try {
    yield;
    for (;;) {
      const startMs = clock.monotonicMs();
      const step = failure === undefined ? steps.next() : steps.throw(failure.error);
      if (step.done === true) return step.value;
      isLong ||= step.value === undefined;
      if (isLong) sender.charge(clock.monotonicMs() - startMs);
      const restMs = isLong ? sender.restMs : 0;
      failure = undefined;
      try {
        yield step.value;
        if (restMs > 0) yield timers.sleep(restMs);
      } catch (error) {
        failure = { error };
      }
    }
  } finally {
    steps.return(undefined as never);
  }
}
