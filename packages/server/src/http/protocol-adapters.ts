// Adapts the requests and responses of node:http (HTTP/1.1) and of the gRPC server (HTTP/2) to the protocol-independent
// `HttpRequest` and `HttpResponse`.
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { utf8 } from '@distrokv/base';
import type { HttpExchange } from '@distrokv/grpc';
import { REFUSAL_MARKERS } from '@distrokv/proto';
import type { SocketStream } from './socket-stream.ts';
import type { HttpRequest, HttpResponse, LongChunk } from '../common/network/http-types.ts';

export function headWithoutUpgrade({ method, url, rawHeaders }: IncomingMessage): Buffer {
  const lines = [`${method} ${url} HTTP/1.1`];
  for (let i = 0; i < rawHeaders.length; i += 2)
    if (!/^(connection|upgrade|http2-settings)$/i.test(rawHeaders[i] as string)) lines.push(`${rawHeaders[i]}: ${rawHeaders[i + 1]}`);
  return Buffer.from(`${lines.join('\r\n')}\r\n\r\n`, 'latin1');
}

/** The part of node:http's parser that it has no public option for. Bun and Deno may have no such parser. */
interface ParsedConnection {
  readonly parser?: { onIncoming: (incoming: IncomingMessage & { readonly upgrade: boolean }, keepAlive: boolean) => number };
}

/** Tells the parser that the message has no body, and that the rest of the connection is not HTTP. */
const SKIP_BODY_AND_UPGRADE = 2;

/**
 * Makes node:http leave everything after the head of an upgrade request unparsed, so that the request can be parsed again.
 * Declining the upgrade with `shouldUpgradeCallback` would silently drop the requests that are pipelined behind it.
 */
export function stopAtUpgrades(connection: Duplex): void {
  const { parser } = connection as ParsedConnection;
  if (parser === undefined) return;
  const { onIncoming } = parser;
  parser.onIncoming = (incoming, keepAlive) => {
    const verdict = onIncoming(incoming, keepAlive);
    return incoming.upgrade ? SKIP_BODY_AND_UPGRADE : verdict;
  };
}

/**
 * Parses a request target. `//health`, which results from a base URL with a trailing slash, is read as the path
 * `/health` and not as a host name.
 */
function urlOf(target: string): URL | undefined {
  try {
    return new URL(target.replace(/^\/{2,}/, '/'), 'http://client');
  } catch {
    return undefined;
  }
}

export function fromHttp1Request(incoming: IncomingMessage, signal: AbortSignal): HttpRequest | undefined {
  const url = urlOf(incoming.url ?? '/');
  if (url === undefined) return undefined;
  const socket = incoming.socket as unknown as SocketStream;
  return {
    method: incoming.method ?? 'GET',
    path: url.pathname,
    query: url.searchParams,
    headers: incoming.headers,
    peer: socket.remoteAddress,
    isSecure: socket.encrypted,
    signal,
    abortOnHalfClose: () => socket.endWithInput(signal),
    body: (maxBytes) => bodyOf(incoming, maxBytes),
    chunks: () => chunksOf(incoming),
  };
}

/** Any unread part of the body is discarded, because destroying the request would also cut off the response. */
async function* chunksOf(incoming: IncomingMessage): AsyncGenerator<Uint8Array> {
  try {
    yield* incoming.iterator({ destroyOnReturn: false });
  } finally {
    incoming.resume();
  }
}

/**
 * Reads the body, or rejects with a RangeError if it exceeds `maxBytes`. The excess is read and discarded, because many
 * clients read the response only after sending the whole request.
 */
function bodyOf(incoming: IncomingMessage, maxBytes: number): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const rejectTooLarge = (): void => reject(new RangeError(`${REFUSAL_MARKERS['body-too-large']} ${maxBytes} bytes`));
    let chunks: Buffer[] = [];
    let bytes = 0;
    incoming.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes <= maxBytes) chunks.push(chunk);
      else if (chunks.length > 0) {
        chunks = [];
        rejectTooLarge();
      }
    });
    incoming.on('end', () => (bytes > maxBytes ? rejectTooLarge() : resolve(Buffer.concat(chunks))));
    incoming.on('error', reject);
  });
}

/** Returns the response headers, with Content-Length unless the body is streamed. */
function headersOf({ headers = {}, body = '' }: HttpResponse): Record<string, string | number> {
  return isStream(body) ? { ...headers } : { ...headers, 'content-length': Buffer.byteLength(body) };
}

function isLong(chunk: string | Uint8Array | LongChunk): chunk is LongChunk {
  return typeof chunk === 'object' && 'pieces' in chunk;
}

function isStream(body: HttpResponse['body']): body is AsyncIterable<string | Uint8Array | LongChunk> {
  return typeof body === 'object' && Symbol.asyncIterator in body;
}

export async function sendHttp1Response(outgoing: ServerResponse, response: HttpResponse): Promise<void> {
  const { status, body = '' } = response;
  outgoing.writeHead(status, headersOf(response));
  if (!isStream(body)) {
    outgoing.end(body);
    return;
  }
  // Some clients parse each HTTP chunk as one message. Node would merge short messages and split long ones, so this writes the
  // framing itself (RFC 9112 §7.1).
  const isChunked = outgoing.chunkedEncoding;
  outgoing.chunkedEncoding = false;
  for await (const chunk of body) {
    if (outgoing.destroyed) return;
    if (isChunked) {
      const size = isLong(chunk) ? await chunk.measure() : Buffer.byteLength(chunk);
      // An empty chunk would end the response.
      if (size === 0) continue;
      await write(outgoing, `${size.toString(16)}\r\n`);
    }
    for await (const piece of isLong(chunk) ? chunk.pieces() : [chunk]) {
      if (outgoing.destroyed) return;
      await write(outgoing, piece);
    }
    if (isChunked) await write(outgoing, '\r\n');
  }
  outgoing.chunkedEncoding = isChunked;
  outgoing.end();
}

/** Returns a promise if the caller must wait before it writes more. */
function write(outgoing: ServerResponse, data: string | Uint8Array): Promise<void> | undefined {
  if (outgoing.destroyed || outgoing.write(data)) return undefined;
  return new Promise((resolve) => {
    const resume = (): void => {
      outgoing.off('drain', resume).off('close', resume);
      resolve();
    };
    outgoing.on('drain', resume).on('close', resume);
  });
}

// --- HTTP/2 ---

/** Returns an empty string if the header is absent. */
export function headerValue({ headers }: HttpExchange, name: string): string {
  for (let i = 0; i < headers.length; i += 2) if (headers[i] === name) return headers[i + 1] as string;
  return '';
}

export function fromHttp2Request(exchange: HttpExchange): HttpRequest | undefined {
  const url = urlOf(headerValue(exchange, ':path'));
  if (url === undefined) return undefined;
  const headers: Record<string, string> = {};
  const list = exchange.headers;
  for (let i = 0; i < list.length; i += 2) {
    const name = list[i] as string;
    if (name.startsWith(':')) continue;
    const value = list[i + 1] as string;
    // The cookie header may be split into several fields (RFC 9113 §8.2.3).
    headers[name] = Object.hasOwn(headers, name) ? `${headers[name]}${name === 'cookie' ? '; ' : ', '}${value}` : value;
  }
  headers['host'] ??= headerValue(exchange, ':authority');
  return {
    method: headerValue(exchange, ':method'),
    path: url.pathname,
    query: url.searchParams,
    headers,
    peer: exchange.peer,
    isSecure: headerValue(exchange, ':scheme') === 'https',
    signal: exchange.signal,
    body: (maxBytes) => exchange.body(maxBytes),
    chunks: () => exchange.chunks(),
  };
}

export async function sendHttp2Response(exchange: HttpExchange, response: HttpResponse): Promise<void> {
  const { status, body = '' } = response;
  const headers = Object.entries(headersOf(response)).flatMap(([name, value]) => [name.toLowerCase(), String(value)]);
  const isBodiless = (!isStream(body) && body.length === 0) || headerValue(exchange, ':method') === 'HEAD';
  exchange.respond([':status', String(status), ...headers], isBodiless);
  if (isBodiless) return;
  const bytesOf = (part: string | Uint8Array): Uint8Array => (typeof part === 'string' ? utf8(part) : part);
  if (!isStream(body)) {
    exchange.send(bytesOf(body), true);
    return;
  }
  for await (const chunk of body)
    for await (const part of isLong(chunk) ? chunk.pieces() : [chunk]) if (!exchange.send(bytesOf(part), false)) await exchange.writable();
  exchange.send(new Uint8Array(0), true);
}
