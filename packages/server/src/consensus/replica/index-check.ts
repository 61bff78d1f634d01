// Refuses the writes that bypass an index while the store is below the feature level from which the state machine does that.
//
// An older version would apply such a write from the log, so it must be refused before it gets there. This is the last stop on
// that way, and the order of the log is that of the calls here. A sole member therefore decides exactly, if it also counts the
// definitions that it has submitted but not yet applied. It never needs the level, and an embedded store keeps its rollback.
//
// In a cluster, another member may not have applied a new definition yet. So the level is raised just ahead of one, if it can be.
import { equalRanges } from '@distrokv/base';
import { type CommandResult, LEVEL, LogCommand, type Store, type Unguarded, bypassesIndex, definitionOf } from '@distrokv/mvcc';
import { type IndexedLookup, isGuarding, nameInDefinitionKey } from '@distrokv/proto';
import type { FeatureLevels } from './feature-levels.ts';

export interface IndexCheckOptions {
  readonly store: Store;
  readonly levels: FeatureLevels;
  readonly submit: (command: LogCommand) => Promise<CommandResult>;
}

export class IndexCheck {
  readonly #options: IndexCheckOptions;
  /** The names of the spaces whose first index is on its way through the log. */
  readonly #expected = new Set<Uint8Array>();

  constructor(options: IndexCheckOptions) {
    this.#options = options;
  }

  /** The command may be borrowed. */
  readonly submit = (logged: LogCommand): Promise<CommandResult> => {
    const { store, submit } = this.#options;
    if (store.level >= LEVEL.indexGuard) return submit(logged);
    let defined: Uint8Array[] | undefined;
    try {
      const command = logged.peek();
      const bypassed = definitionOf(command.kind).bypasses?.(command.request, this.#lookUp)[0];
      if (bypassed !== undefined) throw bypassesIndex(bypassed);
      defined = this.#newlyIndexedBy(command);
    } catch (error) {
      return Promise.reject(error as Error);
    }
    return defined === undefined ? submit(logged) : this.#define(defined, logged.keep());
  };

  readonly #lookUp: IndexedLookup = (bytes, start, end) => {
    if (this.#expected.size > 0) for (const name of this.#expected) if (equalRanges(name, 0, name.length, bytes, start, end)) return name;
    return this.#options.store.indexGuard.lookUp(bytes, start, end);
  };

  #newlyIndexedBy({ kind, request }: Unguarded): Uint8Array[] | undefined {
    if (kind !== 'txn') return undefined;
    let names: Uint8Array[] | undefined;
    for (const { request: op } of request.success) {
      if (op?.case !== 'requestPut') continue;
      const name = nameInDefinitionKey(op.value.key);
      if (name !== undefined && isGuarding(op.value.value) && !this.#options.store.indexGuard.lookUp(name, 0, name.length))
        (names ??= []).push(name);
    }
    return names;
  }

  #define(names: readonly Uint8Array[], logged: LogCommand): Promise<CommandResult> {
    const { levels, store, submit } = this.#options;
    // Whatever makes this command fail also meets the definition.
    if (store.members.length > 1 && levels.check(LEVEL.indexGuard) === undefined)
      submit(new LogCommand({ kind: 'guard-indexes', request: undefined })).catch(() => undefined);
    for (const name of names) this.#expected.add(name);
    return submit(logged).finally(() => names.forEach((name) => this.#expected.delete(name)));
  }
}
