// The model of an indexed space. It replays the history of the keys, knows the layout only from kv/FORMAT.md, and checks at every
// revision that the complete indexes agree with the records, and that the pages which were read there are right.
import { fromUtf8 } from '@distrokv/base';
import { mvccpb } from '@distrokv/client';
import { tuple } from '@distrokv/kv';
import { Violation } from '../violation.ts';

export const RECORDS = 'people/';
const [STATE, ENTRIES] = ['people.index/state', 'people.index/by/'];

export interface Person {
  readonly email: string;
  readonly tags: readonly string[];
  /** Identifies the write. */
  readonly stamp: number;
  /** The rewrite raises it to 2. */
  readonly shape: number;
}

export const INDEXES = {
  email: { keys: ({ email }: Person): readonly string[] => [email], unique: true },
  tag: { keys: ({ tags }: Person): readonly string[] => tags, unique: false },
  stamp: { keys: ({ stamp }: Person): readonly string[] => [String(stamp)], unique: true },
  size: { keys: ({ tags }: Person): readonly string[] => (tags.length === 0 ? [] : [String(tags.length)]), unique: false },
} as const;
export type IndexName = keyof typeof INDEXES;

export interface PageRead {
  readonly index: IndexName;
  readonly options: { readonly gte: string; readonly limit: number; readonly reverse: boolean };
  readonly revision: number;
  readonly items: readonly (readonly [string, Person])[];
}

interface State {
  readonly minVersion: number;
  readonly rewriting: boolean;
  readonly indexes: readonly { readonly name: IndexName; readonly complete: boolean }[];
}

interface StoredRecord {
  readonly person: Person;
  readonly lease: bigint;
  readonly entries: readonly (readonly [IndexName, string])[];
}

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

function fail(detail: string): never {
  throw new Violation('records', detail);
}

export class RecordsModel {
  /** How often each stamp has replaced another, or none. */
  readonly applied: Map<number, number> = new Map();
  readonly #records = new Map<string, StoredRecord>();
  readonly #entries = new Map<string, string>();
  #state: State | undefined;

  /** Replays the events, which are in the order of their revisions. */
  replay(events: readonly mvccpb.Event[], reads: readonly PageRead[]): void {
    const unchecked = reads.toSorted((a, b) => b.revision - a.revision);
    for (const [i, { type, kv }] of events.entries()) {
      const pair = kv as mvccpb.KeyValue;
      this.#apply(pair, type === mvccpb.EventType.PUT);
      const next = events[i + 1]?.kv?.modRevision ?? Infinity;
      if (next === pair.modRevision) continue;
      this.#checkRecords(pair.modRevision);
      while ((unchecked.at(-1)?.revision ?? Infinity) < next) this.#checkRead(unchecked.pop() as PageRead);
    }
  }

  /** Once every TTL has ended, only the entries of the records may be left. */
  checkNothingLeft(): void {
    const names = this.#complete();
    const wanted = new Set(
      [...this.#records.values()].flatMap(({ entries }) => entries.flatMap(([name, key]) => (names.includes(name) ? key : []))),
    );
    for (const key of this.#entries.keys()) if (!wanted.has(key)) fail(`the entry ${JSON.stringify(key)} was left behind`);
    for (const [id, { lease }] of this.#records) if (lease !== 0n) fail(`${id} has not expired`);
  }

  #complete(): IndexName[] {
    return (this.#state?.indexes ?? []).filter(({ complete }) => complete).map(({ name }) => name);
  }

  #apply(pair: mvccpb.KeyValue, isPut: boolean): void {
    const [key, value] = [latin1(pair.key), fromUtf8(pair.value)];
    if (key === STATE) this.#state = JSON.parse(value) as State;
    else if (key.startsWith(ENTRIES)) void (isPut ? this.#entries.set(key, value) : this.#entries.delete(key));
    else if (key.startsWith(RECORDS) && isPut) this.#put(key.slice(RECORDS.length), JSON.parse(value) as Person, pair.lease);
    else if (key.startsWith(RECORDS)) this.#records.delete(key.slice(RECORDS.length));
  }

  #put(id: string, person: Person, lease: bigint): void {
    const old = this.#records.get(id);
    if (old?.person.stamp !== person.stamp) this.applied.set(person.stamp, (this.applied.get(person.stamp) ?? 0) + 1);
    else if (old.person.shape !== person.shape && old.lease !== lease) fail(`the rewrite has changed the TTL of ${id}`);
    const entries = Object.entries(INDEXES).flatMap(([name, { keys, unique }]) =>
      keys(person).map(
        (key) => [name as IndexName, `${ENTRIES}${name}/${latin1(tuple().encode([key]))}${unique ? '' : `\0${id}`}`] as const,
      ),
    );
    this.#records.set(id, { person, lease, entries });
  }

  /** Two records with one key in a unique index cannot both own its entry, so this finds duplicates too. */
  #checkRecords(revision: number): void {
    const names = this.#complete();
    const isRewritten = this.#state !== undefined && this.#state.minVersion > 1 && !this.#state.rewriting;
    for (const [id, { person, entries }] of this.#records) {
      if (isRewritten && person.shape !== 2) fail(`${id} has the old shape at revision ${revision}`);
      for (const [name, key] of entries)
        if (names.includes(name) && this.#entries.get(key) !== id)
          fail(`${id} lacks its entry ${JSON.stringify(key)} at revision ${revision}`);
    }
  }

  #checkRead({ index, options: { gte, limit, reverse }, revision, items }: PageRead): void {
    if (!this.#complete().includes(index)) fail(`the index ${index} was read at revision ${revision}, when it was not complete`);
    const rows = [...this.#records].flatMap(([id, { person }]) =>
      INDEXES[index].keys(person).flatMap((key) => (key >= gte ? { order: `${key}\0${id}`, item: [id, person] } : [])),
    );
    rows.sort((a, b) => (a.order < b.order === reverse ? 1 : -1));
    const [got, wanted] = [JSON.stringify(items), JSON.stringify(rows.slice(0, limit).map(({ item }) => item))];
    if (got !== wanted) fail(`a page of ${index} at revision ${revision} is ${got} instead of ${wanted}`);
  }
}
