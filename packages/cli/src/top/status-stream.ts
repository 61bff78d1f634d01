// Reads a member's stream of cluster status events. It is the newline-delimited JSON that the dashboard also reads.
import http from 'node:http';
import https from 'node:https';
import { messageOf } from '@distrokv/base';
import { parseEndpoint } from '@distrokv/client';
import { httpsOptions, socketPathOf } from '@distrokv/env';
import type { StatusEvent } from '@distrokv/pictures';
import type { Connection } from '../client/globals.ts';
import { CommandError } from '../errors.ts';
import { linesOf } from '../lines.ts';

/** The approximate limit on how much of a non-streaming response body is kept. */
const MAX_ERROR_BYTES = 4096;
/** A healthy member sends an event every second. */
const IDLE_TIMEOUT_MS = 5000;

/**
 * Yields status events until `signal` aborts. Throws CommandError if the request fails or the member disconnects, and
 * ClientError `invalid-endpoint` if the endpoint is malformed.
 */
export async function* statusEvents(
  connection: Connection,
  endpoint: string,
  signal: AbortSignal,
): AsyncGenerator<StatusEvent, void, undefined> {
  const token = connection.token ?? (await authenticate(connection, endpoint, signal));
  const response = await sendRequest(
    connection,
    endpoint,
    '/dashboard/stream',
    { ...(token !== undefined && { authorization: token }) },
    signal,
  );
  if (response.statusCode === 404)
    throw new CommandError(
      'failed',
      `${endpoint} does not serve the dashboard: it runs with --dashboard=off, or is etcd or an older version of DistroKV`,
    );
  if (response.statusCode !== 200) throw new CommandError('failed', `${endpoint}: ${parseErrorMessage(await readBody(response))}`);
  try {
    for await (const line of linesOf(response as AsyncIterable<Uint8Array>)) if (line.endsWith('\n')) yield JSON.parse(line) as StatusEvent;
  } catch (error) {
    throw noResponseError(endpoint, error);
  }
  if (!signal.aborted) throw new CommandError('failed', `${endpoint} closed the connection`);
}

function noResponseError(endpoint: string, error: unknown): CommandError {
  return new CommandError('failed', `${endpoint} is not responding: ${messageOf(error)}`, { cause: error });
}

async function authenticate(connection: Connection, endpoint: string, signal: AbortSignal): Promise<string | undefined> {
  const { username: name, password } = connection;
  if (name === undefined) return undefined;
  const response = await sendRequest(connection, endpoint, '/v3/auth/authenticate', {}, signal, JSON.stringify({ name, password }));
  const text = await readBody(response);
  if (response.statusCode !== 200) throw new CommandError('failed', `${endpoint}: ${parseErrorMessage(text)}`);
  return (JSON.parse(text) as { token: string }).token;
}

function sendRequest(
  { tls }: Connection,
  endpoint: string,
  path: string,
  headers: Readonly<Record<string, string>>,
  signal: AbortSignal,
  body?: string,
): Promise<http.IncomingMessage> {
  const target = parseEndpoint(endpoint);
  // The lookahead keeps the host of "localhost:2379" from being taken for a scheme.
  const [, scheme = tls ? 'https' : 'http'] = /^\s*(\w+):(?!\d)/.exec(endpoint) ?? [];
  const socketPath = socketPathOf(target);
  const url = new URL(path, `${scheme.endsWith('s') ? 'https' : 'http'}://${socketPath === undefined ? target : 'localhost'}`);
  const method = body === undefined ? 'GET' : 'POST';
  const options = { method, headers, signal, timeout: IDLE_TIMEOUT_MS, ...(socketPath !== undefined && { socketPath }) };
  return new Promise((resolve, reject) => {
    const request =
      url.protocol === 'https:'
        ? https.request(url, { ...options, ...httpsOptions(tls ?? {}, url) }, resolve)
        : http.request(url, options, resolve);
    request.on('timeout', () => request.destroy(new Error(`no data received for ${IDLE_TIMEOUT_MS / 1000} s`)));
    request.on('error', (error) => reject(noResponseError(endpoint, error)));
    request.end(body);
  });
}

async function readBody(response: http.IncomingMessage): Promise<string> {
  let text = '';
  for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) if (text.length < MAX_ERROR_BYTES) text += chunk;
  return text;
}

function parseErrorMessage(text: string): string {
  try {
    const { error, message } = JSON.parse(text) as { error?: string; message?: string };
    return error ?? message ?? text;
  } catch {
    return text.trim();
  }
}
