// etcd's JSON gateway (grpc-gateway): `POST /v3/kv/range` and the other `/v3/` routes.
//
// Each JSON request is transcoded to protobuf and passed to the gRPC server as an in-process call. It therefore runs
// through the same handlers, authentication and limits as any gRPC call. Responses are transcoded back, and gRPC status
// codes are mapped to HTTP statuses. Transcoding is driven by the protobuf descriptors (schema.ts) and creates no
// intermediate objects.
//
// A streaming method returns one line of JSON per response. Large responses are encoded in time slices, so that they do
// not block the event loop.
import type { Env } from '@distrokv/env';
import { GrpcError, type LocalCall, type LocalServer, StatusCode } from '@distrokv/grpc';
import { latin1 } from '@distrokv/mvcc';
import { needsBrokenConnection } from '../../common/network/clients.ts';
import { brokenBody } from '../../common/network/http-responses.ts';
import type { HttpHandler, HttpRequest, HttpResponse } from '../../common/network/http-types.ts';
import { runInSlices } from '../../common/scheduling/time-slices.ts';
import { JsonToWire } from './json-to-wire.ts';
import { checkValueCount, skipSpace } from './json-syntax.ts';
import { metadataOf, userAgentOf } from './metadata.ts';
import { splitRequests } from './request-splitter.ts';
import { canLastIndefinitely, routes } from './routes.ts';
import { type MessageSchema, type MethodSchema, methodSchema } from './schema.ts';
import { type GatewayCaller, StreamCall } from './stream-call.ts';
import { WireBuffer } from './wire-buffer.ts';
import { isLarge, jsonOf, jsonParts } from './wire-to-json.ts';

/** The headers of a successful response. etcd sends the second one too. */
const successHeaders = {
  'content-type': 'application/json',
  'grpc-metadata-content-type': 'application/grpc',
};
const errorHeaders = { 'content-type': 'application/json' };

/** The HTTP mapping of google/rpc/code.proto. All other codes map to 500. */
const statuses: Partial<Record<number, number>> = {
  [StatusCode.ok]: 200,
  [StatusCode.cancelled]: 499,
  [StatusCode['invalid-argument']]: 400,
  [StatusCode['deadline-exceeded']]: 504,
  [StatusCode['not-found']]: 404,
  [StatusCode['already-exists']]: 409,
  [StatusCode['permission-denied']]: 403,
  [StatusCode.unauthenticated]: 401,
  [StatusCode['resource-exhausted']]: 429,
  [StatusCode['failed-precondition']]: 400,
  [StatusCode.aborted]: 409,
  [StatusCode['out-of-range']]: 400,
  [StatusCode.unimplemented]: 501,
  [StatusCode.unavailable]: 503,
};

/** Receives the result of a unary call: the HTTP status and the JSON body, which is chunked if it is large. */
type OnResponse = (status: number, json: string | AsyncIterable<string>, wwwAuthenticate?: string) => void;

/** JSON requests as Latin-1 strings, with one character per byte. */
type Requests = AsyncIterable<string> | Iterable<string>;

export class Gateway {
  readonly #server: LocalServer;
  readonly #env: Env;
  readonly #wire = new WireBuffer();
  readonly #json = new JsonToWire(this.#wire);

  constructor(server: LocalServer, env: Env) {
    this.#server = server;
    this.#env = env;
  }

  /** The size limit of a request body. It is twice the gRPC limit, to allow for base64, field names and whitespace. */
  get maxBodyBytes(): number {
    return 2 * this.#server.maxReceiveBytes;
  }

  readonly handler: HttpHandler = (request) => {
    const path = request.path.replace(/^\/v3beta\//, '/v3/');
    if (path !== '/v3' && !path.startsWith('/v3/')) return undefined;
    const method = routes.get(path);
    if (method === undefined) return errorResponse(new GrpcError('not-found', 'Not Found'));
    if (request.method !== 'POST') return errorResponse(new GrpcError('unimplemented', 'Method Not Allowed'));
    return this.#serve(method, request);
  };

  /** Starts a unary call. `method` is a gRPC path. Returns a function that cancels the call. */
  #call(method: string, body: Uint8Array, { peer, metadata }: GatewayCaller, onResponse: OnResponse): () => void {
    const { request, response } = methodSchema(method);
    let responseBytes: Uint8Array | undefined;
    let call: LocalCall | undefined;
    const caller = {
      headers: metadata,
      onMessage: (message: Uint8Array): boolean => {
        responseBytes = message;
        // A large response counts as unsent until `writable` is called, which happens when its JSON has been streamed.
        return !isLarge(message);
      },
      onEnd: (error: GrpcError | undefined): void => {
        if (error !== undefined && breaksConnection(error, metadata)) onResponse(httpStatus(error), brokenBody);
        else if (error !== undefined || responseBytes === undefined)
          respondWithError(error ?? new GrpcError('internal', 'empty response'), onResponse);
        else if (!isLarge(responseBytes)) onResponse(200, jsonOf(response, responseBytes));
        else
          onResponse(
            200,
            this.#streamJson(response, responseBytes, () => call?.writable()),
          );
      },
    };
    try {
      const message = this.#translate(request, latin1(body));
      call = this.#server.callLocally(method, peer, caller);
      call.send(message, true);
      return () => call?.cancel();
    } catch (error) {
      respondWithError(error, onResponse);
      return () => undefined;
    }
  }

  /**
   * Starts the call at a gateway path for a WebSocket, whose messages are `chunks`. Every failure is reported as the
   * last response.
   */
  open(path: string, caller: GatewayCaller, chunks: AsyncIterable<Uint8Array>): StreamCall {
    const method = routes.get(path.replace(/^\/v3beta\//, '/v3/'));
    if (method === undefined) {
      const call = new StreamCall(this.#server, path, caller, { message: () => '', error: errorJson });
      call.fail(new GrpcError('not-found', 'Not Found'));
      return call;
    }
    const call = this.#streamCall(method, caller);
    this.#forward(splitRequests(chunks, this.maxBodyBytes), methodSchema(method), call).catch((error) => call.fail(grpcError(error)));
    return call;
  }

  #streamCall(method: string, caller: GatewayCaller): StreamCall {
    const { response, isUnary } = methodSchema(method);
    const message = (bytes: Uint8Array): string => (isUnary ? jsonOf(response, bytes) : `{"result":${jsonOf(response, bytes)}}\n`);
    return new StreamCall(this.#server, method, caller, { message, error: isUnary ? errorJson : errorChunk });
  }

  /** Forwards requests as they arrive, no faster than the handler reads them. Rejects at the first invalid request. */
  async #forward(requests: Requests, { request, isSingleRequest }: MethodSchema, call: StreamCall): Promise<void> {
    for await (const text of requests) {
      call.send(this.#translate(request, text), isSingleRequest);
      if (isSingleRequest) return;
      await call.consumed();
      await runInSlices(this.#env, yieldOnce(), undefined);
      if (call.isEnded) return;
    }
    if (!isSingleRequest) call.endRequests();
  }

  async #serve(method: string, request: HttpRequest): Promise<HttpResponse> {
    const caller = { peer: request.peer ?? '', metadata: metadataOf(request.headers) };
    const schema = methodSchema(method);
    if (canLastIndefinitely(method)) request.abortOnHalfClose?.();
    if (!schema.isSingleRequest) return this.#stream(method, caller, request, splitRequests(request.chunks(), this.maxBodyBytes));
    let body: Uint8Array;
    try {
      body = await request.body(this.maxBodyBytes);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return errorResponse(new GrpcError('resource-exhausted', error.message));
    }
    if (!schema.isUnary) return this.#stream(method, caller, request, [latin1(body)]);
    return new Promise((resolve) => {
      const cancel = this.#call(method, body, caller, (status, json, wwwAuthenticate) => {
        const headers = status === 200 ? successHeaders : errorHeaders;
        resolve({
          status,
          isGrpcStatus: true,
          headers: { ...headers, ...(wwwAuthenticate && { 'www-authenticate': wwwAuthenticate }) },
          body: json,
        });
      });
      request.signal.addEventListener('abort', cancel);
    });
  }

  /**
   * Transcodes a JSON body to a framed gRPC message, which is valid until the next call. An empty body is an empty
   * message. As in etcd, anything after the first JSON value is ignored.
   */
  #translate(schema: MessageSchema, text: string): Uint8Array {
    checkValueCount(text);
    this.#wire.clear();
    const frameStart = this.#wire.beginFrame();
    const start = skipSpace(text, 0);
    if (start < text.length) this.#json.read(schema, text, start);
    this.#wire.endFrame(frameStart);
    return this.#wire.written;
  }

  /** Serves a streaming method. The HTTP status is chosen when the first response or an error arrives. */
  async #stream(method: string, caller: GatewayCaller, { signal }: HttpRequest, requests: Requests): Promise<HttpResponse> {
    const call = this.#streamCall(method, caller);
    signal.addEventListener('abort', () => call.cancel());
    this.#forward(requests, methodSchema(method), call).catch((thrown) => {
      const error = grpcError(thrown);
      // As in etcd, an invalid request after the first one ends the request stream, but responses continue.
      if (call.isStarted && error.code === 'invalid-argument') call.endRequests();
      else call.fail(error);
    });
    const failure = await call.firstResult;
    if (failure === undefined) return { status: 200, headers: successHeaders, body: call };
    if (breaksConnection(failure, caller.metadata)) return { ...errorResponse(failure), body: brokenBody };
    return call.isStarted
      ? { status: httpStatus(failure), isGrpcStatus: true, headers: errorHeaders, body: errorChunk(failure) }
      : errorResponse(failure);
  }

  async *#streamJson(schema: MessageSchema, message: Uint8Array, onEnd: () => void): AsyncIterable<string> {
    const parts: string[] = [];
    const steps = jsonParts(schema, message, (part) => parts.push(part));
    try {
      for (let step = steps.next(); step.done !== true; step = steps.next()) {
        yield parts.splice(0).join('');
        await runInSlices(this.#env, yieldOnce(), undefined);
      }
      yield parts.join('');
    } finally {
      onEnd();
    }
  }
}

/** A single empty step. Running it through `runInSlices` shares the event loop fairly with other long-running work. */
function* yieldOnce(): Generator<undefined, void, undefined> {
  yield;
}

function grpcError(error: unknown): GrpcError {
  return error instanceof GrpcError ? error : new GrpcError('internal', String(error));
}

/**
 * Whether to break the connection instead of sending the error. Another member might serve an unavailable call, but some clients
 * try one only after a connection has failed.
 */
function breaksConnection({ code }: GrpcError, metadata: readonly string[]): boolean {
  return code === 'unavailable' && needsBrokenConnection(userAgentOf(metadata));
}

function httpStatus({ code }: GrpcError): number {
  return statuses[StatusCode[code]] ?? 500;
}

function errorJson({ code, message }: GrpcError): string {
  return `{"code":${StatusCode[code]}${message === '' ? '' : `,"message":${JSON.stringify(message)}`}}`;
}

function errorChunk(error: GrpcError): string {
  return `{"error":${errorJson(error)}}\n`;
}

function respondWithError(thrown: unknown, onResponse: OnResponse): void {
  const error = grpcError(thrown);
  onResponse(httpStatus(error), errorJson(error), error.code === 'unauthenticated' ? error.message : undefined);
}

function errorResponse(thrown: unknown): HttpResponse {
  const error = grpcError(thrown);
  return { status: httpStatus(error), isGrpcStatus: true, headers: errorHeaders, body: errorJson(error) };
}
