// The form in which the API checkers see an operation: its call, its timing, its outcome, and a predicate that compares
// its reply with the model's. Entries from both `ApiHistory` and `History` are converted to this form.
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { HistoryEntry } from '../history.ts';
import { type Call, type Reply, type Response, describeReply, canonicalJson } from '../api/calls.ts';
import type { ApiHistoryEntry } from '../api/api-history.ts';
import { resultOf, callOf, describeResult } from '../workload/operations.ts';

export interface ApiOperation {
  readonly call: Call;
  readonly startMs: number;
  /** The positions of the start and the end in the total order of client events, which breaks ties between equal times. */
  readonly startOrder: number;
  readonly endMs: number;
  readonly endOrder: number;
  /** A `refused` call has definitely not taken effect, and an `unknown` one may have. */
  readonly outcome: 'answered' | 'refused' | 'unknown';
  /** The revision in the response header. Undefined if the operation failed or got no reply. */
  readonly revision: number | undefined;
  /** The error message, if the reply was an error. */
  readonly error: string | undefined;
  readonly replyText: string;
  /** The response to a LeaseTimeToLive call, which the lease checker verifies. */
  readonly timeToLive: pb.LeaseTimeToLiveResponse | undefined;
  /** Returns whether the client received the same reply as the model's `reply`. */
  matches(reply: Reply): boolean;
}

export function fromApiHistory(entry: ApiHistoryEntry): ApiOperation {
  const { call, startMs, startOrder, endMs, endOrder, outcome } = entry;
  const base = { call, startMs, startOrder, endMs, endOrder };
  if (outcome?.kind !== 'answered') return { ...base, outcome: outcome?.kind ?? 'unknown', ...NO_REPLY };
  const { reply } = outcome;
  const expected = canonicalJson(normalize(reply));
  return {
    ...base,
    outcome: 'answered',
    revision: reply.kind === 'response' ? (reply.response.header?.revision ?? 0) : undefined,
    error: reply.kind === 'error' ? reply.why : undefined,
    replyText: describeReply(reply),
    timeToLive: reply.kind === 'response' && 'grantedTTL' in reply.response ? reply.response : undefined,
    matches: entry.matches ?? ((other) => canonicalJson(normalize(other)) === expected),
  };
}

export function fromHistory({ operation, startMs, startOrder, endMs, endOrder, outcome }: HistoryEntry): ApiOperation {
  const base = { call: callOf(operation), startMs, startOrder, endMs, endOrder };
  if (outcome?.kind !== 'answered') return { ...base, outcome: outcome?.kind ?? 'unknown', ...NO_REPLY };
  const { answer } = outcome;
  const actual = JSON.stringify(answer);
  return {
    ...base,
    outcome: 'answered',
    revision: answer.revision,
    error: undefined,
    replyText: describeResult(answer),
    timeToLive: undefined,
    matches: (reply) => reply.kind === 'response' && JSON.stringify(resultOf(operation, reply.response)) === actual,
  };
}

const NO_REPLY = { revision: undefined, error: undefined, replyText: 'nothing', timeToLive: undefined, matches: (): boolean => false };

/**
 * Removes the time-dependent parts of a reply: the remaining TTL of a lease or a key, and the order of a lease list, which the
 * server sorts by expiry. A lease's TTL stays negative if it was, and a key's remaining time stays positive if it was.
 */
function normalize(reply: Reply): Reply {
  if (reply.kind === 'error') return reply;
  const { response } = reply;
  if ('grantedTTL' in response) return { ...reply, response: { ...response, ttl: Math.min(0, response.ttl) } };
  if ('results' in response) {
    const results = response.results.map((result) => ({ ...result, remainingMs: Math.min(1, result.remainingMs) }));
    return { ...reply, response: { ...response, results } };
  }
  if (!('leases' in response)) return reply;
  const leases = response.leases.toSorted((a, b) => (a.id < b.id ? -1 : 1));
  return { ...reply, response: { ...response, leases } as Response };
}
