// Sends the changes of one customer's events to a browser, as server-sent events.
//
// The ID of each message is the revision from which to continue. A browser sends it back as Last-Event-ID when it
// reconnects. Revisions belong to the store, so that works after a restart, and on any instance of the relay.
import { KvError } from 'distrokv';
import type { Context } from 'hono';
import { streamSSE } from 'hono/streaming';
import { type Data, pageOfEvents, summaryOf } from './data.ts';

export function streamFeed(c: Context, data: Data, customer: string, token: string, stopping: AbortSignal): Response {
  if (c.req.method === 'HEAD') return c.body(null); // Nothing would read the stream, or end it.
  const lastId = c.req.header('last-event-id') ?? '';
  let from = /^\d{1,15}$/.test(lastId) ? Number(lastId) : undefined;

  c.header('x-accel-buffering', 'no'); // Otherwise, nginx holds the messages back until its buffer is full.
  return streamSSE(c, async (stream) => {
    const left = new AbortController();
    stream.onAbort(() => left.abort());
    const signal = AbortSignal.any([left.signal, stopping]);
    signal.addEventListener('abort', () => stream.abort()); // This ends a write to a browser that has stopped reading.

    async function send(event: string, id: number, value: unknown): Promise<void> {
      // A feed can stay open for days, and must not outlive its token.
      if ((await data.customers.get(customer))?.feedToken !== token) return left.abort();
      await stream.writeSSE({ event, id: String(id), data: JSON.stringify(value) });
    }

    async function follow(): Promise<void> {
      if (from === undefined) {
        const page = await pageOfEvents(data, customer);
        from = page.revision + 1;
        await send('snapshot', from, page.events);
      }
      // Several changes can share a revision, so a browser continues from the last one that it saw, and gets that again.
      for await (const change of data.events.watch({ prefix: [customer], from, signal })) {
        if (change.type === 'set') await send('change', change.revision, summaryOf([change.key, change.value]));
        else if (change.type === 'delete') await send('delete', change.revision, { id: change.key[1] });
        else console.error(change.error);
      }
    }

    // Proxies close a connection that stays silent.
    const heartbeat = setInterval(() => void stream.write(':\n\n'), 15_000);
    try {
      await stream.write('retry: 1000\n\n'); // A browser then reconnects after one second.
      await follow().catch((error: unknown) => {
        if (!(error instanceof KvError && error.code === 'compacted')) throw error;
        from = undefined; // The store no longer has the changes that the browser has missed, so start over.
        return follow();
      });
    } catch (error) {
      if (!signal.aborted) console.error(error); // The stream ends, and the browser reconnects.
    } finally {
      clearInterval(heartbeat);
    }
  });
}
