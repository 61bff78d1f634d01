// Parses and validates the request headers of a call. Calls with the same header list share the result.
import { HeaderBlock, type HeaderList } from '@distrokv/http2';
import { GrpcError } from '../status.ts';
import { ACCEPT_ENCODING, type Compression, compressionOf } from '../wire/compression.ts';
import { type Metadata, ReceivedMetadata } from '../wire/metadata.ts';
import { parseTimeout } from '../wire/timeout.ts';
import type { ClientCounts } from './counts.ts';
import type { Route, Router } from './router.ts';

/** The headers that precede the response messages of every call. */
export const responseHeaders: HeaderBlock = new HeaderBlock([':status', '200', 'content-type', 'application/grpc']);
/** The start of a Trailers-Only error response. It lists the supported encodings, in case the client used another. */
export const trailersOnlyHeaders: readonly string[] = [...responseHeaders.list, 'grpc-accept-encoding', ACCEPT_ENCODING];

/** The HTTP error for a request that is not valid gRPC ("gRPC over HTTP/2", section "Requests"). */
export interface HttpRejection {
  readonly status: string;
  readonly text: string;
}

export interface CallRequest {
  readonly path: string;
  readonly route: Route | undefined;
  readonly client: ClientCounts;
  readonly metadata: Metadata;
  readonly timeoutMs: number | undefined;
  readonly compression: Compression;
  /** Whether this is a plain HTTP request: it has neither the path of a method nor a gRPC content type. */
  readonly isPlainHttp: boolean;
  /** Set if the call must be rejected without invoking a handler. */
  readonly rejection: GrpcError | HttpRejection | undefined;
}

export function parseRequest(headers: HeaderList, router: Router): CallRequest {
  let method = '';
  let path = '';
  let contentType: string | undefined;
  let timeout: string | undefined;
  let encoding: string | undefined;
  for (let i = 0; i < headers.length; i += 2) {
    const value = headers[i + 1] as string;
    switch (headers[i]) {
      case ':method':
        method = value;
        break;
      case ':path':
        path = value;
        break;
      case 'content-type':
        contentType = value;
        break;
      case 'grpc-timeout':
        timeout = value;
        break;
      case 'grpc-encoding':
        encoding = value;
        break;
      default:
    }
  }
  const route = router.find(path);
  const compression = compressionOf(encoding);
  const timeoutMs = timeout === undefined ? undefined : parseTimeout(timeout);
  let rejection: CallRequest['rejection'];
  if (!isGrpc(contentType)) rejection = { status: '415', text: `invalid gRPC request content-type ${JSON.stringify(contentType ?? '')}` };
  else if (method !== 'POST') rejection = { status: '405', text: `invalid gRPC request method ${JSON.stringify(method)}` };
  else if (timeout !== undefined && timeoutMs === undefined)
    rejection = new GrpcError('internal', `malformed grpc-timeout: ${JSON.stringify(timeout)}`);
  else if (route === undefined) rejection = router.unimplementedError(path);
  else if (compression === undefined)
    rejection = new GrpcError('unimplemented', `grpc: Decompressor is not installed for grpc-encoding ${JSON.stringify(encoding)}`);
  const isPlainHttp = route === undefined && contentType?.startsWith('application/grpc') !== true;
  const metadata = new ReceivedMetadata(headers);
  const client = router.counts.client(metadata);
  return { path, route, client, metadata, timeoutMs, compression: compression ?? 'identity', isPlainHttp, rejection };
}

function isGrpc(contentType: string | undefined): boolean {
  if (contentType === 'application/grpc') return true;
  return contentType !== undefined && /^application\/grpc(\+proto)?(;.*)?$/i.test(contentType);
}
