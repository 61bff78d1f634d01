// The HTTP API. A caller that gets no response, or a 502, 503 or 504, can safely repeat any request.
import { isUtf8 } from 'node:buffer';
import { randomBytes, randomUUID } from 'node:crypto';
import { CursorError, IndexError, KvError, type Transaction } from 'distrokv';
import { Hono } from 'hono';
import { bearerAuth } from 'hono/bearer-auth';
import { bodyLimit } from 'hono/body-limit';
import { HTTPException } from 'hono/http-exception';
import { ZodError, z } from 'zod';
import { type Config, isAllowed } from './config.ts';
import { Customer, type Data, type Event, type EventKey, Id, pageOfEvents, summaryOf } from './data.ts';
import { streamFeed } from './feed.ts';
import type { Metrics } from './metrics.ts';
import { newSecret, withNewSecret } from './secrets.ts';

const MAX_BODY_BYTES = 64 * 1024;
const CustomerInput = Customer.pick({ email: true, url: true });
const SecretInput = z.object({ replaces: z.string() });

export function createApp(data: Data, config: Config, metrics: Metrics, stopping: AbortSignal): Hono {
  const { customers, events, deliveries } = data;
  const app = new Hono();

  // A browser's EventSource cannot send the header Authorization, so a feed has a token of its own in its URL.
  app.get('/feeds/:token', async (c) => {
    const token = c.req.param('token');
    const [customer] = (await customers.by.feedToken.find(token)) ?? fail(404, 'no such feed');
    return streamFeed(c, data, customer, token, stopping);
  });

  // Prometheus gets a token of its own, because the API token can read every secret.
  app.get('/metrics', bearerAuth({ token: [config.API_TOKEN, config.METRICS_TOKEN].filter((each) => each !== undefined) }), async (c) => {
    return c.text(await metrics.registry.metrics(), 200, { 'content-type': metrics.registry.contentType });
  });

  // Every route below needs the API token.
  app.use(bearerAuth({ token: config.API_TOKEN }));
  app.use(bodyLimit({ maxSize: MAX_BODY_BYTES, onError: () => fail(413, `the body exceeds ${MAX_BODY_BYTES} bytes`) }));

  app.put('/customers/:customer', async (c) => {
    const id = Id.parse(c.req.param('customer'));
    const input = CustomerInput.parse(parseJson(toText(await c.req.arrayBuffer())));
    if (!isAllowed(config, input.url)) fail(400, 'the url must have one of the ALLOWED_ORIGINS, and no user or password');
    const tokens = { secret: newSecret(), feedToken: newToken() };
    return c.json(shown(await customers.update(id, (old) => ({ ...tokens, ...old, ...input, isDisabled: false }))));
  });

  // The caller names the secret to replace. Otherwise, a repeated request would discard the one that the receiver still uses.
  app.post('/customers/:customer/secret', async (c) => {
    const { replaces } = SecretInput.parse(parseJson(toText(await c.req.arrayBuffer())));
    const customer = await customers.update(Id.parse(c.req.param('customer')), (old = fail(404, 'no such customer')) => {
      if (replaces === old.secret) return withNewSecret(old);
      return replaces === old.replaced?.secret ? old : fail(409, 'the customer has another secret');
    });
    return c.json(shown(customer));
  });

  app.post('/customers/:customer/feed-token', async (c) => {
    const id = Id.parse(c.req.param('customer'));
    return c.json(shown(await customers.update(id, (old = fail(404, 'no such customer')) => ({ ...old, feedToken: newToken() }))));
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

  app.onError((error, c) => {
    if (error instanceof HTTPException) return error.getResponse();
    if (error instanceof ZodError) return c.json({ error: 'invalid input', issues: error.issues }, 400);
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

/** What the API shows of a customer. */
function shown({ email, url, secret, feedToken }: Customer) {
  return { email, url, secret, feedToken };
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
