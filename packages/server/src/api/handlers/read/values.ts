// `Keys.Values`, which reads the values of many keys in one call. It stands in for a transaction of gets, so it is admitted as one,
// and its memory is accounted for alike.
import type { ServerCall } from '@distrokv/grpc';
import type { keyspb } from '@distrokv/proto';
import { type Read, growIn } from '../../../admission/read-queue.ts';
import { keysRows } from '../../pipeline/methods.ts';
import { authorize } from '../../pipeline/policy.ts';
import { type ServiceContext, header } from '../context.ts';

type Handler = (request: keyspb.ValuesRequest, call: ServerCall) => Promise<keyspb.ValuesResponse>;

export function valuesHandler(context: ServiceContext): Handler {
  const { admission, store } = context;
  const read: Read<keyspb.ValuesRequest, keyspb.ValuesResponse> = async (request, call, memory) => {
    // The header has the revision at which the read starts, however many steps it takes.
    const atStart = header(context, store.state.revision);
    const packed = await admission.run(store.reads.values(request, growIn(memory)), call);
    memory.reserve(packed.values.length);
    return { header: atStart, ...packed };
  };
  // A read that has waited for its turn is authorized again, against the state that it reads.
  const readLater: typeof read = (request, call, memory) => {
    authorize(context, keysRows.values, request, call);
    return read(request, call, memory);
  };
  return async (request, call) => {
    const response = await admission.reads.admit('txn', request, call, read, readLater, store.reads.waitForKeys(request));
    return admission.admitResponse(response, response.values.length, call);
  };
}
