// The stored definition of an indexed space (../../FORMAT.md), and how it moves from one version to the next.
import { fromUtf8, quote, utf8 } from '@distrokv/base';
import { KvError } from '../errors.ts';

export interface StoredIndex {
  readonly name: string;
  readonly unique: boolean;
  /** The version that added it. An earlier one may have meant something else by the name. */
  readonly since: number;
  /** Writers keep an index from the start, but only a complete one is read. */
  readonly complete: boolean;
}

export interface State {
  readonly format: 1;
  readonly version: number;
  /** The version of the last rewrite. Earlier ones would write the old shape. */
  readonly minVersion: number;
  readonly rewriting: boolean;
  readonly indexes: readonly StoredIndex[];
  /** The names of indexes whose entries are still to be deleted. */
  readonly dropping: readonly string[];
}

/** What this process declares. */
export interface Declaration {
  readonly version: number;
  readonly indexes: readonly { readonly name: string; readonly isUnique: boolean }[];
  readonly rewrite: unknown;
}

export function encodeState(state: State): Uint8Array {
  return utf8(JSON.stringify(state));
}

export function decodeState(key: Uint8Array, value: Uint8Array): State {
  const state = parseJson(value) as Partial<State> | undefined;
  if (state?.format === 1 && Number.isInteger(state.version) && Array.isArray(state.indexes) && Array.isArray(state.dropping))
    return state as State;
  const remedy = 'upgrade this package if a later release has written it, or else delete the key and call migrate';
  throw new KvError('unreadable', `cannot decode the definition of indexes in ${quote(key)}; ${remedy}`, { key });
}

export function parseJson(value: Uint8Array): unknown {
  try {
    return JSON.parse(fromUtf8(value));
  } catch {
    return undefined;
  }
}

/** Returns whether the declaration has the index that `stored` describes. */
export function declares({ version, indexes }: Declaration, stored: StoredIndex): boolean {
  return version >= stored.since && indexes.some(({ name, isUnique }) => name === stored.name && isUnique === stored.unique);
}

/** Returns the state in which a migration to a higher version starts. Throws a TypeError if it would lose something. */
export function nextState(old: State | undefined, declared: Declaration): State {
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
  const dropped = (old?.indexes ?? []).filter((index) => !indexes.includes(index)).map(({ name }) => name);
  const dropping = [...new Set([...(old?.dropping ?? []), ...dropped])];
  return { format: 1, version, minVersion: rewriting ? version : (old?.minVersion ?? 1), rewriting, indexes, dropping };
}
