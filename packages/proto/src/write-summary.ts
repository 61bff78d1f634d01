// The summary of a write's response: the few numbers from which a client that has the request can rebuild it. Every member
// stores it, so it is a part of the replicated state, and packages/mvcc/FORMAT.md specifies it.
import type { VarintReader } from '@distrokv/base';
import { KeyChangeKind, KeyChangeResult, type WriteRequest, type WriteResponse } from './generated/keys.ts';
import * as pb from './generated/rpc.ts';

export interface Summarizer<Request, Response> {
  /** Appends to `summary`. Returns false if the request asked for keys or values, which a summary does not hold. */
  summarize(request: Request, response: Response, summary: number[]): boolean;
  rebuild(request: Request, header: pb.ResponseHeader, summary: VarintReader): Response;
}

const NO_TXN = pb.TxnRequest.create();

export const putSummary: Summarizer<pb.PutRequest, pb.PutResponse> = {
  summarize: ({ prevKv }) => !prevKv,
  rebuild: (_request, header) => ({ header, prevKv: undefined }),
};

export const deleteSummary: Summarizer<pb.DeleteRangeRequest, pb.DeleteRangeResponse> = {
  summarize({ prevKv }, { deleted }, summary) {
    summary.push(deleted);
    return !prevKv;
  },
  rebuild: (_request, header, summary) => ({ header, deleted: summary.varint(), prevKvs: [] }),
};

export const txnSummary: Summarizer<pb.TxnRequest, pb.TxnResponse> = {
  summarize(txn, { succeeded, responses }, summary) {
    summary.push(Number(succeeded));
    return (succeeded ? txn.success : txn.failure).every(({ request }, i) => {
      const response = responses[i]?.response;
      if (request?.case === 'requestTxn' && response?.case === 'responseTxn')
        return txnSummary.summarize(request.value, response.value, summary);
      if (request?.case === 'requestDeleteRange' && response?.case === 'responseDeleteRange')
        return deleteSummary.summarize(request.value, response.value, summary);
      return request?.case === 'requestPut' && !request.value.prevKv;
    });
  },
  rebuild(txn, header, summary) {
    const succeeded = summary.varint() === 1;
    const responses = (succeeded ? txn.success : txn.failure).map(({ request }): pb.ResponseOp => {
      if (request?.case === 'requestTxn')
        return { response: { case: 'responseTxn', value: txnSummary.rebuild(request.value, header, summary) } };
      if (request?.case === 'requestDeleteRange')
        return { response: { case: 'responseDeleteRange', value: deleteSummary.rebuild(request.value, header, summary) } };
      return { response: { case: 'responsePut', value: { header, prevKv: undefined } } };
    });
    return { header, succeeded, responses };
  },
};

export const changesSummary: Summarizer<WriteRequest, WriteResponse> = {
  summarize({ txn = NO_TXN, changes }, response, summary) {
    if (!txnSummary.summarize(txn, response, summary)) return false;
    response.results.forEach(({ found, value, remainingMs }, i) => {
      if (changes[i]?.kind === KeyChangeKind.TOUCH) summary.push(Number(found));
      if (changes[i]?.kind === KeyChangeKind.INCREMENT) summary.push(Number(value < 0), Math.abs(value), remainingMs);
    });
    return true;
  },
  rebuild({ txn = NO_TXN, changes }, header, summary) {
    const response = txnSummary.rebuild(txn, header, summary);
    const results = (response.succeeded ? changes : []).map(({ kind }) => {
      if (kind !== KeyChangeKind.INCREMENT)
        return KeyChangeResult.create({ found: kind === KeyChangeKind.TOUCH && summary.varint() === 1 });
      const sign = summary.varint() === 1 ? -1 : 1;
      return { found: false, value: sign * summary.varint(), remainingMs: summary.varint() };
    });
    return { ...response, results };
  },
};
