// Implements `dashboard`. The member that runs the store serves the dashboard on its private socket, whether it is in the
// application or in this process. This command puts a loopback port in front of that socket, and guards it (gate.ts).
import { once } from 'node:events';
import { type IncomingMessage, type ServerResponse, createServer, request as createRequest } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { EMPTY, messageOf } from '@distrokv/base';
import { createNodeEnv } from '@distrokv/env';
import { isRefusalText } from '@distrokv/proto';
import { READ_ONLY_HEADER, SocketStream, isDashboardWrite } from '@distrokv/server';
import { aborted, stopSignal } from '../client/stop-signal.ts';
import { FEATURE_LEVEL_ADVICE } from '../data-dir/advice.ts';
import type { NamedStore } from '../data-dir/flag.ts';
import type { CommandVisit } from '../data-dir/command-visit.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { Gate, refusal } from './gate.ts';

const FORWARDED_HEADERS = ['authorization', 'content-type', 'content-length', 'grpc-metadata-count', READ_ONLY_HEADER] as const;
const { timers } = createNodeEnv();

export interface DashboardOptions {
  readonly readOnly: boolean;
  /** With 0, the system picks one. */
  readonly port: number;
}

export async function runDashboard(host: Host, store: NamedStore, { readOnly, port }: DashboardOptions): Promise<void> {
  const visit = await store.visit();
  await visit.open();
  const signal = stopSignal(host);
  const address = (): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}/?ticket=${gate.ticket}#keys`;
  const gate: Gate = new Gate(() => host.stdout.write(`A browser has opened that address. For another browser, use ${address()}\n`));
  const server = createServer((request, response) => {
    const verdict = gate.check(request);
    if ('status' in verdict) return respond(response, verdict);
    if (readOnly && isDashboardWrite(verdict.path))
      return respond(response, refusal(403, 'The dashboard is read-only because it was started with --read-only.'));
    // The page then offers no changes.
    if (readOnly) request.headers[READ_ONLY_HEADER] = '1';
    forward(visit, verdict.path, request, response).catch((error: unknown) => {
      if (response.headersSent) response.destroy();
      else respond(response, refusal(503, `The store is unavailable: ${messageOf(error)}`));
    });
  });
  await once(server.listen(port, '127.0.0.1'), 'listening').catch((cause: unknown) => {
    throw new CommandError('failed', `cannot listen on 127.0.0.1: ${messageOf(cause)}`, { cause });
  });
  host.stdout.write(`The dashboard of ${store.path} is at ${address()}\nPress Ctrl-C to stop it.\n`);
  await aborted(signal);
  server.close();
  server.closeAllConnections();
}

/** Proxies a request to the store. `visit` is this command's access to the store, through whichever process runs its member. */
async function forward(visit: CommandVisit, path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const browserGone = new AbortController();
  response.on('close', () => browserGone.abort());
  const answer = await ask(visit, path, request, browserGone.signal);
  const { statusCode: status = 502 } = answer;
  // These headers describe the store's connection and the length of its body, which may be replaced below.
  const { connection: _, 'transfer-encoding': __, 'content-length': ___, ...headers } = answer.headers;
  response.writeHead(status, headers);
  if (status < 400) return pipeline(answer, response);
  const body = await text(answer);
  response.end(isRefusalText(body, 'feature-level-held') ? JSON.stringify({ message: FEATURE_LEVEL_ADVICE }) : body);
}

/** Sends a request on a new connection, so that it reaches the process that runs the member now, even after a handover. */
async function ask(visit: CommandVisit, path: string, original: IncomingMessage, signal: AbortSignal): Promise<IncomingMessage> {
  const stream = new SocketStream(await visit.connect(), EMPTY, timers);
  const request = createRequest({ method: original.method, path, createConnection: () => stream, signal });
  request.setHeader('host', 'localhost');
  for (const name of FORWARDED_HEADERS) if (original.headers[name] !== undefined) request.setHeader(name, original.headers[name]);
  original.pipe(request);
  return new Promise((resolve, reject) => request.on('response', resolve).on('error', reject));
}

function respond(response: ServerResponse, { status, body }: { readonly status: number; readonly body: object }): void {
  response.writeHead(status, { 'content-type': 'application/json', 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' });
  response.end(JSON.stringify(body));
}
