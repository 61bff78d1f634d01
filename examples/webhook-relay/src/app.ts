// The HTTP API. A caller that gets no response, or a 503, can safely repeat any request.
import { isUtf8 } from 'node:buffer';
import { randomBytes, randomUUID } from 'node:crypto';
import { CursorError, IndexError, KvError, SchemaError, type Transaction } from 'distrokv';
import { Hono } from 'hono';
import { bearerAuth } from 'hono/bearer-auth';
import { bodyLimit } from 'hono/body-limit';
import { HTTPException } from 'hono/http-exception';
import { ZodError } from 'zod';
import { type Config, isAllowed } from './config.ts';
import { Customer, type Data, type Event, type EventKey, Id, pageOfEvents, summaryOf } from './data.ts';
import { streamFeed } from './feed.ts';
import type { Metrics } from './metrics.ts';

const MAX_BODY_BYTES = 64 * 1024;
const CustomerInput = Customer.pick({ email: true, url: true });

export function createApp(data: Data, config: Config, metrics: Metrics, stopping: AbortSignal): Hono {
  const { customers, events, deliveries } = data;
  const app = new Hono();

  // A browser's EventSource cannot send the header Authorization, so a feed has a token of its own in its URL.
  app.get('/feeds/:token', async (c) => {
    const [customer] = (await customers.by.feedToken.find(c.req.param('token'))) ?? fail(404, 'no such feed');
    return streamFeed(c, data, customer, stopping);
  });

  // Every route below needs the API token.
  app.use(bearerAuth({ token: config.API_TOKEN }));
  app.use(bodyLimit({ maxSize: MAX_BODY_BYTES, onError: () => fail(413, `the body exceeds ${MAX_BODY_BYTES} bytes`) }));

  app.put('/customers/:customer', async (c) => {
    const id = Id.parse(c.req.param('customer'));
    const input = CustomerInput.parse(parseJson(toText(await c.req.arrayBuffer())));
    if (!isAllowed(config, input.url)) fail(400, 'the url must have one of the ALLOWED_ORIGINS, and no user or password');
    const tokens = { secret: newToken(), feedToken: newToken() };
    return c.json(await customers.update(id, (old) => ({ ...tokens, ...old, ...input })));
  });

  // The caller chooses the ID of the event, by which the relay recognizes a duplicate.
  app.put('/customers/:customer/events/:event', async (c) => {
    const key = keyOf(c.req.param());
    const body = toText(await c.req.arrayBuffer());
    parseJson(body);
    const { event, isNew } = await events.transaction(async (tx) => {
      if ((await tx.in(customers).get(key[0])) === undefined) fail(404, 'no such customer');
      const old = await tx.get(key);
      if (old !== undefined && old.body !== body) fail(409, 'an event with this ID has another body');
      return { event: old ?? enqueue(tx, key, { body, receivedAt: new Date().toISOString() }), isNew: old === undefined };
    });
    return c.json(summaryOf([key, event]), isNew ? 202 : 200);
  });

  app.post('/customers/:customer/events/:event/retry', async (c) => {
    const key = keyOf(c.req.param());
    const event = await events.transaction(async (tx) => {
      const old = (await tx.get(key)) ?? fail(404, 'no such event');
      return old.status === 'failed' ? enqueue(tx, key, old) : old;
    });
    return c.json(summaryOf([key, event]));
  });

  app.get('/customers/:customer/events', async (c) => {
    return c.json(await pageOfEvents(data, Id.parse(c.req.param('customer')), c.req.query('cursor')));
  });

  app.get('/metrics', async (c) => c.text(await metrics.registry.metrics(), 200, { 'content-type': metrics.registry.contentType }));

  app.onError((error, c) => {
    if (error instanceof HTTPException) return error.getResponse();
    if (error instanceof ZodError || error instanceof SchemaError) return c.json({ error: 'invalid input', issues: error.issues }, 400);
    if (error instanceof CursorError) return c.json({ error: 'invalid cursor' }, 400);
    if (error instanceof IndexError && error.kind === 'duplicate')
      return c.json({ error: `another customer has this ${error.index}` }, 409);
    console.error(error);
    if (error instanceof KvError && (error.retryable || error.maybeApplied)) return c.json({ error: 'repeat the request later' }, 503);
    return c.json({ error: 'internal error' }, 500);
  });

  /** Stores the event and its job in one transaction, so that no crash can leave one without the other. */
  function enqueue(tx: Transaction<Event, EventKey>, key: EventKey, { body, receivedAt }: Pick<Event, 'body' | 'receivedAt'>): Event {
    const event: Event = { customer: key[0], body, receivedAt, status: 'pending', jobId: randomUUID() };
    tx.set(key, event);
    tx.send(deliveries, key, { id: event.jobId, group: event.customer }); // The jobs of a group run in order.
    return event;
  }

  return app;
}

function keyOf({ customer, event }: { customer: string; event: string }): EventKey {
  return [Id.parse(customer), Id.parse(event)];
}

function newToken(): string {
  return randomBytes(24).toString('base64url');
}

function toText(body: ArrayBuffer): string {
  return isUtf8(body) ? new TextDecoder().decode(body) : fail(400, 'the body is not UTF-8');
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return fail(400, 'the body is not JSON');
  }
}

function fail(status: 400 | 404 | 409 | 413, error: string): never {
  throw new HTTPException(status, { res: Response.json({ error }, { status }) });
}
