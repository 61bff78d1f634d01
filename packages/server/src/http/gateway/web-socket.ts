// The gateway over WebSocket, compatible with etcd's grpc-websocket-proxy. Messages carry the requests, and each
// response is one message. This is the only way for a browser to use a bidirectional stream, such as a watch that it
// keeps modifying.
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import type { HttpRequest, LongChunk } from '../../common/network/http-types.ts';
import type { Gateway } from './gateway.ts';
import { metadataOf } from './metadata.ts';

const NORMAL_CLOSURE = 1000;

/** Takes ownership of a connection that requests a WebSocket upgrade. */
export function serveWebSocket(gateway: Gateway, request: HttpRequest, incoming: IncomingMessage, socket: Duplex, head: Buffer): void {
  const upgrader = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: gateway.maxBodyBytes,
    handleProtocols: (protocols) => (protocols.has('Bearer') ? 'Bearer' : false),
  });
  upgrader.handleUpgrade(incoming, socket, head, (client) => {
    const metadata = metadataOf({ ...request.headers, authorization: tokenOf(request) });
    const call = gateway.open(request.path, { peer: request.peer ?? '', metadata }, messagesOf(client));
    // For errors such as an oversized message or invalid UTF-8, `ws` has already notified the client.
    client.on('error', () => undefined).on('close', () => call.cancel());
    sendResponses(client, call).catch(() => client.terminate());
  });
}

/**
 * Yields the client's messages, and pauses the socket while any are queued. Once the reader stops, messages are
 * discarded so that the close frame is still read.
 */
function messagesOf(client: WebSocket): AsyncIterable<Uint8Array> {
  const queue: Uint8Array[] = [];
  let wake = (): void => {};
  const onMessage = (data: Buffer): void => {
    queue.push(data);
    client.pause();
    wake();
  };
  client.on('message', onMessage).on('close', () => wake());
  return (async function* () {
    try {
      while (queue.length > 0 || client.readyState === client.OPEN) {
        if (queue.length > 0) yield* queue.splice(0);
        else {
          client.resume();
          await new Promise<void>((resolve) => (wake = resolve));
        }
      }
    } finally {
      client.off('message', onMessage).resume();
    }
  })();
}

async function sendResponses(client: WebSocket, responses: AsyncIterable<string | LongChunk>): Promise<void> {
  // Waiting for each send to complete provides backpressure.
  const send = (text: string, fin: boolean): Promise<unknown> => new Promise((resolve) => client.send(text.trimEnd(), { fin }, resolve));
  for await (const line of responses) {
    if (typeof line === 'string') await send(line, true);
    else for await (const piece of line.pieces()) await send(piece, piece.endsWith('\n'));
  }
  client.close(NORMAL_CLOSURE);
}

/**
 * Browsers cannot set headers on a WebSocket, so the token arrives as the subprotocol `Bearer, TOKEN` or as the cookie `token`. If
 * there are both, the cookie wins.
 */
function tokenOf({ headers }: HttpRequest): string | undefined {
  const [, cookie] = /(?:^|;\s*)token=([^;]+)/.exec(String(headers['cookie'] ?? '')) ?? [];
  const [, protocol = cookie] = /^Bearer,\s*(\S+)/.exec(String(headers['sec-websocket-protocol'] ?? '')) ?? [];
  return protocol === undefined ? undefined : `Bearer ${cookie ?? protocol}`;
}
