// An application written against release 7d983a64, for the data in data.tar.gz. It must compile and pass unchanged.
import assert from 'node:assert/strict';
import { CursorError, type StandardSchemaV1, type Store, indexed, json } from 'distrokv';
import { cbor } from 'distrokv/cbor';

interface Booking {
  readonly number: number;
  readonly room: string;
  readonly start: Date;
  readonly guest: string;
}

class Email {
  readonly address: string;

  constructor(address: string) {
    this.address = address;
  }
}

const contact: StandardSchemaV1<unknown, { name: string; email: Email }> = {
  '~standard': {
    version: 1,
    vendor: 'example',
    validate(value) {
      const { name, email } = value as { name: string; email: string };
      return { value: { name, email: new Email(email) } };
    },
  },
};

export async function checkContents(kv: Store): Promise<void> {
  await checkIndexes(kv);
  assert.deepEqual(await kv.space('app/contacts/', json(contact)).get('ada'), { name: 'Ada', email: new Email('ada@example.com') });
}

/** A migration to version 2, which adds `guest` and drops `number`, was abandoned. */
async function checkIndexes(kv: Store): Promise<void> {
  const space = kv.space('app/bookings/', cbor<Booking>());
  const number = { key: (booking: Booking) => booking.number, unique: true };
  const start = { key: (booking: Booking): [string, Date] => [booking.room, booking.start] };
  const guest = { key: (booking: Booking) => booking.guest };
  const v1 = indexed(space, { version: 1, indexes: { number, start } });
  await v1.migrate();
  assert.equal((await v1.by.number.find(17))?.[0], 'b17');

  const listing = v1.by.start.list({ prefix: ['r0'], limit: 5 });
  const { items } = await listing.page(await kv.get('app/cursors/start'));
  assert.deepEqual(
    items.map(([id]) => id),
    ['b0', 'b3', 'b6', 'b9', 'b12'],
  );
  assert.deepEqual((await space.keys({ limit: 3 }).page(await kv.get('app/cursors/key'))).items, ['b0', 'b1', 'b10']);
  await assert.rejects(listing.page('nonsense'), CursorError);
  assert.equal(await v1.by.start.count({ prefix: ['r1'] }), 83);
  const later = await v1.transaction((tx) => tx.by.start.list({ prefix: ['r0'], gt: ['r0', new Date(Date.UTC(2030, 0, 1, 4))], limit: 1 }));
  assert.equal(later[0]?.[0], 'b6');

  const v2 = indexed(space, { version: 2, indexes: { start, guest } });
  assert.deepEqual(await v2.migrate({ dryRun: true }), { errors: [] });
  await v2.migrate();
  assert.equal(await v2.by.guest.count({ key: 'g0' }), 36);
  assert.deepEqual(await v2.verify(), { records: 250, missing: 0, stale: 0, errors: [] });
}
