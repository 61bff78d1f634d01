// Refuses writes that would bypass a secondary index, before they are proposed.
//
// A space is the keys under `NAME/`. It is indexed while its definition, the key `NAME.index/state`, lists an index. Only the
// application can compute the index entries, so any other write to the space must be refused (proto/src/recipes/index-guard.ts).
// From the feature level `indexGuard`, the state machine does that, and this file does nothing.
//
// Below that level, an older version would apply such a write from the log, so it must not get there. Commands enter the log in the
// order in which they pass this check. A sole member therefore decides exactly, if it also counts the definitions that it has
// submitted but not yet applied. It never needs the level, so an embedded store can still be rolled back to an older version.
//
// In a cluster, another member may not have applied a new definition yet. So the level is raised just ahead of a definition, if it can be.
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

  /** Returns the names of the spaces to which the command gives their first index, or undefined if there are none. */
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

  /** Submits a command that defines indexes, and treats its spaces as indexed until the command has been applied or has failed. */
  #define(names: readonly Uint8Array[], logged: LogCommand): Promise<CommandResult> {
    const { levels, store, submit } = this.#options;
    // `guard-indexes` raises the level. Its failure is ignored, because the same cause would make the definition fail too.
    if (store.members.length > 1 && levels.check(LEVEL.indexGuard) === undefined)
      submit(new LogCommand({ kind: 'guard-indexes', request: undefined })).catch(() => undefined);
    for (const name of names) this.#expected.add(name);
    return submit(logged).finally(() => names.forEach((name) => this.#expected.delete(name)));
  }
}
