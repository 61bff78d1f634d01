// An application written against release 04bb424d, for the data in data.tar.gz. It must compile and pass unchanged.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type StandardSchemaV1, type Store, bytes, indexed, json } from 'distrokv';
import { cbor } from 'distrokv/cbor';

class Amount {
  readonly cents: number;

  constructor(text: string) {
    this.cents = Math.round(100 * Number(text));
  }

  toJSON(): string {
    return (this.cents / 100).toFixed(2);
  }
}

function schemaOf<T>(validate: StandardSchemaV1<unknown, T>['~standard']['validate']): StandardSchemaV1<unknown, T> {
  return { '~standard': { version: 1, vendor: 'example', validate } };
}

const invoice = schemaOf((value) => {
  const { id = randomUUID(), card, total } = value as { id?: string; card: string; total: string };
  return { value: { id, card: card.slice(-4), total: new Amount(total) } };
});
const count = schemaOf<number>((value) => (typeof value === 'number' && value >= 0 ? { value } : { issues: [{ message: 'sold out' }] }));
const FAR = new Date('2100-01-01T00:00:00Z');

export async function checkContents(kv: Store): Promise<void> {
  await checkIndex(kv);
  await checkValues(kv);
  await checkQueue(kv);
}

/** One record was added and one deleted past the index, and a start has left its hint. */
async function checkIndex(kv: Store): Promise<void> {
  const readHint = (): Promise<Uint8Array | undefined> => kv.space('users.index/', bytes).get('stale');
  assert.match(Buffer.from((await readHint()) ?? []).toString('latin1'), /300@example\.com/);
  const email = { key: (user: { email: string }) => user.email, unique: true };
  const users = indexed(kv.space('users/', json<{ email: string }>()), { version: 1, indexes: { email } });
  await users.migrate();
  assert.equal((await users.by.email.find('007@example.com'))?.[0], 'u007');
  await users.verify({ repair: true });
  assert.deepEqual(await users.verify(), { records: 600, missing: 0, stale: 0, errors: [] });
  assert.equal(await readHint(), undefined);
}

async function checkValues(kv: Store): Promise<void> {
  const [id = '', hookId] = (await kv.get('ids'))?.split(' ') ?? [];
  const invoices = kv.space('invoices/', json(invoice));
  assert.deepEqual(await invoices.get('first'), { id, card: '1234', total: new Amount('19.90') });
  await invoices.set('second', { id, card: '4000123412341234', total: new Amount('19.9') });
  assert.equal(await kv.get('invoices/second'), await kv.get('invoices/first'));
  assert.deepEqual(await kv.space('hooks/', json()).get('first'), { id: hookId, token: 'example' });
  assert.deepEqual(await kv.space('places/', cbor()).get('home'), { at: { x: 1, y: 2 }, seen: new Date(86_400_000) });

  const stock = kv.space('stock/', json(count));
  assert.deepEqual(await stock.getMany(['tea', 'cups']), [4993, 2]);
  await assert.rejects(stock.increment('cups', -3), TypeError);
  assert.equal(await stock.increment('cups', -2), 0);
  assert.equal(await kv.get('progress'), '20');
}

async function checkQueue(kv: Store): Promise<void> {
  const bills = kv.queue('queues/bills', json(invoice));
  assert.deepEqual((await bills.get('delayed'))?.due, FAR);
  assert.equal((await bills.get('dead'))?.error?.message, 'card closed');
  await bills.retry('dead');
  const runs: string[] = [];
  const stop = new AbortController();
  const worker = bills.work(
    async (bill, job) => {
      if (runs.push(`${bill.id} ${job.attempt}`) === 5) stop.abort();
    },
    { signal: stop.signal },
  );
  await worker.ended;
  assert.deepEqual(runs, ['urgent 1', 'retried 2', 'revived 1', 'waiting 1', 'dead 1']);
}
