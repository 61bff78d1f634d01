// Lets the diagnostic commands work without a quorum, from the local state of the members that still respond.
import { type Client, ClientError, type etcdserverpb } from '@distrokv/client';
import type { Host } from '../host.ts';
import type { Globals } from '../client/globals.ts';

/** Returns global flags with which `--user` works even if the cluster cannot issue a token. */
export function diagnostic(globals: Globals): Globals {
  return { ...globals, isDiagnostic: true };
}

/** Returns the result of a linearizable read. If that finds no quorum, warns and returns the result of `readLocally`. */
export async function orLocally<T>(host: Host, linearizable: Promise<T>, readLocally: () => Promise<T>): Promise<T> {
  try {
    return await linearizable;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    // etcd lets the read time out, and so does a member that has not noticed the loss of its leader yet.
    if (error.code !== 'no-answer' && !(error.code === 'refused' && error.status === 'unavailable')) throw error;
    const result = await readLocally();
    host.stderr.write("Warning: no quorum responded. Using one member's local state, which may be outdated.\n");
    return result;
  }
}

export function listMembers(host: Host, client: Client): Promise<etcdserverpb.MemberListResponse> {
  return orLocally(host, client.memberList(), () => client.memberList({ serializable: true }));
}
