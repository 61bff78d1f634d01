// A login needs a quorum, so a member without a leader accepts the password itself for its diagnostic methods.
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
      const isUnsupported = isRefusal(failure, 'user-empty') || (failure instanceof ClientError && failure.status === 'unimplemented');
      throw isUnsupported ? error : failure;
    });
  }
}

function withPassword<A>(send: Send<A>, name: string, password: string): Send<A> {
  return async (channel, call) => {
    // etcd would not treat the metadata as a secret. It lacks this method, so it never receives the password.
    await channel.unary(usage.Usage.methods.memory, {}, call).catch((error: unknown) => {
      if (!isRefusalText(messageOf(error), 'user-empty')) throw error;
    });
    return send(channel, { ...call, metadata: { login: new URLSearchParams({ name, password }).toString() } });
  };
}
