// Ends a generator as soon as its consumer has ended it, or has dropped it.

type Stream<T> = AsyncGenerator<T, void, undefined>;

interface Source {
  readonly generator: Stream<unknown>;
  readonly ended: AbortController;
}

/** A registry keeps its sources alive, so each owner has a registry of its own, which is garbage collected together with the owner. */
const registries = new WeakMap<object, FinalizationRegistry<Source>>();

/**
 * Wraps the generator that `start` returns. A plain generator queues `return` and `throw` behind a pending `next`, so one that waits
 * for an event would keep running until that event comes. The wrapper first aborts the signal `ended`, upon which the generator must end.
 *
 * The wrapper also ends the generator if the consumer drops it, which shows when its `next` function is garbage collected while `owner`
 * is alive. So nothing that `start` captures may refer to the wrapper or its `next`.
 */
export function interruptible<T>(owner: object, start: (ended: AbortSignal) => Stream<T>): Stream<T> {
  const ended = new AbortController();
  const generator = start(ended.signal);
  const source = { generator, ended };
  const registry = registries.get(owner) ?? new FinalizationRegistry(endDropped);
  registries.set(owner, registry);
  const forget = (): void => void registry.unregister(source);
  const interrupt = (): void => {
    forget();
    ended.abort();
  };
  const next: Stream<T>['next'] = () => {
    const result = generator.next();
    result.then(({ done }) => done === true && forget(), forget);
    return result;
  };
  const methods: Pick<Stream<T>, 'next' | 'return' | 'throw'> = {
    next,
    return: (value) => {
      interrupt();
      return generator.return(value);
    },
    throw: (error: unknown) => {
      interrupt();
      return generator.throw(error);
    },
  };
  registry.register(next, source, source);
  return Object.assign(Object.create(generator) as Stream<T>, methods);
}

/** Ends a generator whose wrapper was collected. Somebody may still await an earlier `next`, so the signal aborts only after that. */
function endDropped({ generator, ended }: Source): void {
  const abort = (): void => ended.abort();
  generator.return().then(abort, abort);
}
