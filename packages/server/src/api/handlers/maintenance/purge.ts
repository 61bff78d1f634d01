// The calls of a purge, which removes deleted and overwritten data from the files of every member.
//
// `Purge` discards the history. The client then repeats `ContinuePurge`, which asks the members in turn whether they have erased it
// (tasks/eraser.ts), and thereby starts the first that has not. The member that serves these calls keeps no state. So a purge
// survives a failover, and includes a member that has joined, restarted or installed a snapshot meanwhile.
import { hexId, memberId, messageOf } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { ApiError } from '@distrokv/mvcc';
import type { keyspb } from '@distrokv/proto';
import { type ServiceContext, header } from '../context.ts';
import { expireLeftoverEntries } from './leftover-entries.ts';
import type { ServiceHandlers } from '../../pipeline/chain.ts';
import type { Eraser } from '../../tasks/eraser.ts';
import type { ExpiryTask } from '../../tasks/expiry.ts';
import { type Cancellable, runInSlices } from '../../../common/scheduling/time-slices.ts';

const EXPIRY_POLL_MS = 50;

type Handlers = Pick<ServiceHandlers<typeof keyspb.Keys>, 'continuePurge' | 'purge'>;

export function purgeHandlers(context: ServiceContext, eraser: Eraser, expiry: ExpiryTask): Handlers {
  const { env, replica, store } = context;

  /**
   * Waits until every key that is due now has been deleted. Other calls tolerate a key that has only just expired, but a later
   * deletion would write the key's name into the part of the log that the purge keeps.
   */
  async function awaitExpiries(call: Cancellable): Promise<void> {
    const { now } = expiry;
    while ((await runInSlices(env, store.expiries.dueSince({ wallMs: 0, runningMs: 0 }, now, 1), call)).length > 0) {
      if (call.signal.aborted) throw new GrpcError('cancelled', 'the purge was cancelled while expired keys were being deleted');
      await env.timers.sleep(EXPIRY_POLL_MS);
    }
  }

  /**
   * Asks the members in turn, and stops at the first that is not done, so that the others serve at full speed. Throws an error that
   * begins with `failure` if a member reports an obstacle.
   */
  async function isErasedEverywhere(revision: number, failure: string): Promise<boolean> {
    const { members } = store;
    for (const { id, name } of members) {
      const { done, obstacle } = await eraser
        .ask(memberId(id), { revision, backupIndex: 0 })
        .catch((error: unknown) => ({ done: false, obstacle: `it does not respond (${messageOf(error)})` }));
      const where = members.length > 1 ? ` on member ${name || hexId(memberId(id))}` : '';
      if (obstacle !== '') throw new GrpcError('failed-precondition', `${failure}${where}, because ${obstacle}`);
      if (!done) return false;
    }
    return true;
  }

  return {
    async purge(_request, call, principal) {
      // Revision 0 erases nothing. It only has each member check for obstacles.
      await isErasedEverywhere(0, 'the purge cannot begin');
      await awaitExpiries(call);
      await expireLeftoverEntries(context, expiry.now, call);
      // A compaction keeps the keys that changed at its own revision, so it must be at a later one than any so far.
      const request = { revision: store.state.revision + 1, physical: false };
      await replica.propose({ kind: 'raise-revision', request }, principal);
      // `raise-revision` also compacts, but does nothing if a write has reached that revision first.
      if (store.state.compactRevision < request.revision)
        await replica.propose({ kind: 'compact', request }).catch((error: unknown) => {
          if (!(error instanceof ApiError && error.code === 'compacted')) throw error;
        });
      return { header: header(context, request.revision) };
    },
    async continuePurge({ revision }) {
      if (revision < 1 || revision > store.state.compactRevision)
        throw new GrpcError('failed-precondition', `no purge has begun at revision ${revision}`);
      return { done: await isErasedEverywhere(revision, 'the purge is incomplete') };
    },
  };
}
