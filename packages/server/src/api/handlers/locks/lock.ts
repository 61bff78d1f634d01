// v3lockpb.Lock: a distributed mutex.
//
// `Lock` adds a key to the wait queue of the lock's name (`wait-queue.ts`) and returns once that key is first. `Unlock`
// deletes the key, which wakes the next waiter. The key is attached to the caller's lease, so the lock of a holder that
// crashes is released when the lease expires. Waiters acquire the lock in arrival order.
//
// No lock service can stop a holder that pauses until its lease has expired, and then continues as if it still held the
// lock. The protected resource must reject such a holder. Use the create revision of the holder's key
// (`LockResponse.key`) as a fencing token: it increases with every new holder.
import { GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb, type v3lockpb } from '@distrokv/proto';
import type { ServiceContext } from '../context.ts';
import type { AbortSignals } from './event-reader.ts';
import { WaitQueue } from './wait-queue.ts';
import type { InternalCalls, ServiceHandlers } from '../../pipeline/chain.ts';

const EMPTY_VALUE = new Uint8Array(0);

export function lockHandlers(context: ServiceContext, kv: InternalCalls, stopping: AbortSignal): ServiceHandlers<typeof v3lockpb.Lock> {
  return {
    lock: ({ name, lease }, call) => lock(new WaitQueue(context, kv, name, call), lease, [call.signal, stopping]),
    unlock: async ({ key }, call) => ({ header: (await kv.deleteRange(pb.DeleteRangeRequest.create({ key }), call)).header }),
  };
}

async function lock(queue: WaitQueue, lease: bigint, signals: AbortSignals): Promise<v3lockpb.LockResponse> {
  const waiter = await queue.enqueue(lease, EMPTY_VALUE);
  return queue.leaveOnFailure(waiter, async () => {
    const header = await queue.wait(waiter, signals);
    if (!header) throw new GrpcError('unknown', 'mutex: session is expired');
    return { header, key: waiter.key };
  });
}
