// `IndexedSpace.migrate`. Each step is a function of the stored definition and commits only if that is unchanged, so any number
// of processes can run them, and any can crash:
//
// 1. Store the new definition. From then on, writers keep the new indexes and leave the dropped ones alone.
// 2. Delete the entries of the dropped indexes.
// 3. Backfill the records in key order, and save the position after each chunk. Then mark the indexes as complete.
import { hex, quote, utf8 } from '@distrokv/base';
import type { Call } from '../call.ts';
import { type Range, narrow, prefixRange, singleKeyRange, successor } from '../key-range.ts';
import { checkOptions } from '../options.ts';
import { warnIfRejected } from '../promises.ts';
import { type Write, commit } from '../spaces/commit.ts';
import { scanRange } from '../spaces/listing.ts';
import { readLatest } from '../spaces/reads.ts';
import { Backfill, inSteps } from './backfill.ts';
import { entriesPrefix } from './declared-index.ts';
import { type State, encodeState, nextState, parseJson } from './state.ts';
import type { Table, View } from './table.ts';
import type { MigrateOptions } from './types.ts';

/** A crash repeats at most this many records. */
const CHUNK = { mostKeys: 2000, isLatest: true } as const;

interface Progress {
  /** The ID of the last finished record, in hexadecimal. */
  readonly after: string;
  readonly done: number;
}

export async function migrate<V, K>(table: Table<V, K>, options: MigrateOptions): Promise<void> {
  checkOptions('migrate', options, { onProgress: true, onUnreadable: true, signal: true });
  await inSteps(async (onCommit) => {
    for (;;) {
      const view = await table.load(options);
      const { state } = view;
      const step = new Step(table, view, options, onCommit);
      if (state === undefined || state.version < table.version) await step.advance(nextState(state, table));
      else if (state.version > table.version) return void table.checkWritable(view);
      else if (!isDeclared(table, view, state))
        throw new TypeError(`migrate: ${quote(table.prefix)} has another definition under version ${state.version}; raise the version`);
      else if (state.dropping.length > 0) await step.drop(state);
      else if (state.rewriting || view.complete.length < view.kept.length) await step.backfill(state);
      else return;
    }
  });
}

/** A rewrite may be removed from a definition once it has run. */
function isDeclared<V, K>({ indexes, rewrite, version }: Table<V, K>, { isWritable, kept }: View<V>, state: State): boolean {
  return isWritable && kept.length === indexes.length && (rewrite === undefined ? !state.rewriting : state.minVersion === version);
}

/** The work under one revision of the definition. It ends early if another process changes that. */
class Step<V, K> {
  readonly #table: Table<V, K>;
  readonly #view: View<V>;
  readonly #options: MigrateOptions;
  readonly #call: Call;
  readonly #onCommit: () => void;

  constructor(table: Table<V, K>, view: View<V>, options: MigrateOptions, onCommit: () => void) {
    this.#table = table;
    this.#view = view;
    this.#options = options;
    this.#call = { signal: options.signal };
    this.#onCommit = onCommit;
  }

  async advance(state: State): Promise<void> {
    const { stateKey, progressKey } = this.#table;
    await this.#commit([{ key: stateKey, value: encodeState(state) }, { deleteRange: singleKeyRange(progressKey) }]);
  }

  async drop(state: State): Promise<void> {
    const { session, allEntries } = this.#table;
    const ranges = state.dropping.map((name) => prefixRange(entriesPrefix(allEntries, name)));
    let [done, total] = [0, 0];
    for (const range of ranges) total += await this.#count(range);
    for (const range of ranges) {
      for await (const { pairs } of scanRange(session, range, this.#call, { ...CHUNK, keysOnly: true })) {
        const [first, last] = [pairs[0], pairs.at(-1)];
        if (first === undefined || last === undefined) break;
        if (!(await this.#commit([{ deleteRange: { key: first.key, rangeEnd: successor(last.key) } }]))) return;
        done += pairs.length;
        warnIfRejected(session.env, 'onProgress', this.#options.onProgress?.({ step: 'drop', done, total: Math.max(done, total) }));
      }
    }
    await this.advance({ ...state, dropping: [] });
  }

  async backfill(state: State): Promise<void> {
    const [table, { kept, complete }, { onUnreadable, onProgress }] = [this.#table, this.#view, this.#options];
    const backfill = new Backfill(table, {
      fill: kept.filter((index) => !complete.includes(index)),
      rewrites: state.rewriting,
      call: this.#call,
      onCommit: this.#onCommit,
      onRejected(error) {
        if (error.code !== 'unreadable' || onUnreadable === undefined) throw error;
        warnIfRejected(table.session.env, 'onUnreadable', onUnreadable(error));
      },
    });
    const saved = await this.#readProgress();
    const range = narrow(table.range({}), saved && successor(table.keyOf(Buffer.from(saved.after, 'hex'))));
    let done = saved?.done ?? 0;
    const total = done + (await this.#count(range));
    for await (const { pairs, more } of scanRange(table.session, range, this.#call, CHUNK)) {
      await backfill.run(pairs);
      done += pairs.length;
      const last = pairs.at(-1);
      if (more && last !== undefined) {
        const progress: Progress = { after: hex(table.idOf(last.key)), done };
        if (!(await this.#commit([{ key: table.progressKey, value: utf8(JSON.stringify(progress)) }]))) return;
      }
      warnIfRejected(table.session.env, 'onProgress', onProgress?.({ step: 'backfill', done, total: more ? Math.max(done, total) : done }));
    }
    await this.advance({ ...state, rewriting: false, indexes: state.indexes.map((index) => ({ ...index, complete: true })) });
  }

  /** Starting over is always safe, so a damaged position is ignored. */
  async #readProgress(): Promise<Progress | undefined> {
    const [pair] = await readLatest(this.#table.session, [this.#table.progressKey], this.#call);
    const progress = (pair && parseJson(pair.value)) as Partial<Progress> | undefined;
    return typeof progress?.after === 'string' && typeof progress.done === 'number' ? (progress as Progress) : undefined;
  }

  /** Only `onProgress` needs it. */
  async #count(range: Range | undefined): Promise<number> {
    const { session } = this.#table;
    if (range === undefined || this.#options.onProgress === undefined) return 0;
    const request = { rangeEnd: range.rangeEnd, countOnly: true };
    return (await session.readInBulk(this.#call, (signal) => session.client.get(range.key, { ...request, ...signal }))).count;
  }

  /** Returns false if the definition has changed. `close` ends a migration here instead of waiting for it. */
  async #commit(writes: readonly Write[]): Promise<boolean> {
    const { session } = this.#table;
    session.throwIfNotAccepting();
    const { error } = await commit(session, [this.#view.condition], writes, this.#call);
    if (error === undefined) this.#onCommit();
    return error === undefined;
  }
}
