// What the `distrokv` command does to indexed spaces. It has none of the application's functions, and works on the stored definition.
import { concatBytes, quote, utf8, parseJson } from '@distrokv/base';
import { definitionKeyOf, type etcdserverpb as pb, isGuardable, nameInDefinitionKey, recordsPrefixOf } from '@distrokv/proto';
import { bytes } from '../../codecs/bytes.ts';
import { KvError } from '../../errors/errors.ts';
import { type Range, isWithin, narrow, prefixRange, singleKeyRange } from '../../common/key-range.ts';
import { type Write, commit, toRequestOp } from '../../spaces/commit.ts';
import { scanRange } from '../../spaces/listing.ts';
import { namespaceOf } from '../../spaces/namespace.ts';
import type { Store } from '../../api/store.ts';
import { Superseded, ignoreSuperseded } from '../entries/backfill.ts';
import { dropEntries } from '../migration/drop.ts';
import { Position } from '../entries/position.ts';
import { Progress, countKeys } from '../entries/progress.ts';
import { type State, decodeState, encodeState, invalidated, isInvalid, isState, isUnfinished, rolledBack } from '../definition/state.ts';
import { Table } from '../definition/table.ts';

const SLASH = 0x2f;

type AnyTable = Table<Uint8Array, Uint8Array>;

export interface IndexedSpaceStatus {
  readonly prefix: Uint8Array;
  readonly version: number;
  readonly indexes: readonly { readonly name: string; readonly unique: boolean; readonly state: 'complete' | 'building' | 'invalid' }[];
  /** Undefined unless `migrate` has records to go through. Without `from`, it builds invalid indexes again. */
  readonly migration:
    | { readonly from: number | undefined; readonly isRunning: boolean; readonly done: number; readonly total: number }
    | undefined;
}

/**
 * Returns the operations that store `definition` for the space `NAME/` with its indexes marked as invalid, or undefined if it is no
 * definition. A backfill that is under way starts again, because it may have passed a record that changes together with them.
 */
export function invalidation(
  name: Uint8Array,
  definition: Uint8Array,
  { deletesEntries }: { readonly deletesEntries: boolean },
): pb.RequestOp[] | undefined {
  if (!isState(parseJson(definition))) return undefined;
  const key = definitionKeyOf(name);
  const own = (rest: string): Uint8Array => concatBytes([name, utf8(`.index/${rest}`)]);
  const deleted = [singleKeyRange(own('progress')), ...(deletesEntries ? [prefixRange(own('by/'))] : [])];
  return [
    toRequestOp({ key, value: encodeState(invalidated(decodeState(key, definition))) }),
    ...deleted.map((deleteRange) => toRequestOp({ deleteRange })),
  ];
}

/**
 * Yields the status of the indexed space `prefix`, if it is one, and otherwise of each indexed space under it. It finds them by
 * scanning the keys for definitions. If a page ends among the records or the index entries of such a space, the scan jumps past them.
 */
export async function* listIndexedSpaces(store: Store, prefix: Uint8Array): AsyncGenerator<IndexedSpaceStatus> {
  const { session } = namespaceOf(store);
  // A user may have access to a folder, and none to the keys beside it.
  const own = await statusOf(store, prefix).catch((error: unknown) => {
    if (!(error instanceof KvError && error.reason === 'permission-denied')) throw error;
  });
  if (own !== undefined) return yield own;
  const known: Range[] = [];
  for (let left: Range | undefined = namespaceOf(store.space(prefix, bytes, bytes)).range({}); left !== undefined;) {
    const whole: Range = left;
    left = undefined;
    for await (const { pairs } of scanRange(session, whole, {}, { keysOnly: true, isLatest: true })) {
      for (const name of pairs.flatMap(({ key }) => nameInDefinitionKey(key) ?? [])) {
        const status = await statusOf(store, recordsPrefixOf(name));
        if (status === undefined) continue;
        known.push(prefixRange(status.prefix));
        yield status;
      }
      const last = pairs.at(-1)?.key;
      const skipped = last && (known.findLast((range) => isWithin(range, last)) ?? entriesAround(last));
      if (skipped === undefined) continue;
      left = narrow(whole, skipped.rangeEnd);
      break;
    }
  }
}

/** If `key` is an index entry, returns the range of all entries of its space. */
function entriesAround(key: Uint8Array): Range | undefined {
  const folder = '.index/by/';
  const at = Buffer.from(key).indexOf(folder);
  return at < 0 ? undefined : prefixRange(key.subarray(0, at + folder.length));
}

async function statusOf(store: Store, prefix: Uint8Array): Promise<IndexedSpaceStatus | undefined> {
  const table = tableOf(store, prefix);
  const state = await table?.load({}).then(
    (view) => view.state,
    (error: unknown) => {
      if (!(error instanceof KvError && error.code === 'unreadable')) throw error;
    },
  );
  if (table === undefined || state === undefined) return undefined;
  const indexes = state.indexes.map((index) => ({
    name: index.name,
    unique: index.unique,
    state: index.complete ? ('complete' as const) : isInvalid(index) ? ('invalid' as const) : ('building' as const),
  }));
  return { prefix, version: state.version, indexes, migration: isUnfinished(state) ? await migrationOf(table, state) : undefined };
}

async function migrationOf(table: AnyTable, { previous }: State): Promise<IndexedSpaceStatus['migration']> {
  const { done, remaining } = await Position.read(table, {});
  const total = done + (await countKeys(table.session, remaining, {}));
  return { from: previous?.version, isRunning: await table.migrators.isAnyAlive({}), done, total };
}

/**
 * Undoes the last migration of a space, whether or not it has finished, and deletes the entries of the indexes that it added.
 * Returns the version that was undone, and the status afterward. Throws KvError `refused` with the reason if it cannot.
 */
export async function rollBack(store: Store, prefix: Uint8Array): Promise<{ readonly undone: number } & IndexedSpaceStatus> {
  const table = tableOf(store, prefix);
  const refuse = (reason: string): KvError => new KvError('refused', `cannot roll back ${quote(prefix)}: ${reason}`);
  const view = await table?.load({});
  if (table === undefined || view?.state === undefined)
    throw refuse('it is not an indexed space, whose prefix ends in "/"; "distrokv index list" shows them');
  const { version } = view.state;
  const next = rolledBack(view.state);
  const wayOn = `deploy the previous build without its rewrite, if it has one, and with its version raised to ${version + 1}`;
  if (next === 'rewritten')
    throw refuse(`version ${version} has a rewrite, and its records cannot get their old form back; if it can read the new one, ${wayOn}`);
  if (next === 'unrecorded') throw refuse(`an earlier release has migrated it, and has not recorded what it replaced; ${wayOn}`);
  if (next === 'undone') throw refuse(`its last migration has been undone already; to go back further, ${wayOn}`);
  if (await table.migrators.isAnyRenewing()) throw refuse(`a process is migrating it to version ${version}; stop that build first`);
  // The operator has asked to undo the state of that moment, and not whatever a running process has stored since.
  if (!(await table.store(view, next, {}, [table.migrators.noneAlive])))
    throw refuse('another process has changed its indexes meanwhile; stop that build, and check "distrokv index list"');
  // If the definition changes meanwhile, the process that has changed it deletes the rest.
  await dropAll(table).catch(ignoreSuperseded);
  return { undone: version, ...((await statusOf(store, prefix)) as IndexedSpaceStatus) };
}

async function dropAll(table: AnyTable): Promise<void> {
  const view = await table.load({});
  if (view.state === undefined || view.state.dropping.length === 0) return;
  await dropEntries(table, view.state, {}, new Progress(table.session, {}), async (write: Write) => {
    if ((await commit(table.session, [view.condition], [write], {})).error) throw new Superseded();
  });
  await table.store(view, { ...view.state, dropping: [] }, {});
}

/** Returns a handle that reads the space as bytes and declares no index, or undefined if `prefix` cannot be that of an indexed space. */
export function tableOf(store: Store, prefix: Uint8Array): AnyTable | undefined {
  if (prefix.at(-1) !== SLASH || !isGuardable(prefix)) return undefined;
  return new Table(namespaceOf(store.space(prefix, bytes, bytes)), { version: 1, indexes: {} });
}
