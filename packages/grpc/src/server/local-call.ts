// In-process calls on encoded messages, for gateways that translate another protocol into gRPC. They use the same
// handlers, deadlines and statuses as network calls, on a fake HTTP/2 stream that passes the output to the caller's
// callbacks. For an in-process `Channel`, see local/.
import type { HeaderBlock, HeaderList, Stream } from '@distrokv/http2';
import { GrpcError } from '../status.ts';
import type { LocalCall, LocalCaller } from '../types/server.ts';
import { MessageBuffer, PREFIX_BYTES, isOneMessage } from '../wire/framing.ts';
import { ReceivedMetadata } from '../wire/metadata.ts';
import { parseTimeout } from '../wire/timeout.ts';
import { okTrailers, statusOf } from '../wire/trailers.ts';
import type { Call, CallHost } from './call.ts';
import type { ServerCounts } from './counts.ts';
import type { CallRequest } from './request.ts';
import type { Route } from './router.ts';
import { StreamCall } from './stream-call.ts';
import { UnaryCall } from './unary-call.ts';

/** Starts a call. The caller should not expect a response before it has sent a request. */
export function callLocally(host: CallHost, path: string, route: Route, counts: ServerCounts, caller: LocalCaller): LocalCall {
  const metadata = new ReceivedMetadata(caller.headers);
  const request: CallRequest = {
    path,
    route,
    client: counts.client(metadata),
    metadata,
    timeoutMs: timeoutOf(caller.headers),
    compression: 'identity',
    isPlainHttp: false,
    rejection: undefined,
  };
  const stream = new LocalStream(caller);
  if (route.kind === 'unary') return new LocalCallHandle(new UnaryCall(host, request, stream, route), stream);
  const call = new StreamCall(host, request, stream, route);
  call.run();
  return new LocalCallHandle(call, stream);
}

function timeoutOf(headers: HeaderList): number | undefined {
  const at = headers.findIndex((name, i) => i % 2 === 0 && name === 'grpc-timeout');
  if (at < 0) return undefined;
  const text = headers[at + 1] as string;
  const timeoutMs = parseTimeout(text);
  if (timeoutMs === undefined) throw new GrpcError('invalid-argument', `invalid grpc-timeout: ${text}`, { isAnswer: true });
  return timeoutMs;
}

class LocalCallHandle implements LocalCall {
  readonly #call: Call;
  readonly #stream: LocalStream;

  constructor(call: Call, stream: LocalStream) {
    this.#call = call;
    this.#stream = stream;
  }

  send(messages: Uint8Array, isLast: boolean): void {
    if (!this.#stream.closed) this.#call.onData(messages, isLast);
  }

  writable(): void {
    this.#stream.queuedBytes = 0;
    if (this.#stream.closed) this.#call.release();
    else this.#call.onWritable();
  }

  cancel(): void {
    if (this.#stream.closed) return this.#call.release();
    this.#stream.closed = true;
    this.#stream.queuedBytes = 0;
    this.#call.cancel();
  }
}

class LocalStream implements Stream {
  readonly id = 0;
  /** The bytes that the caller has taken since it asked for a pause. */
  queuedBytes = 0;
  progress = 0;
  context: unknown = undefined;
  closed = false;
  readonly #caller: LocalCaller;
  /** Reassembles messages when a write is not exactly one message. */
  #buffer: MessageBuffer | undefined;

  constructor(caller: LocalCaller) {
    this.#caller = caller;
  }

  sendHeaders(headers: HeaderBlock | HeaderList, endStream = false): boolean {
    if (endStream) this.#end(headers === okTrailers ? undefined : statusOf('list' in headers ? headers.list : headers));
    return true;
  }

  sendData(bytes: Uint8Array): boolean {
    this.progress += bytes.length;
    if (this.closed || this.#deliver(bytes)) return true;
    this.queuedBytes += bytes.length;
    return false;
  }

  #deliver(bytes: Uint8Array): boolean {
    if (this.#buffer?.hasPartialMessage !== true && isOneMessage(bytes)) return this.#caller.onMessage(bytes.subarray(PREFIX_BYTES));
    const buffer = (this.#buffer ??= new MessageBuffer(Infinity, { compression: 'identity' }));
    buffer.push(bytes);
    let isWritable = true;
    for (let message = buffer.next(); message !== undefined; message = buffer.next()) isWritable = this.#caller.onMessage(message);
    return isWritable;
  }

  consume(bytes: number): void {
    this.#caller.onConsumed?.(bytes);
  }

  reset(): void {
    this.queuedBytes = 0;
    this.#end(new GrpcError('internal', 'the call was reset'));
  }

  #end(error: GrpcError | undefined): void {
    if (this.closed) return;
    this.closed = true;
    this.#caller.onEnd(error);
  }
}
