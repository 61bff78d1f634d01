// The stored definition of an indexed space (../../../FORMAT.md), and how it moves from one version to the next.
//
// The functions are pure. A migration goes from `started` to `finished`, or to `undone` if it fails. An operator can go back with
// `rolledBack`, and a write that bypasses the indexes leads to `invalidated`. To keep an index means to update its entries with each
// write. A rewrite is the application's function that converts every record to the shape of a new version.
import { quote, utf8, parseJson } from '@distrokv/base';
import { KvError } from '../../errors/errors.ts';

export interface StoredIndex {
  readonly name: string;
  readonly unique: boolean;
  /** The version that added it. An earlier one may have meant something else by the name. */
  readonly since: number;
  /** Writers keep an index from the start, but only a complete one is read. */
  readonly complete: boolean;
  /** Marks an incomplete index that has been complete, and on whose uniqueness the application therefore relies. */
  readonly invalid?: boolean;
}

interface Definition {
  readonly version: number;
  /** The version of the last rewrite. Earlier ones would write the old shape. */
  readonly minVersion: number;
  readonly rewriting: boolean;
  readonly indexes: readonly StoredIndex[];
}

export interface State extends Definition {
  readonly format: 1;
  /** The names of indexes whose entries are still to be deleted. One that is also in `indexes` is built afterward. */
  readonly dropping: readonly string[];
  /** While a migration is unfinished, the definition that returns if it is undone. */
  readonly previous?: Definition | undefined;
  /** While a migration is unfinished, the names of those `indexes` that are dropped when it finishes. */
  readonly retiring?: readonly string[] | undefined;
  /** The definition that the last finished migration has replaced, or the reason why it cannot return. */
  readonly replaced?: Definition | 'rewritten' | 'undone' | undefined;
}

/** What a space has before its first migration. It lets plain writes pass. */
const NO_DEFINITION: Definition = { version: 0, minVersion: 1, rewriting: false, indexes: [] };

/** What this process declares. */
export interface Declaration {
  readonly version: number;
  readonly indexes: readonly { readonly name: string; readonly isUnique: boolean }[];
  readonly rewrite: unknown;
}

export function isState(value: unknown): value is State {
  const { format, version, indexes, dropping } = (value ?? {}) as Partial<State>;
  return format === 1 && Number.isInteger(version) && Array.isArray(indexes) && Array.isArray(dropping);
}

export function decodeState(key: Uint8Array, value: Uint8Array): State {
  const state = parseJson(value);
  // `previous` and `retiring` mean nothing after a migration, but a library that does not know them copies them when it finishes one.
  if (isState(state)) return isUnfinished(state) ? state : { ...state, previous: undefined, retiring: undefined };
  const remedy = 'upgrade this package if a later release has written it, or else delete the key and call migrate';
  throw new KvError('unreadable', `cannot decode the definition of indexes in ${quote(key)}; ${remedy}`, { key });
}

export function encodeState(state: State): Uint8Array {
  return utf8(JSON.stringify(state));
}

/** Returns whether the declaration has the index that `stored` describes. */
export function declares({ version, indexes }: Declaration, stored: StoredIndex): boolean {
  return version >= stored.since && indexes.some(({ name, isUnique }) => name === stored.name && isUnique === stored.unique);
}

/** Returns whether a process with this declaration can keep everything that the state promises. */
export function canWrite(declared: Declaration, state: State): boolean {
  return declared.version >= state.minVersion && state.indexes.every((index) => declares(declared, index));
}

export function isUnfinished({ rewriting, indexes }: Definition): boolean {
  return rewriting || indexes.some(({ complete }) => !complete);
}

export function isInvalid({ complete, invalid }: StoredIndex): boolean {
  return !complete && invalid === true;
}

/** Returns the state in which a migration to a higher version starts. Throws a TypeError if it would lose something. */
export function started(old: State | undefined, declared: Declaration): State {
  const { version } = declared;
  const rewriting = declared.rewrite !== undefined;
  if (old?.rewriting === true && !rewriting)
    throw new TypeError(`migrate: the rewrite of version ${old.minVersion} is unfinished; keep it in the definition until it has run`);
  const indexes = declared.indexes.map(({ name, isUnique }) => {
    const stored = old?.indexes.find((index) => index.name === name);
    if (stored !== undefined && stored.unique !== isUnique)
      throw new TypeError(`migrate: the index ${name} is stored with unique: ${stored.unique}; to change that, give it a new name`);
    return stored ?? { name, unique: isUnique, since: version, complete: false };
  });
  const next = { version, minVersion: rewriting ? version : (old?.minVersion ?? 1), rewriting, indexes };
  const previous = old === undefined ? NO_DEFINITION : (old.previous ?? definitionOf(old));
  if (!isUnfinished(next)) return { ...replacing(old, next), replaced: previous };
  // The complete indexes that this version drops stay until the migration has finished, so that it can be undone. With a rewrite they
  // go at once, because it changes records, and this version cannot keep an index that it does not declare.
  const retiring = rewriting ? [] : (old?.indexes ?? []).filter((index) => index.complete && !indexes.includes(index));
  return { ...replacing(old, { ...next, indexes: [...indexes, ...retiring] }), previous, retiring: retiring.map(({ name }) => name) };
}

/** Returns the state after the backfill. */
export function finished(state: State): State {
  const indexes = withoutRetiring(state).indexes.map(asComplete);
  const replaced = state.rewriting ? 'rewritten' : (state.previous ?? state.replaced);
  return { ...replacing(state, { ...definitionOf(state), rewriting: false, indexes }), replaced };
}

/** Returns the state in which the version that is being built can write, and the previous one has lost its own indexes. */
export function withoutRetiring(state: State): State {
  const { retiring = [] } = state;
  const indexes = state.indexes.filter(({ name }) => !retiring.includes(name));
  return { ...state, indexes, dropping: [...state.dropping, ...retiring], retiring: [] };
}

/**
 * Returns the state without the work of an unfinished migration, under the previous definition if there is one. An index that
 * the migration has already dropped returns as invalid.
 */
export function undone(state: State): State {
  const definition = state.previous ?? state;
  const isIntact = ({ name }: StoredIndex): boolean => state.indexes.some((index) => index.name === name && index.complete);
  const indexes = definition.indexes.map((index) => (isIntact(index) ? asComplete(index) : asLost(index)));
  return { ...replacing(state, { ...definitionOf(definition), indexes }), replaced: state.previous ? 'undone' : state.replaced };
}

/** Returns the state in which the last migration is undone, whether or not it has finished, or else the reason why it cannot be. */
export function rolledBack(state: State): State | 'rewritten' | 'undone' | 'unrecorded' {
  const previous = state.rewriting ? 'rewritten' : (state.previous ?? state.replaced ?? 'unrecorded');
  return typeof previous === 'string' ? previous : undone({ ...state, previous });
}

/** Returns the state that must be stored together with a write that bypasses the indexes. The next migration builds them again. */
export function invalidated(state: State): State {
  const dropping = [...new Set([...state.dropping, ...state.indexes.map(({ name }) => name)])];
  return { ...state, indexes: state.indexes.map(asLost), dropping };
}

function asComplete({ name, unique, since }: StoredIndex): StoredIndex {
  return { name, unique, since, complete: true };
}

function asLost(index: StoredIndex): StoredIndex {
  return index.complete ? { ...index, complete: false, invalid: true } : index;
}

/**
 * Returns the state in which `next` replaces `old`. Only the entries of an index that is complete in `next` are kept. The other indexes
 * of `old` are added to `dropping`, because their entries may come from a different key function.
 */
function replacing(old: State | undefined, next: Definition): State {
  const lost = (old?.indexes ?? []).filter(({ name }) => !next.indexes.some((index) => index.name === name && index.complete));
  return { format: 1, ...next, dropping: [...new Set([...(old?.dropping ?? []), ...lost.map(({ name }) => name)])] };
}

function definitionOf({ version, minVersion, rewriting, indexes }: Definition): Definition {
  return { version, minVersion, rewriting, indexes };
}
