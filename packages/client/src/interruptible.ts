// Ends a generator as soon as its consumer has ended it, or has dropped it.

type Stream<T> = AsyncGenerator<T, void, undefined>;

interface Source {
  readonly generator: Stream<unknown>;
  readonly ended: AbortController;
}

/** A registry keeps its sources alive, so each owner has its own, which is collected with it. */
const registries = new WeakMap<object, FinalizationRegistry<Source>>();

/**
 * A generator queues `return` and `throw` behind a pending `next`, so one that waits for an event would outlive its
 * consumer until that event comes. This one aborts the signal first, upon which `start`'s generator must end.
 *
 * It also ends when it and its `next` are garbage collected before `owner`, so nothing that `start` captures may refer to them.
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

/** Somebody may still await a `next`, so this waits its turn. */
function endDropped({ generator, ended }: Source): void {
  const abort = (): void => ended.abort();
  generator.return().then(abort, abort);
}
