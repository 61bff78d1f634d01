// Lets diagnostic calls authenticate while the cluster has no leader. Getting a token needs a quorum, so for those calls a DistroKV
// member also accepts the user name and the password in the call's metadata.
import { messageOf } from '@distrokv/base';
import { usage, isRefusalText } from '@distrokv/proto';
import { ClientError, isRefusal } from './errors.ts';
import type { Send } from './hedged-call.ts';

/** Returns `result`. If that fails for lack of a leader, has `run` repeat `send` with the password in place of a token. */
export async function orWithPassword<A>(
  result: Promise<A>,
  { username: name, password }: { readonly username?: string; readonly password?: string },
  send: Send<A>,
  run: (send: Send<A>) => Promise<A>,
): Promise<A> {
  try {
    return await result;
  } catch (error) {
    if (name === undefined || password === undefined || !isRefusal(error, 'no-leader')) throw error;
    return run(withPassword(send, name, password)).catch((failure: unknown) => {
      // If the server does not accept a password, the original error about the missing leader is the more useful one.
      const isUnsupported = isRefusal(failure, 'user-empty') || (failure instanceof ClientError && failure.status === 'unimplemented');
      throw isUnsupported ? error : failure;
    });
  }
}

function withPassword<A>(send: Send<A>, name: string, password: string): Send<A> {
  return async (channel, call) => {
    // First make sure that the server is DistroKV, with a method that etcd lacks, because etcd would not treat the metadata as a
    // secret. The refusal `user-empty` is expected, since this call has no credentials.
    await channel.unary(usage.Usage.methods.memory, {}, call).catch((error: unknown) => {
      if (!isRefusalText(messageOf(error), 'user-empty')) throw error;
    });
    return send(channel, { ...call, metadata: { login: new URLSearchParams({ name, password }).toString() } });
  };
}
