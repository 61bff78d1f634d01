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

// The field numbers of the messages in OpenTelemetry's .proto files.
const REQUEST = { resourceSpans: 1 } as const;
const RESOURCE_SPANS = { resource: 1, scopeSpans: 2 } as const;
const RESOURCE = { attributes: 1 } as const;
const SCOPE_SPANS = { scope: 1, spans: 2 } as const;
const SCOPE = { name: 1 } as const;
const SPAN = { traceId: 1, spanId: 2, parentSpanId: 4, name: 5, kind: 6, startTime: 7, endTime: 8, attributes: 9, status: 15 } as const;
const STATUS = { code: 3 } as const;
const KEY_VALUE = { key: 1, value: 2 } as const;
const ANY_VALUE = { stringValue: 1, intValue: 3 } as const;

const KIND_SERVER = 2;
const STATUS_ERROR = 2;
/** The gRPC statuses that OpenTelemetry's conventions blame on a server. The others are the client's doing. */
const SERVER_ERRORS: readonly number[] = (
  ['unknown', 'deadline-exceeded', 'unimplemented', 'internal', 'unavailable', 'data-loss'] as const
).map((name) => StatusCode[name]);

/**
 * Encodes a length-delimited protobuf field from the concatenation of `contents`. A tag is the field number times 8, plus the wire
 * type.
 */
function field(number: number, ...contents: readonly (Uint8Array | string)[]): Uint8Array {
  const parts = contents.map((part) => (typeof part === 'string' ? utf8(part) : part));
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  return concatBytes([varints(number * 8 + 2, length), ...parts]);
}

const integer = (number: number, value: number): Uint8Array => varints(number * 8, value);

/** Encodes a time as a fixed64 field, in nanoseconds. */
function time(number: number, ms: number): Uint8Array {
  const bytes = new Uint8Array(9);
  bytes[0] = number * 8 + 1;
  new DataView(bytes.buffer).setBigUint64(1, BigInt(Math.round(ms * 1000)) * 1000n, true);
  return bytes;
}

const attribute = (number: number, name: string, value: string | number): Uint8Array =>
  field(
    number,
    field(KEY_VALUE.key, name),
    field(KEY_VALUE.value, typeof value === 'string' ? field(ANY_VALUE.stringValue, value) : integer(ANY_VALUE.intValue, value)),
  );

function spanOf({ traceId, spanId, parentId, path, startMs, endMs, status }: Span): Uint8Array {
  const [, service = '', method = ''] = path.split('/');
  return field(
    SCOPE_SPANS.spans,
    field(SPAN.traceId, traceId),
    field(SPAN.spanId, spanId),
    ...(parentId === undefined ? [] : [field(SPAN.parentSpanId, parentId)]),
    field(SPAN.name, path.slice(1)),
    integer(SPAN.kind, KIND_SERVER),
    time(SPAN.startTime, startMs),
    time(SPAN.endTime, endMs),
    attribute(SPAN.attributes, 'rpc.system', 'grpc'),
    attribute(SPAN.attributes, 'rpc.service', service),
    attribute(SPAN.attributes, 'rpc.method', method),
    attribute(SPAN.attributes, 'rpc.grpc.status_code', status),
    ...(SERVER_ERRORS.includes(status) ? [field(SPAN.status, integer(STATUS.code, STATUS_ERROR))] : []),
  );
}

/** Encodes an ExportTraceServiceRequest. `resource` holds the attributes that identify this server. */
export function exportRequest(resource: Readonly<Record<string, string>>, spans: readonly Span[]): Uint8Array {
  const attributes = Object.entries(resource).map(([name, value]) => attribute(RESOURCE.attributes, name, value));
  return field(
    REQUEST.resourceSpans,
    field(RESOURCE_SPANS.resource, ...attributes),
    field(RESOURCE_SPANS.scopeSpans, field(SCOPE_SPANS.scope, field(SCOPE.name, 'distrokv')), ...spans.map(spanOf)),
  );
}

/** A codec that passes bytes through unchanged. */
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
