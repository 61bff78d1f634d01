// The namespace of an indexed space. It adds this process's definition, and the stored one as it was last seen.
import { concatBytes, quote, utf8 } from '@distrokv/base';
import type { Call } from '../call.ts';
import { checkOptions } from '../options.ts';
import { type Condition, unchanged } from '../spaces/commit.ts';
import { Namespace } from '../spaces/namespace.ts';
import { type Stored, readLatest } from '../spaces/reads.ts';
import { checkUpdateResult } from '../spaces/update.ts';
import { DeclaredIndex } from './declared-index.ts';
import { IndexError } from './index-error.ts';
import { type State, declares, decodeState } from './state.ts';
import type { IndexDefinition, IndexedOptions } from './types.ts';

const SLASH = 0x2f;

/** One revision of the stored definition, as this process understands it. */
export interface View<V> {
  readonly state: State | undefined;
  readonly modRevision: number;
  /** The stored indexes that this process declares, and those of them that it may read. */
  readonly kept: readonly DeclaredIndex<V>[];
  readonly complete: readonly DeclaredIndex<V>[];
  /** Whether this process can keep everything that the definition promises. */
  readonly isWritable: boolean;
  /** Requires the definition to be unchanged. Every write has it, which is what fences an outdated process. */
  readonly condition: Condition;
}

export class Table<V, K> extends Namespace<V, K> {
  readonly version: number;
  readonly indexes: readonly DeclaredIndex<V>[];
  readonly rewrite: ((value: V) => V) | undefined;
  readonly stateKey: Uint8Array;
  readonly progressKey: Uint8Array;
  /** The prefix of the entries of all indexes. */
  readonly allEntries: Uint8Array;
  #view: View<V> | undefined;

  constructor(
    { session, prefix, values, keys }: Namespace<V, K>,
    options: IndexedOptions<V, Readonly<Record<string, IndexDefinition<V>>>>,
  ) {
    super(session, prefix, values, keys);
    const { version, indexes, rewrite } = checkOptions('indexed', options, { version: true, indexes: true, rewrite: true });
    if (prefix.at(-1) !== SLASH)
      throw new TypeError("indexed: expected a space whose prefix ends in a slash, such as kv.space('users/', json())");
    if (!Number.isSafeInteger(version) || version < 1)
      throw new TypeError(`indexed: expected a version of 1 or more, got ${String(version)}`);
    if (typeof indexes !== 'object' || indexes === null || Array.isArray(indexes))
      throw new TypeError('indexed: expected indexes as an object, by name');
    if (rewrite !== undefined && typeof rewrite !== 'function')
      throw new TypeError(`indexed: expected rewrite to be a function, got ${typeof rewrite}`);
    const own = (name: string): Uint8Array => concatBytes([prefix.subarray(0, -1), utf8(`.index/${name}`)]);
    this.version = version;
    this.rewrite = rewrite;
    this.stateKey = own('state');
    this.progressKey = own('progress');
    this.allEntries = own('by/');
    this.indexes = Object.entries(indexes).map(([name, definition]) => new DeclaredIndex(name, definition, this.allEntries));
  }

  /** The definition that was last seen. It may be out of date. */
  get view(): View<V> | undefined {
    return this.#view;
  }

  /** Converts between the full key of a record and its ID, which is the key without the prefix and the value of an entry. */
  idOf(key: Uint8Array): Uint8Array {
    return key.slice(this.prefix.length);
  }

  keyOf(id: Uint8Array): Uint8Array {
    return concatBytes([this.prefix, id]);
  }

  /** Returns a stored value in the shape of this version. */
  rewritten(pair: Omit<Stored, 'lease'>): Uint8Array {
    if (this.rewrite === undefined) return pair.value;
    const result = this.rewrite(this.decodeValue(pair));
    checkUpdateResult(result, 'rewrite');
    return this.encodeValue(result);
  }

  /** Reads the current definition. */
  async load(call: Call): Promise<View<V>> {
    return this.see((await readLatest(this.session, [this.stateKey], call))[0]);
  }

  /** Interprets and remembers the content of the state key. */
  see(pair: Stored | undefined): View<V> {
    const modRevision = pair?.modRevision ?? 0;
    if (this.#view?.modRevision === modRevision) return this.#view;
    const state = pair && decodeState(this.stateKey, pair.value);
    const known = (state?.indexes ?? []).filter((index) => declares(this, index));
    const isUnchanged = unchanged(this.stateKey, modRevision);
    this.#view = {
      state,
      modRevision,
      kept: this.indexes.filter(({ name }) => known.some((index) => index.name === name)),
      complete: this.indexes.filter(({ name }) => known.some((index) => index.name === name && index.complete)),
      isWritable: state !== undefined && known.length === state.indexes.length && this.version >= state.minVersion,
      condition: {
        ...isUnchanged,
        diagnose: (found) => {
          const error = isUnchanged.diagnose(found);
          if (error !== undefined) this.#view = undefined;
          return error;
        },
      },
    };
    return this.#view;
  }

  /** Returns a definition to write under, which its condition will validate. Throws an IndexError if the current one forbids that. */
  async viewForWrite(call: Call): Promise<View<V>> {
    return this.#view?.isWritable === true ? this.#view : this.checkWritable(await this.load(call));
  }

  checkWritable(view: View<V>): View<V> {
    const { state, isWritable } = view;
    if (isWritable) return view;
    const space = quote(this.prefix);
    if (state === undefined) throw new IndexError('incomplete', `${space} has no stored definition of its indexes; call migrate first`);
    const index = state.indexes.find((each) => !declares(this, each))?.name;
    const lacks = index === undefined ? `the rewrite of version ${state.minVersion}` : `the index ${index} as it is stored`;
    const remedy =
      this.version < state.version
        ? 'deploy the current definition'
        : this.version > state.version
          ? 'call migrate'
          : 'raise the version, and call migrate';
    const message = `${space} is at version ${state.version}, and this process's version ${this.version} lacks ${lacks}; ${remedy}`;
    throw new IndexError('outdated', message, index === undefined ? {} : { index });
  }
}

/** This is not `instanceof`, because a store that outlives a hot reload meets a new copy of the package. */
export function isTable<V, K>(ns: Namespace<V, K>): ns is Table<V, K> {
  return 'stateKey' in ns;
}

export function rejectIncrement(): never {
  throw new TypeError('increment: the server cannot keep the indexes of a record that it increments; call update or set instead');
}
