// The API for clients: put, get and delete of one key, in etcd's form and in that of the legacy KVService.
import { GrpcError, type Server, type ServerCall } from '@distrokv/grpc';
import { type Service, etcdserverpb as pb, kvservice, mvccpb, v3electionpb, v3lockpb } from '@distrokv/proto';
import type { Operation } from '../service/interface.ts';
import type { Gateway } from './gateway.ts';

/** The task of chapter 15 asks for little more than this. */
const MAX_PAIR_BYTES = 64 * 1024;

// The service stores strings. With one character for each byte, any bytes come back as they were.
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
const bytesOf = (text: string): Uint8Array => Buffer.from(text, 'latin1');

function refuse(what: string): never {
  throw new GrpcError('unimplemented', `the lab's cluster serves only put, get and delete of one key; use DistroKV itself for ${what}`);
}

/** Returns handlers that refuse every method of a service. */
const refusalsOf = ({ methods }: Service): object =>
  Object.fromEntries(Object.entries(methods).map(([name, { path }]) => [name, async () => refuse(path.replace(/^.*\./, ''))]));

export function addClientApi(server: Server, gateway: Gateway): void {
  /** Returns the pair that the key had before, if any. */
  async function execute(
    kind: 'get' | 'put' | 'delete',
    request: { key: Uint8Array | string; value?: Uint8Array; rangeEnd?: Uint8Array },
    call: ServerCall,
  ): Promise<mvccpb.KeyValue[]> {
    const [key, value] = [Buffer.from(request.key), request.value ?? new Uint8Array()];
    const size = key.length + value.length;
    if (request.rangeEnd?.length) refuse('ranges and prefixes');
    if (key.length === 0) throw new GrpcError('invalid-argument', 'etcdserver: key is not provided');
    if (size > MAX_PAIR_BYTES)
      throw new GrpcError(
        'invalid-argument',
        `the key and value have ${size} bytes, and the lab's cluster takes at most ${MAX_PAIR_BYTES}`,
      );
    const operation: Operation = kind === 'put' ? { kind, key: textOf(key), value: textOf(value) } : { kind, key: textOf(key) };
    const previous = await gateway.execute(operation, call);
    return previous === null ? [] : [mvccpb.KeyValue.create({ key, value: bytesOf(previous) })];
  }

  const header = pb.ResponseHeader.create();
  server.addService(pb.KV, {
    ...refusalsOf(pb.KV),
    async put(request, call) {
      if (request.lease !== 0n || request.ignoreLease) refuse('leases');
      if (request.ignoreValue) refuse('--ignore-value');
      const [previous] = await execute('put', request, call);
      return pb.PutResponse.create({ header, prevKv: request.prevKv ? previous : undefined });
    },
    async range(request, call) {
      const { revision, minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
      if (Math.max(revision, minModRevision, maxModRevision, minCreateRevision, maxCreateRevision) > 0) refuse('revisions');
      const found = await execute('get', request, call);
      const kvs = request.keysOnly ? found.map(({ key }) => mvccpb.KeyValue.create({ key })) : found;
      return pb.RangeResponse.create({ header, count: found.length, kvs: request.countOnly ? [] : kvs });
    },
    async deleteRange(request, call) {
      const previous = await execute('delete', request, call);
      return pb.DeleteRangeResponse.create({ header, deleted: previous.length, prevKvs: request.prevKv ? previous : [] });
    },
  });
  server.addService(kvservice.KVService, {
    put: (request, call) => execute('put', request, call).then(() => ({ success: true })),
    delete: (request, call) => execute('delete', request, call).then(() => ({ success: true })),
    async get(request, call) {
      const [pair] = await execute('get', request, call);
      return kvservice.GetResponse.create(pair && { found: true, value: pair.value });
    },
  });
  server.addService(pb.Maintenance, {
    ...refusalsOf(pb.Maintenance),
    // `etcdctl endpoint health` reads a key, and then lists the alarms.
    alarm: async ({ action }) => (action === pb.AlarmAction.GET ? pb.AlarmResponse.create({ header }) : refuse('alarms')),
  });
  for (const service of [pb.Watch, pb.Lease, pb.Cluster, pb.Auth, v3lockpb.Lock, v3electionpb.Election])
    server.addService(service, refusalsOf(service));
}
