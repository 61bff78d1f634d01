// `Store.saveSnapshot`. It is loaded on demand, because it needs `node:crypto`, which slows an application's start.
import { hex, messageOf } from '@distrokv/base';
import { FsError, withDiskRemedy } from '@distrokv/env';
import type { Call } from '../api/call.ts';
import { CancelScope } from '../common/cancel-scope.ts';
import { KvError } from '../errors/errors.ts';
import { checkOptions } from '../arguments/options.ts';
import type { Session } from '../session/session.ts';
import { writeSnapshotFile } from './snapshot-file.ts';

/** A transfer cannot be resumed. It starts over if its member stops, as the owner of a shared store does at each deployment. */
const MAX_TRANSFERS = 3;

export async function saveSnapshot(session: Session, path: string, call: Call): Promise<void> {
  if (typeof path !== 'string' || path === '' || path.startsWith('file:'))
    throw new TypeError(`saveSnapshot: expected a file path such as './snapshot.db', got ${String(path) || 'an empty string'}`);
  checkOptions('saveSnapshot', call, { signal: true });
  const { client, env } = session;
  using scope = new CancelScope(env.timers, session.closed, call.signal);
  for (let transfers = 1; ; transfers++) {
    // Unlike the stream, this call waits for a leader and renews the login. The member then has every acknowledged write.
    await session.read(call, (options) => client.memberList(options));
    try {
      const chunks = client.snapshot({ signal: scope.signal });
      // Calls with the same path may overlap.
      const temporary = `${path}.${hex(env.random.bytes(4))}.part`;
      return await session.finishBeforeClose(session.read(call, () => writeSnapshotFile(env.fs, path, temporary, chunks)));
    } catch (error) {
      session.throwIfStopped(call.signal);
      if (error instanceof FsError)
        throw new KvError('refused', withDiskRemedy(`cannot save the snapshot to ${path}: ${messageOf(error)}`, error), { cause: error });
      // The login may have ended since the call above, which renews it in the next round.
      const mayPass = error instanceof KvError && (error.retryable || error.reason === 'unauthenticated');
      if (!mayPass || transfers === MAX_TRANSFERS) throw error;
    }
  }
}
