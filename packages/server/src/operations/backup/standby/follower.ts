// Keeps the store in a standby directory up to date with a source, which is a backup (standby.ts) or a running etcd
// (migration/). The follower owns the engine and its durability, and the source knows how to load and advance a store.
import { messageOf } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { ServerError } from '../../../common/errors.ts';
import { removeTree } from '../../../common/files/files.ts';
import { openOfflineEngine } from '../../../data-dir/offline-engine.ts';
import type { StandbyDirectory } from './standby-directory.ts';

/** `Store` is the source's view of an open engine. */
export interface FollowedSource<Store> {
  /** The pause before the next poll. */
  readonly pollMs: number;
  /** Opens the store that an earlier run has left. */
  resume(engine: Engine): Store;
  /** Creates the first store, by calling `Follower.replaceStore`. */
  load(): Promise<void>;
  /** Catches up, and resolves to true if there is nothing more to follow. `isLast` is set once a stop is requested. */
  poll(isLast: boolean): Promise<boolean>;
  /** Whether the next poll may succeed after this error. */
  canRetry(error: unknown): boolean;
  /** Called after each poll. */
  report(): Promise<void>;
}

export class Follower<Store> {
  /** The reason why the last poll failed, if it did. */
  error: string | undefined;
  readonly #env: Env;
  readonly #directory: StandbyDirectory;
  #open: { readonly engine: Engine; readonly store: Store } | undefined;
  #savedAtMs: number;

  constructor(env: Env, directory: StandbyDirectory) {
    this.#env = env;
    this.#directory = directory;
    this.#savedAtMs = env.clock.monotonicMs();
  }

  get store(): Store {
    return this.#opened.store;
  }

  get msSinceSave(): number {
    return this.#env.clock.monotonicMs() - this.#savedAtMs;
  }

  /** Follows until the source is done or the signal aborts. The store is then durable and closed. */
  async run(source: FollowedSource<Store>, signal: AbortSignal): Promise<void> {
    try {
      await (this.#directory.hasStore ? this.#openStore((engine) => source.resume(engine)) : source.load());
      while (!(await this.#poll(source, signal.aborted))) if (!signal.aborted) await this.#env.timers.sleep(source.pollMs);
      await this.#opened.engine.flush();
    } finally {
      await this.#open?.engine.close();
    }
  }

  /** Makes the progress durable, because the source may be gone after a crash. */
  async save(index: number, timeMs: number): Promise<void> {
    const { engine } = this.#opened;
    if (index !== this.#directory.record.index) await engine.flush();
    await this.#directory.update({ index, timeMs });
    this.#savedAtMs = this.#env.clock.monotonicMs();
  }

  /** Replaces the store with the one that `build` writes to a directory. If `build` fails, the old store stays open. */
  async replaceStore<Built>(build: (directory: string) => Promise<Built>, open: (engine: Engine, built: Built) => Store): Promise<void> {
    const { staged } = this.#directory;
    let built: Built;
    try {
      built = await build(staged);
      await this.#directory.checkStaged();
    } catch (error) {
      await removeTree(this.#env.fs, staged);
      throw error;
    }
    const former = this.#open;
    this.#open = undefined;
    await former?.engine.close();
    await this.#directory.installStaged();
    await this.#openStore((engine) => open(engine, built));
  }

  /** Returns whether this poll was the last. */
  async #poll(source: FollowedSource<Store>, isLast: boolean): Promise<boolean> {
    let isDone = false;
    try {
      isDone = await source.poll(isLast);
      this.error = undefined;
    } catch (error) {
      if (this.#open === undefined || !source.canRetry(error)) throw error;
      this.error = messageOf(error);
    }
    await source.report();
    return isDone || isLast;
  }

  get #opened(): { readonly engine: Engine; readonly store: Store } {
    if (this.#open === undefined) throw new ServerError('disk', `${this.#directory.db} could not be replaced with a newer store`);
    return this.#open;
  }

  async #openStore(open: (engine: Engine) => Store): Promise<void> {
    const engine = await openOfflineEngine(this.#env, this.#directory.db);
    try {
      this.#open = { engine, store: open(engine) };
    } catch (error) {
      await engine.close();
      throw error;
    }
  }
}
