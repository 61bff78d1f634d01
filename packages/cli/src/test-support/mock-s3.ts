// Loopback servers for the S3 client's tests. They reproduce failures and API variations that a real store cannot be
// made to show.
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import { type AddressInfo, type Socket, connect } from 'node:net';
import type { TestContext } from 'node:test';

// Set here too, in case a test file is run without `npm test`.
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

export const KEYS = { AWS_ACCESS_KEY_ID: 'test-key', AWS_SECRET_ACCESS_KEY: 'test-secret' } as const;

export interface Received {
  readonly method: string;
  /** The path as it was sent, without the query string. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
  /** `accessKey` and `region` are parsed from the request's signature. */
  readonly accessKey: string | undefined;
  readonly region: string | undefined;
}

export interface Mock {
  readonly url: string;
  readonly received: Received[];
}

export type Handler = (request: Received, response: http.ServerResponse) => unknown;

/** Serves until the test ends. Without a handler, every request succeeds with an empty body. */
export async function serve(t: TestContext, handle: Handler = (_, response) => response.end(), tls?: https.ServerOptions): Promise<Mock> {
  const received: Received[] = [];
  const listener: http.RequestListener = (message, response) => {
    const chunks: Buffer[] = [];
    message.on('data', (chunk: Buffer) => chunks.push(chunk));
    message.on('end', () => {
      const { method = '', url = '', headers } = message;
      const [path = '', query] = url.split('?');
      const [, accessKey, region] = /Credential=([^/]+)\/\d+\/([^/]+)/.exec(headers.authorization ?? '') ?? [];
      const request = { method, path, query: new URLSearchParams(query), headers, body: Buffer.concat(chunks), accessKey, region };
      received.push(request);
      handle(request, response);
    });
  };
  const port = await listen(t, tls === undefined ? http.createServer(listener) : https.createServer(tls, listener));
  return { url: `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`, received };
}

export interface MockProxy {
  readonly address: string;
  /** The target of each CONNECT request. */
  readonly tunnels: string[];
}

/** A proxy that requires `userAndPassword`, and connects only to loopback. */
export async function serveProxy(t: TestContext, userAndPassword: string): Promise<MockProxy> {
  const tunnels: string[] = [];
  const server = http.createServer().on('connect', ({ url = '', headers }: http.IncomingMessage, client: Socket) => {
    tunnels.push(url);
    if (headers['proxy-authorization'] !== `Basic ${btoa(userAndPassword)}`) return void client.end('HTTP/1.1 407 No\r\n\r\n');
    const target = connect(Number(url.split(':')[1]), '127.0.0.1', () => client.write('HTTP/1.1 200 OK\r\n\r\n'));
    target.on('error', () => client.destroy());
    client.on('close', () => target.destroy());
    client.pipe(target).pipe(client);
  });
  return { address: `127.0.0.1:${await listen(t, server)}`, tunnels };
}

async function listen(t: TestContext, server: http.Server | https.Server): Promise<number> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => sockets.add(socket.on('error', () => {})));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

export function fail(response: http.ServerResponse, status: number, code: string, elements: string = ''): void {
  response.writeHead(status).end(`<Error><Code>${code}</Code>${elements}</Error>`);
}

/**
 * Builds a listing response. A key that ends in a slash becomes a common prefix. Pass `true` as `token` for a truncated
 * page without a continuation token.
 */
export function listing(keys: readonly string[], token: string | boolean = false): string {
  const entries = keys.map((key) =>
    key.endsWith('/') ? `<CommonPrefixes><Prefix>${key}</Prefix></CommonPrefixes>` : `<Contents><Key>${key}</Key><Size>1</Size></Contents>`,
  );
  const next = typeof token === 'string' ? `<NextContinuationToken>${token}</NextContinuationToken>` : '';
  return `<ListBucketResult><IsTruncated>${token !== false}</IsTruncated>${next}${entries.join('')}</ListBucketResult>`;
}
