// Encodes spans for an OpenTelemetry collector (OTLP 1 over gRPC, opentelemetry.proto.collector.trace.v1). It
// implements only the fields that server spans need.
import { concatBytes, utf8, varints } from '@distrokv/base';
import { StatusCode } from '@distrokv/grpc';
import type { Method } from '@distrokv/proto';

/** The span of a completed RPC. */
export interface Span {
  readonly traceId: Uint8Array;
  readonly spanId: Uint8Array;
  /** The ID of the client's span, if the client sent one. */
  readonly parentId: Uint8Array | undefined;
  /** The gRPC path, such as "/etcdserverpb.KV/Put". */
  readonly path: string;
  /** Milliseconds since the Unix epoch. */
  readonly startMs: number;
  readonly endMs: number;
  /** The numeric gRPC status code. */
  readonly status: number;
}

const KIND_SERVER = 2;
const STATUS_ERROR = 2;
/** The gRPC statuses that OpenTelemetry's conventions blame on a server. The others are the client's doing. */
const SERVER_ERRORS: readonly number[] = (
  ['unknown', 'deadline-exceeded', 'unimplemented', 'internal', 'unavailable', 'data-loss'] as const
).map((name) => StatusCode[name]);

/** Encodes a length-delimited protobuf field from the concatenation of `contents`. */
function field(number: number, ...contents: readonly (Uint8Array | string)[]): Uint8Array {
  const parts = contents.map((part) => (typeof part === 'string' ? utf8(part) : part));
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  return concatBytes([varints(number * 8 + 2, length), ...parts]);
}

const integer = (number: number, value: number): Uint8Array => varints(number * 8, value);

function time(number: number, ms: number): Uint8Array {
  const bytes = new Uint8Array(9);
  bytes[0] = number * 8 + 1;
  new DataView(bytes.buffer).setBigUint64(1, BigInt(Math.round(ms * 1000)) * 1000n, true);
  return bytes;
}

const attribute = (number: number, name: string, value: string | number): Uint8Array =>
  field(number, field(1, name), field(2, typeof value === 'string' ? field(1, value) : integer(3, value)));

function spanOf({ traceId, spanId, parentId, path, startMs, endMs, status }: Span): Uint8Array {
  const [, service = '', method = ''] = path.split('/');
  return field(
    2,
    field(1, traceId),
    field(2, spanId),
    ...(parentId === undefined ? [] : [field(4, parentId)]),
    field(5, path.slice(1)),
    integer(6, KIND_SERVER),
    time(7, startMs),
    time(8, endMs),
    attribute(9, 'rpc.system', 'grpc'),
    attribute(9, 'rpc.service', service),
    attribute(9, 'rpc.method', method),
    attribute(9, 'rpc.grpc.status_code', status),
    ...(SERVER_ERRORS.includes(status) ? [field(15, integer(3, STATUS_ERROR))] : []),
  );
}

/** Encodes an ExportTraceServiceRequest. `resource` holds the attributes that identify this server. */
export function exportRequest(resource: Readonly<Record<string, string>>, spans: readonly Span[]): Uint8Array {
  const attributes = Object.entries(resource).map(([name, value]) => attribute(1, name, value));
  return field(1, field(1, ...attributes), field(2, field(1, field(1, 'distrokv')), ...spans.map(spanOf)));
}

const encoded = {
  create: () => new Uint8Array(0),
  encode: (bytes: Uint8Array, headroom = 0): Uint8Array => concatBytes([new Uint8Array(headroom), bytes]),
  decode: (bytes: Uint8Array): Uint8Array => bytes,
};

const PACKAGE = 'opentelemetry.proto.collector.trace.v1';
/** The Export method. Its requests must already be encoded by `exportRequest`. */
export const exportMethod: Method<Uint8Array, Uint8Array, 'unary'> = {
  path: `/${PACKAGE}.TraceService/Export`,
  kind: 'unary',
  request: { typeName: `${PACKAGE}.ExportTraceServiceRequest`, ...encoded },
  response: { typeName: `${PACKAGE}.ExportTraceServiceResponse`, ...encoded },
};
