// Gives each test a relay on a store in memory, and a real HTTP server that receives its deliveries.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { memoryStore } from 'distrokv/testing';
import { createApp } from '../src/app.ts';
import { Config } from '../src/config.ts';
import { openData } from '../src/data.ts';
import { createMetrics } from '../src/metrics.ts';
import { startWorker } from '../src/worker.ts';

export interface Delivery {
  /** The ID of the event, without that of its customer. */
  readonly id: string;
  readonly headers: Record<string, string>;
  readonly body: string;
}

export async function setUp(
  t: TestContext,
  respond: (response: ServerResponse, delivery: Delivery) => void = (response) => response.end(),
) {
  const received: Delivery[] = [];
  const receiver = createServer((request, response) => {
    void text(request).then((body) => {
      const delivery = {
        id: String(request.headers['webhook-id']).replace(/.*:/, ''),
        headers: request.headers as Record<string, string>,
        body,
      };
      received.push(delivery);
      respond(response, delivery);
    });
  });
  await once(receiver.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;

  const config = Config.parse({
    API_TOKEN: 'the-token-of-the-tests',
    METRICS_TOKEN: 'the-token-of-prometheus',
    ALLOWED_ORIGINS: url,
    ATTEMPTS: 2,
    TIMEOUT_SECONDS: 600,
  });
  const kv = await memoryStore({ onWarning() {} });
  const data = await openData(kv);
  const metrics = createMetrics(data);
  const stopping = new AbortController();
  const app = createApp(data, config, metrics, stopping.signal);
  t.after(async () => {
    stopping.abort();
    receiver.close().closeAllConnections();
    await kv.close();
  });

  /** A string is sent as it is, and any other body as JSON. */
  async function call(method: string, path: string, body?: unknown) {
    const headers = { authorization: `Bearer ${config.API_TOKEN}` };
    return app.request(path, { method, headers, body: typeof body === 'string' || body instanceof Blob ? body : JSON.stringify(body) });
  }

  async function addCustomer(id: string) {
    const response = await call('PUT', `/customers/${id}`, { email: `${id}@example.com`, url });
    assert.equal(response.status, 200);
    return (await response.json()) as { secret: string; feedToken: string };
  }

  const send = async (customer: string, id: string, body: unknown = {}) =>
    (await call('PUT', `/customers/${customer}/events/${id}`, body)).status;
  const work = () => startWorker(data, config, metrics, stopping.signal);
  const untilStatus = (customer: string, id: string, status: string) =>
    until(async () => (await data.events.get([customer, id]))?.status === status);
  return { app, kv, data, config, url, received, call, addCustomer, send, work, untilStatus };
}

export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  for (const deadline = Date.now() + 120_000; !(await condition()); await sleep(10)) assert.ok(Date.now() < deadline, 'timed out');
}

/** Returns a function that reads the next message of a feed. */
export function messagesOf({ body }: Response) {
  assert.ok(body);
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let buffer = '';
  return async () => {
    for (;;) {
      const match = /event: (.*)\ndata: (.*)\nid: (.*)\n\n/.exec(buffer);
      if (match !== null) {
        const [whole, event = '', data = '', id = ''] = match;
        buffer = buffer.slice(match.index + whole.length);
        return { event, id, data: JSON.parse(data) as { id: string; status?: string } };
      }
      buffer += (await reader.read()).value ?? assert.fail('the feed has ended');
    }
  };
}
