// Replaces the store of a stopped member with a snapshot from one of its peers.
//
// The member's own data may be the only intact copy, whatever is wrong with the rest of its files. It therefore stays in
// place until a snapshot has passed its check. If the disk cannot hold both, a peer first has to show a snapshot whose
// files are all intact, and only then is the data given up.
import { type LogIndex, messageOf } from '@distrokv/base';
import { type Env, FsError, type Logger } from '@distrokv/env';
import { LsmError } from '@distrokv/lsm';
import type { ServerConfig } from '../../common/config/config.ts';
import { hasMarker } from '../../common/files/data-files.ts';
import { type DamageError, ServerError, messageIn } from '../../common/errors.ts';
import type { CheckedStore } from '../../data-dir/check-store.ts';
import { type Installation, commitInstall } from '../../data-dir/install.ts';
import { discardReplacedData } from '../../data-dir/set-aside.ts';
import { discardStaging } from '../../data-dir/staging.ts';
import { knownPeerUrls } from '../../consensus/membership/peers-file.ts';
import { targetsOf } from '../../consensus/peers/address.ts';
import type { Borrow, LentSnapshot } from '../../consensus/peers/transport.ts';
import type { LogIdentity } from '../../consensus/raft-log/codec.ts';
import { SnapshotReceiver } from '../../data-dir/snapshot/receiver.ts';
import type { Terms } from '../../common/terms.ts';

const ROUNDS = 10;
const RETRY_DELAY_MS = 1000;

export interface ReplaceOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly config: ServerConfig;
  readonly borrow: Borrow;
  readonly cause: DamageError;
  /** The member that will serve the snapshot. */
  readonly identity: LogIdentity;
  /** The snapshot must include at least this entry. */
  readonly minIndex: LogIndex;
  readonly installationOf: (snapshot: CheckedStore) => Pick<Installation, 'replaces' | 'log'>;
  /** Whether the member still has data that takes the room of a snapshot. */
  readonly hasOwnData: boolean;
}

/**
 * Tries each peer in turn, for several rounds, and commits the installation of the first usable snapshot. Resolves to
 * `no-room` instead if a peer has an intact snapshot that does not fit next to the member's data. The data directory must
 * be locked. Throws `ServerError` with code `corrupt` if no peer can help.
 */
export async function replaceStoreFromPeer(options: ReplaceOptions): Promise<CheckedStore | 'no-room'> {
  const { env, logger, config, cause } = options;
  const { dataDirectory: path } = config;
  const others = targetsOf(await knownPeerUrls(env, config));
  let reason = '';
  for (let round = 0; round < ROUNDS; round++) {
    if (round > 0) await env.timers.sleep(RETRY_DELAY_MS);
    for (const target of others) {
      try {
        const result = await tryPeer(options, target);
        if (result !== undefined) return result;
      } catch (error) {
        if (await hasMarker(env.fs, path, 'INSTALL')) throw error;
        reason = `${target}: ${messageOf(error)}`;
        logger.warn('failed to fetch a snapshot from a peer', { at: target, reason: messageOf(error) });
      }
    }
  }
  const remedy = (terms: Terms): string =>
    'start this member again when one is running; if no member has intact data, restore the cluster from a backup, ' +
    `or run "distrokv lsm repair ${path}" on one member and start it with ${terms.forceNewCluster}`;
  throw new ServerError(
    'corrupt',
    (terms) => `${messageIn(terms, cause)}; automatic recovery failed because no peer supplied a snapshot (${reason}): ${remedy(terms)}`,
    {
      cause,
    },
  );
}

async function tryPeer(options: ReplaceOptions, target: string): Promise<CheckedStore | 'no-room' | undefined> {
  const { env, logger, config, borrow, identity, minIndex, installationOf, hasOwnData } = options;
  const { dataDirectory } = config;
  let store: CheckedStore | undefined;
  const onReceived = (snapshot: CheckedStore): void => void (store = snapshot);
  const receiver = new SnapshotReceiver({ env, logger, dataDirectory, isNeeded: (index) => index >= minIndex, onReceived });
  const withSnapshot = async (use: (remote: LentSnapshot) => Promise<unknown>): Promise<void> => {
    const remote = await borrow([target], identity, minIndex);
    try {
      await use(remote);
    } finally {
      await remote.close();
    }
  };
  try {
    await withSnapshot((remote) => receiver.receive(remote));
    if (store) await commitInstall({ env, dataDirectory, store, keepsOldDataFor: identity.memberId, ...installationOf(store) });
    return store;
  } catch (error) {
    const isFull = (error instanceof FsError || error instanceof LsmError) && error.code === 'no-space';
    if (!isFull || !hasOwnData || (await hasMarker(env.fs, dataDirectory, 'INSTALL'))) throw error;
  }
  await discardStaging(env.fs, dataDirectory);
  await withSnapshot((remote) => receiver.verifyWithoutKeeping(remote));
  await discardReplacedData(env.fs, dataDirectory, identity.memberId);
  logger.warn("the disk cannot hold a peer's snapshot next to this member's data, which is deleted because the snapshot is intact", {
    at: target,
  });
  return 'no-room';
}
