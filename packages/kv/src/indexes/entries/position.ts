// The stored position of a backfill (../../../FORMAT.md), from which any migrator can resume.
import { hex, utf8, parseJson } from '@distrokv/base';
import type { Call } from '../../api/call.ts';
import { type Range, narrow, successor } from '../../common/key-range.ts';
import { type Condition, type Put, unchanged } from '../../spaces/commit.ts';
import { type Stored, readLatest } from '../../spaces/reads.ts';
import type { Table } from '../definition/table.ts';

type Keys = Pick<Table<unknown, unknown>, 'progressKey' | 'idOf' | 'keyOf'>;

interface Progress {
  /** The ID of the last finished record, in hexadecimal. */
  readonly after: string;
  readonly done: number;
}

export interface Move {
  /** Requires that no other migrator has moved the position. */
  readonly condition: Condition;
  readonly write: Put;
  /** Must be called once `write` is committed. */
  readonly onCommit: (revision: number) => void;
}

export class Position {
  /** The records that were left when the position was read. */
  readonly remaining: Range | undefined;
  /** The number of finished records, which only `onProgress` needs. */
  done: number;
  readonly #table: Keys;
  #modRevision: number;

  static async read<V, K>(table: Table<V, K>, call: Call): Promise<Position> {
    return new Position(table, table.range({}), (await readLatest(table.session, [table.progressKey], call))[0]);
  }

  /** A damaged position counts as the start. */
  constructor(table: Keys, all: Range | undefined, pair: Stored | undefined) {
    const { after, done } = ((pair && parseJson(pair.value)) ?? {}) as Partial<Progress>;
    const isValid = typeof after === 'string' && typeof done === 'number';
    this.remaining = isValid ? narrow(all, successor(table.keyOf(Buffer.from(after, 'hex')))) : all;
    this.done = isValid ? done : 0;
    this.#table = table;
    this.#modRevision = pair?.modRevision ?? 0;
  }

  moveAfter(recordKey: Uint8Array): Move {
    const key = this.#table.progressKey;
    const progress: Progress = { after: hex(this.#table.idOf(recordKey)), done: this.done };
    return {
      condition: unchanged(key, this.#modRevision),
      write: { key, value: utf8(JSON.stringify(progress)) },
      onCommit: (revision) => void (this.#modRevision = revision),
    };
  }
}
