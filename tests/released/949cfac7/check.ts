// An application written against release 949cfac7, for the data in data.tar.gz. It must compile and pass unchanged.
import assert from 'node:assert/strict';
import { type Store, indexed, json } from 'distrokv';
import { cbor } from 'distrokv/cbor';

interface Book {
  readonly isbn: string;
  readonly shelf: string;
  readonly year: number;
  readonly topics: string[];
}

export async function checkContents(kv: Store): Promise<void> {
  await checkIndexes(kv);
  await checkRateWindow(kv);
  const failure = await kv.space('app/failures/', cbor<unknown>()).get('import');
  assert.ok(failure instanceof Error);
  assert.deepEqual([failure.message, (failure as { code?: string }).code], ['no such shelf', 'E_SHELF']);
}

/** The indexes `isbn` and `place` are complete. The backfill of `topic` was interrupted. */
async function checkIndexes(kv: Store): Promise<void> {
  const space = kv.space('app/books/', json<Book>());
  const books = indexed(space, {
    version: 2,
    indexes: {
      isbn: { key: ({ isbn }) => isbn, unique: true },
      place: { key: ({ shelf, year }): [string, number] => [shelf, year] },
      topic: { keys: ({ topics }) => topics },
    },
  });
  assert.equal((await books.by.isbn.find('isbn-17'))?.[0], '017');
  await assert.rejects(books.set('copy', { isbn: 'isbn-17', shelf: 'a', year: 0, topics: [] }), { kind: 'duplicate' });

  const byKey = await space.keys({ limit: 2 }).page(await kv.get('app/cursors/key'));
  assert.deepEqual(byKey.items, ['002', '003']);
  const byPlace = await books.by.place.list({ prefix: ['a'], reverse: true, limit: 2 }).page(await kv.get('app/cursors/place'));
  assert.deepEqual(
    byPlace.items.map(([id]) => id),
    ['244', '242'],
  );

  await assert.rejects(books.by.topic.find('all'), { kind: 'incomplete' });
  await books.migrate();
  assert.equal((await books.by.topic.list({ key: 'all' }).toArray()).length, 250);
  const { records, missing, stale } = await books.verify();
  assert.deepEqual({ records, missing, stale }, { records: 250, missing: 0, stale: 0 });
}

/** A worker has started one job in a window of a century. The next start counts toward the same window. */
async function checkRateWindow(kv: Store): Promise<void> {
  let deliver = (_job: string): void => {};
  const delivered = new Promise<string>((resolve) => (deliver = resolve));
  const mail = kv.queue('app/mail', json<string>());
  await using _worker = mail.work(async (job) => deliver(job), { rateLimit: { limit: 2, window: '36500d' } });
  assert.equal(await delivered, 'second');
  assert.equal((await kv.space('app/mail/', json<{ used: number }>()).get('window'))?.used, 2);
}

/** Only the member has these values, which it wrote just before it was killed. */
export async function checkLargeValues(kv: Store): Promise<void> {
  for (let i = 0; i < 40; i++) assert.ok((await kv.get(`app/large/${i}`)) === `${i};`.padEnd(200_000, '.'), `value ${i}`);
}
