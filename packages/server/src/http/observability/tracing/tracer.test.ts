// Decodes the exported spans with an independent protobuf library and OTLP's field numbers.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hex } from '@distrokv/base';
import { createMemoryEnv, silentLogger } from '@distrokv/env';
import { createServer } from '@distrokv/grpc';
import protobuf from 'protobufjs';
import { exportMethod } from './otlp.ts';
import { Tracer } from './tracer.ts';

const { root } = protobuf.parse(`
  syntax = "proto3";
  message Request { repeated ResourceSpans resource_spans = 1; }
  message ResourceSpans { Resource resource = 1; repeated ScopeSpans scope_spans = 2; }
  message Resource { repeated KeyValue attributes = 1; }
  message ScopeSpans { Scope scope = 1; repeated Span spans = 2; }
  message Scope { string name = 1; }
  message KeyValue { string key = 1; Value value = 2; }
  message Value { oneof value { string string_value = 1; int64 int_value = 3; } }
  message Span {
    bytes trace_id = 1; bytes span_id = 2; bytes parent_span_id = 4; string name = 5; int32 kind = 6;
    fixed64 start_time_unix_nano = 7; fixed64 end_time_unix_nano = 8; repeated KeyValue attributes = 9; Status status = 15;
  }
  message Status { int32 code = 3; }
`);

interface DecodedRequest {
  readonly resourceSpans: readonly [
    { readonly resource: object; readonly scopeSpans: readonly [{ readonly spans: readonly DecodedSpan[] }] },
  ];
}
interface DecodedSpan {
  readonly traceId: string;
  readonly parentSpanId?: string;
  readonly name: string;
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: readonly { readonly key: string; readonly value: { readonly intValue?: string } }[];
  readonly status?: object;
}

test('a collector receives the spans of calls that the client sampled, and no others at a sampling rate of 0', async () => {
  const env = createMemoryEnv({ seed: 1 });
  const received: Uint8Array[] = [];
  const collector = createServer({ env });
  const service = { typeName: 'opentelemetry.proto.collector.trace.v1.TraceService', methods: { export: exportMethod } };
  collector.addService(service, {
    export: (request: Uint8Array) => {
      received.push(request.slice());
      return new Uint8Array(0);
    },
  });
  const { port } = await collector.listen({ host: '127.0.0.1', port: 0 });
  const config = { address: `127.0.0.1:${port}`, serviceName: 'etcd', instanceId: 'n1', samplingRate: 0 };
  const tracer = new Tracer(env, silentLogger, config);
  const call = (method: string, traceparent: string | undefined, status = 0): void => {
    const metadata = { get: () => traceparent, getBinary: () => undefined, entries: () => new Map<string, string>().entries() };
    tracer.record({ path: `/etcdserverpb.KV/${method}`, peer: 'x', metadata, ms: 12.5, status });
  };
  const [trace, parent] = ['0af7651916cd43dd8448eb211c80319c', 'b7ad6b7169203331'];
  call('Put', `00-${trace}-${parent}-01`, 14);
  call('Range', `00-${trace}-${parent}-00`);
  call('Range', undefined);
  call('Range', 'nonsense');
  call('Txn', `00-${trace}-${parent}-01`, 7);
  const closed = tracer.close();
  await env.time.advance(100);
  await closed;

  assert.equal(received.length, 1);
  const type = root.lookupType('Request');
  const decoded = type.toObject(type.decode(received[0] as Uint8Array), { longs: String, bytes: String }) as DecodedRequest;
  const [{ resource, scopeSpans }] = decoded.resourceSpans;
  assert.deepEqual(resource, {
    attributes: [
      { key: 'service.name', value: { stringValue: 'etcd' } },
      { key: 'service.instance.id', value: { stringValue: 'n1' } },
    ],
  });
  const [span, denied, ...others] = scopeSpans[0].spans;
  assert.ok(span !== undefined && denied !== undefined && others.length === 0);
  assert.equal(denied.status, undefined, 'a denial is not an error of the server');
  const digits = (base64 = ''): string => hex(Buffer.from(base64, 'base64'));
  assert.deepEqual([digits(span.traceId), digits(span.parentSpanId)], [trace, parent]);
  assert.deepEqual([span.name, span.kind, span.status], ['etcdserverpb.KV/Put', 2, { code: 2 }]);
  assert.equal(BigInt(span.endTimeUnixNano) - BigInt(span.startTimeUnixNano), 12_500_000n);
  assert.equal(span.attributes.find(({ key }) => key === 'rpc.grpc.status_code')?.value.intValue, '14');
  await collector.close({ graceMs: 0 });
});
