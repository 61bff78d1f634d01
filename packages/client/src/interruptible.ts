// Lets the consumer of a generator end it while it waits.

/**
 * A generator queues `return` and `throw` behind a pending `next`, so one that waits for an event would outlive its
 * consumer until that event comes. This one aborts the signal first, upon which `start`'s generator must end.
 */
export function interruptible<T>(start: (ended: AbortSignal) => AsyncGenerator<T, void, undefined>): AsyncGenerator<T, void, undefined> {
  const ended = new AbortController();
  const generator = start(ended.signal);
  const [finish, fail] = [generator.return.bind(generator), generator.throw.bind(generator)];
  generator.return = (value) => {
    ended.abort();
    return finish(value);
  };
  generator.throw = (error: unknown) => {
    ended.abort();
    return fail(error);
  };
  return generator;
}
