// proto.KVService: the legacy API of the Go project that DistroKV grew from. It shares its keys with the etcd API.
// Reads are linearizable, and a client need not connect to the leader.
import { EMPTY, utf8 } from '@distrokv/base';
import { etcdserverpb as pb, type kvservice } from '@distrokv/proto';
import type { InternalCalls, ServiceHandlers } from '../pipeline/chain.ts';

export function legacyKvHandlers(kv: InternalCalls): ServiceHandlers<typeof kvservice.KVService> {
  return {
    async put(request, call) {
      await kv.put(pb.PutRequest.create({ key: utf8(request.key), value: request.value }), call);
      return { success: true };
    },
    async get(request, call) {
      const { kvs } = await kv.get(pb.RangeRequest.create({ key: utf8(request.key) }), call);
      return kvs[0] ? { found: true, value: kvs[0].value } : { found: false, value: EMPTY };
    },
    async delete(request, call) {
      await kv.deleteRange(pb.DeleteRangeRequest.create({ key: utf8(request.key) }), call);
      return { success: true };
    },
  };
}
