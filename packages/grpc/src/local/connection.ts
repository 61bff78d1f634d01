// The in-process counterpart of a connection. It routes a client call to its handler without encoding or parsing
// request headers.
import type { HeaderList, Stream } from '@distrokv/http2';
import type { Call as ClientCall } from '../client/call.ts';
import { UnaryCall as ClientUnaryCall } from '../client/unary-call.ts';
import type { Call, CallHost } from '../server/call.ts';
import { type CallRequest, trailersOnlyHeaders } from '../server/request.ts';
import type { Router } from '../server/router.ts';
import { StreamCall } from '../server/stream-call.ts';
import { UnaryCall } from '../server/unary-call.ts';
import { ReceivedMetadata } from '../wire/metadata.ts';
import { errorTrailers } from '../wire/trailers.ts';
import { ClientEnd, ServerEnd } from './stream.ts';
import { LocalUnaryCall } from './unary-call.ts';

export class LocalConnection {
  readonly host: CallHost;
  readonly #router: Router;
  /** Caches the requests of calls that have no metadata, by path. */
  readonly #requests = new Map<string, CallRequest>();

  constructor(host: CallHost, router: Router) {
    this.host = host;
    this.#router = router;
  }

  openStream(clientCall: ClientCall): Stream<ClientCall> {
    const request = this.requestOf(clientCall.method.path, clientCall.metadataHeaders);
    const serverEnd = new ServerEnd(clientCall, this.host.memory);
    const clientEnd = new ClientEnd(serverEnd);
    const serverCall = this.#serve(request, serverEnd, clientCall);
    clientEnd.serverCall = serverCall;
    if (serverCall === undefined)
      serverEnd.sendHeaders([...trailersOnlyHeaders, ...errorTrailers(this.#router.unimplementedError(request.path))], true);
    else if (serverCall instanceof StreamCall) serverCall.run();
    return clientEnd;
  }

  #serve(request: CallRequest, serverEnd: ServerEnd, caller: ClientCall): Call | undefined {
    const { route } = request;
    if (route === undefined) return undefined;
    if (route.kind !== 'unary') return new StreamCall(this.host, request, serverEnd, route);
    return caller instanceof ClientUnaryCall && caller.method.response === route.method.response
      ? new LocalUnaryCall(this.host, request, serverEnd, route, caller)
      : new UnaryCall(this.host, request, serverEnd, route);
  }

  /** The request has no timeout, because the client call enforces the deadline and cancels the server call. */
  requestOf(path: string, extra?: HeaderList): CallRequest {
    const cached = extra === undefined ? this.#requests.get(path) : undefined;
    if (cached !== undefined) return cached;
    const metadata = new ReceivedMetadata(extra ?? []);
    const request: CallRequest = {
      path,
      route: this.#router.find(path),
      client: this.#router.counts.client(metadata),
      metadata,
      timeoutMs: undefined,
      compression: 'identity',
      isPlainHttp: false,
      rejection: undefined,
    };
    if (extra === undefined) this.#requests.set(path, request);
    return request;
  }
}
