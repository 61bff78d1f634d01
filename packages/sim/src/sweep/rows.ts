// Every row of the sweep, by name. The leak sweep takes its calls from here too.
import { INDEXED_SPACE_ROWS, INDEX_ROWS, PAGE_ROWS, TRANSACTION_INDEX_ROWS } from './index-rows.ts';
import { DEAD_LETTER_ROWS, JOB_ROWS, QUEUE_ROWS, STEP_QUEUE_ROWS } from './queue-rows.ts';
import { REGISTRATION_ROWS } from './registration-rows.ts';
import type { Row } from './row.ts';
import { LIVE_ROWS, SESSION_STORE_ROWS, SPACE_ROWS, TRANSACTION_ROWS } from './space-rows.ts';
import { LEAD_ROWS, STORE_ROWS } from './store-rows.ts';

const TABLES: Readonly<Record<string, Readonly<Record<string, readonly Row[]>>>> = {
  kv: { ...SPACE_ROWS, ...STORE_ROWS },
  tx: TRANSACTION_ROWS,
  live: LIVE_ROWS,
  sessions: SESSION_STORE_ROWS,
  registration: REGISTRATION_ROWS,
  lead: LEAD_ROWS,
  queue: { ...QUEUE_ROWS, ...STEP_QUEUE_ROWS },
  dead: DEAD_LETTER_ROWS,
  job: JOB_ROWS,
  listing: PAGE_ROWS,
  indexed: INDEXED_SPACE_ROWS,
  index: INDEX_ROWS,
  'tx.index': TRANSACTION_INDEX_ROWS,
};

export const ROWS: ReadonlyMap<string, Row> = new Map(
  Object.entries(TABLES).flatMap(([object, table]) =>
    Object.entries(table).flatMap(([method, rows]) =>
      rows.map((row) => [`${object}.${method}${row.variant ? ` ${row.variant}` : ''}`, row] as const),
    ),
  ),
);
