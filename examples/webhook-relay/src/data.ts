// What the relay stores: customers, their events, and a job for each event that is still to be delivered.
import { type Store, indexed, strict, tuple } from 'distrokv';
import { z } from 'zod';

export const Id = z.string().regex(/^[\w-]{1,64}$/);

export const Customer = z.object({
  email: z.email().max(254),
  url: z.url({ protocol: /^https?$/ }).max(2000),
  /** Signs the deliveries. */
  secret: z.string(),
  /** The previous secret, which also signs them for a while. */
  replaced: z.object({ secret: z.string(), untilMs: z.number() }).optional(),
  /** Lets a browser follow this customer's events, and do nothing else. */
  feedToken: z.string(),
  /** Set once the receiver has responded with 410, by which it asks for no more deliveries. */
  isDisabled: z.boolean().optional(),
});
export type Customer = z.infer<typeof Customer>;

const Event = z.object({
  customer: Id,
  /** The text that was received, so that it is delivered unchanged. */
  body: z.string(),
  receivedAt: z.iso.datetime(),
  status: z.enum(['pending', 'delivered', 'failed']),
  /** The customer sees this text, so it must not describe the relay's network or store. */
  error: z.string().optional(),
  /** Only this job may change the status. An earlier job of the same event may still be among the dead ones. */
  jobId: z.string(),
});
export type Event = z.infer<typeof Event>;

const EventKey = z.tuple([Id, Id]);
export type EventKey = [customer: string, event: string];

export async function openData(kv: Store) {
  const customers = indexed(kv.space('customers/', strict(Customer)), {
    version: 1,
    indexes: {
      email: { key: (customer) => customer.email.toLowerCase(), unique: true },
      feedToken: { key: (customer) => customer.feedToken, unique: true },
    },
  });
  const events = indexed(kv.space('events/', strict(Event), tuple<EventKey>()), {
    version: 1,
    indexes: { time: { key: (event) => [event.customer, event.receivedAt] } },
  });
  const deliveries = kv.queue('queues/deliveries', strict(EventKey));
  await Promise.all([customers.migrate(), events.migrate()]);
  return { customers, events, deliveries };
}
export type Data = Awaited<ReturnType<typeof openData>>;

/** What the API and the feed show of an event. */
export function summaryOf([[, id], { receivedAt, status, error }]: [EventKey, Event]) {
  return { id, receivedAt, status, error };
}

/** Reads a page of a customer's events, with the newest first. */
export async function pageOfEvents({ events }: Data, customer: string, cursor?: string) {
  const page = await events.by.time.list({ prefix: [customer], reverse: true, limit: 20 }).page(cursor);
  return { events: page.items.map(summaryOf), cursor: page.cursor, revision: page.revision };
}
