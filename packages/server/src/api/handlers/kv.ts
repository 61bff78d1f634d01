// etcdserverpb.KV. The chain (`pipeline/chain.ts`) has validated and authorized a request, and passed its barriers. A
// handler either reads the local store or proposes a command, and then completes the response.
import type { Encoded, ServerCall } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { waitsOutOutage } from '../../common/network/clients.ts';
import { encodedFrom } from '../audit/outcome.ts';
import { type ServiceContext, handOver, header, withHeader } from './context.ts';
import type { ServiceHandlers } from '../pipeline/chain.ts';
import { encodeDeleteRange, encodeTxn, encodingCost, isLargeTxn, isSmall, txnEncodingCost } from './read/encode.ts';
import { headerOnlyLength } from './read/encode-range.ts';
import type { RangePipeline } from './read/range-pipeline.ts';
import { streamRange } from './read/range-stream.ts';
import type { Compactor } from '../tasks/compactor.ts';
import { Transactions } from './transactions.ts';

type Reply<Response> = Response | Promise<Response | Encoded>;

export function kvHandlers(context: ServiceContext, ranges: RangePipeline, compactor: Compactor): ServiceHandlers<typeof pb.KV> {
  const { admission, replica } = context;
  const transactions = new Transactions(context);
  return {
    range: (request, call) => ranges.serve(request, call),

    rangeStream: (request, call) => streamRange(context, request, call),

    put: (request, call, principal) => admission.propose({ kind: 'put', request }, principal, call).then((put) => putReply(put, call)),

    async deleteRange(request, call, principal) {
      const applied = await admission.propose({ kind: 'delete-range', request }, principal, call);
      return deleteReply(withHeader(context, applied), call);
    },

    txn(request, call, principal) {
      const result = transactions.run(request, call, principal);
      return result instanceof Promise ? result.then((applied) => txnReply(applied, call)) : txnReply(result, call);
    },

    async compact(request, call) {
      const applied = await replica.propose({ kind: 'compact', request }, undefined, waitsOutOutage(call));
      if (request.physical) await compactor.finish();
      return withHeader(context, applied);
    },
  };

  // A response that carries values waits for its turn to be encoded, and a large one is encoded in time slices.

  function putReply({ header: applied, prevKv }: pb.PutResponse, call: ServerCall): Reply<pb.PutResponse> {
    const response = { header: header(context, applied?.revision ?? 0), prevKv };
    if (prevKv !== undefined) return admission.admitResponse(response, prevKv.value.length, call);
    call.handOver?.(response, headerOnlyLength(response.header));
    return response;
  }

  function deleteReply(response: pb.DeleteRangeResponse, call: ServerCall): Reply<pb.DeleteRangeResponse> {
    const { prevKvs } = response;
    if (prevKvs.length === 0) handOver(call, pb.DeleteRangeResponse, response);
    if (prevKvs.length < 2 || isSmall(prevKvs)) return admission.admitResponse(response, encodingCost(prevKvs), call);
    return admission.runAsync(encodeDeleteRange(response), call).then((encoded) => encodedFrom(response, encoded));
  }

  function txnReply({ header: applied, succeeded, responses }: pb.TxnResponse, call: ServerCall): Reply<pb.TxnResponse> {
    const response = { header: header(context, applied?.revision ?? 0), succeeded, responses };
    const cost = txnEncodingCost(response);
    if (cost === 0) handOver(call, pb.TxnResponse, response);
    if (!isLargeTxn(response)) return admission.admitResponse(response, cost, call);
    return admission.runAsync(encodeTxn(response), call).then((encoded) => encodedFrom(response, encoded));
  }
}
