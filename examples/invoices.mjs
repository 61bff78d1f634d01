// Validated records: an ordinary one, one with a date, and one with an amount of money.
//
// Run it with `node examples/invoices.mjs`, after `npm run build` has installed Zod and decimal.js.
import { Decimal } from 'decimal.js';
import { SchemaError, open, strict } from 'distrokv';
import { z } from 'zod';

const kv = await open('./invoices.distrokv');

// A write stores the schema's output, so it adds the default, and drops a field that the schema does not know.
const Customer = z.object({ email: z.email(), plan: z.enum(['free', 'pro']).default('free') });
const customers = kv.space('customers/', strict(Customer));
const form = { email: 'ada@example.com', password: 'correct horse' };
await customers.set('ada', form);
console.log(`Stored: ${await kv.get('customers/ada')}`);

try {
  await customers.set('bob', { email: 'bob at home' });
} catch (error) {
  if (!(error instanceof SchemaError)) throw error;
  console.log(`Rejected: ${error.issues[0].message}`);
}

// JSON stores a date as text, which this schema turns back into a date.
const Reminder = z.object({ customer: z.string(), due: z.coerce.date() });
const reminders = kv.space('reminders/', strict(Reminder));
await reminders.set('1', { customer: 'ada', due: new Date('2030-03-01T09:00:00Z') });
console.log(`Due: ${(await reminders.get('1')).due.toUTCString()}`);

// A Decimal is not plain data, so `encode` turns it back into the text that the schema takes.
const Invoice = z.object({ customer: z.string(), total: z.string().transform((text) => new Decimal(text)) });
const invoices = kv.space('invoices/', strict(Invoice, { encode: (invoice) => ({ ...invoice, total: invoice.total.toString() }) }));
await invoices.set('1', { customer: 'ada', total: new Decimal('19.90') });
const { total } = await invoices.update('1', (invoice) => ({ ...invoice, total: invoice.total.plus('4.95') }));
console.log(`With shipping: ${total.toFixed(2)}`);

await kv.close();
