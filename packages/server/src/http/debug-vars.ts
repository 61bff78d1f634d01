// `GET /debug/vars`: the Raft status and the file descriptor limit, under the names that etcd uses.
import { hexId } from '@distrokv/base';
import type { ServiceContext } from '../api/handlers/context.ts';
import { isReadMethod, json } from '../common/network/http-responses.ts';
import type { HttpHandler } from '../common/network/http-types.ts';

export function debugVarsHandler({ env, memberId, replica }: ServiceContext): HttpHandler {
  return async (request) => {
    if (request.path !== '/debug/vars' || !isReadMethod(request)) return undefined;
    const { term, commit, applied, leader } = replica.status;
    const raftState = leader === memberId ? 'StateLeader' : leader === undefined ? 'StateCandidate' : 'StateFollower';
    const status = { id: hexId(memberId), term, commit, lead: leader === undefined ? '0' : hexId(leader), raftState, applied };
    const usage = await env.usage?.();
    return json(200, { file_descriptor_limit: usage?.mostFiles, 'raft.status': status });
  };
}
