// Applies the events of an etcd watch to a followed store, each revision as the same revision.
import type { Env } from '@distrokv/env';
import { type FollowedStore, type OnFollowedChange, StoreError } from '@distrokv/mvcc';
import type { mvccpb } from '@distrokv/proto';
import { type EtcdSource, differs } from './etcd-source.ts';

/** One call applies events for at most about this long, so that its caller can report progress and stop. */
const STEP_MS = 2000;

type Events = readonly mvccpb.Event[];

export class ChangeFeed {
  readonly #env: Env;
  readonly #source: EtcdSource;
  #stop = new AbortController();
  #watch: AsyncIterator<Events, void> | undefined;
  /** A read that has outlasted the call that started it. */
  #pending: Promise<IteratorResult<Events, void>> | undefined;

  constructor(env: Env, source: EtcdSource) {
    this.#env = env;
    this.#source = source;
  }

  /** Advances the store toward `revision`, and possibly beyond it. Throws `MigrationError` with code `differs`. */
  async advance(store: FollowedStore, revision: number, onChange?: OnFollowedChange): Promise<'reached' | 'behind' | 'compacted'> {
    const { clock } = this.#env;
    try {
      for (const endMs = clock.monotonicMs() + STEP_MS; store.state.revision < revision;) {
        const next = clock.monotonicMs() < endMs ? await this.#read(store.state.revision) : undefined;
        if (next === undefined) return 'behind';
        if (next.done === true || !(await applyRevisions(store, next.value, onChange))) {
          this.close();
          return 'compacted';
        }
      }
      return 'reached';
    } catch (error) {
      this.close();
      throw error instanceof StoreError ? differs(error.message) : error;
    }
  }

  /** Ends the watch. The next `advance` starts another. */
  close(): void {
    this.#stop.abort();
    this.#stop = new AbortController();
    this.#watch = this.#pending = undefined;
  }

  /** Resolves to undefined if nothing arrives in time. */
  async #read(after: number): Promise<IteratorResult<Events, void> | undefined> {
    this.#watch ??= this.#source.changesAfter(after, this.#stop.signal);
    const pending = (this.#pending ??= this.#watch.next());
    const next = await new Promise<IteratorResult<Events, void> | undefined>((resolve, reject) => {
      const timer = this.#env.timers.after(STEP_MS, () => resolve(undefined));
      void pending.then(resolve, reject).finally(() => timer.cancel());
    });
    if (next) this.#pending = undefined;
    return next;
  }
}

/** Returns false at a missing revision. Every revision has an event, unless a compaction has removed it. */
async function applyRevisions(store: FollowedStore, events: Events, onChange: OnFollowedChange | undefined): Promise<boolean> {
  for (let start = 0, end = 0; start < events.length; start = end) {
    while (events[end]?.kv?.modRevision === store.state.revision + 1) end++;
    if (end === start) return false;
    await store.apply(events.slice(start, end), onChange);
  }
  return true;
}
