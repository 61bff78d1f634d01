// Fetches a Raft snapshot from a peer to replace a corrupt store. It opens its own connection, because the member and
// its peer transport may not be running.
import { EMPTY } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { OWN_LEVEL } from '@distrokv/mvcc';
import type { ServerConfig } from '../../common/config/config.ts';
import { dial } from '../../consensus/peers/address.ts';
import { callerAuth } from '../../consensus/peers/peer-auth.ts';
import { FORMAT_VERSION } from '../../consensus/peers/peers.ts';
import { borrowSnapshot } from '../../consensus/peers/snapshot-stream.ts';
import { TlsFiles } from '../../common/network/tls-files.ts';
import type { Borrow } from '../../consensus/peers/transport.ts';

export function createSnapshotFetcher({ env, config }: { readonly env: Env; readonly config: ServerConfig }): Borrow {
  const peerUrls = config.initialAdvertisePeerUrls.map(({ text }) => text);
  return async (targets, { clusterId, memberId }, index) => {
    const files = config.peerTls && (await TlsFiles.open(env, config.peerTls));
    const auth = await callerAuth({ env, config });
    const greeting = { startNumber: 0, run: 0, clusterUuid: EMPTY, initialDigest: 0, ackIntervalMs: 0, release: '' };
    const hello = { clusterId, memberId, formatVersion: FORMAT_VERSION, peerUrls, level: OWN_LEVEL, ...greeting };
    let failure: unknown = new GrpcError('unavailable', 'the peer has no known address');
    for (const target of targets) {
      const channel = dial(target, { env, electionMs: config.electionMs, tls: () => files?.client });
      try {
        await auth.introduce(channel, target);
        const remote = await borrowSnapshot(channel, hello, index, env.timers);
        const close = async (): Promise<void> => {
          await remote.close();
          channel.close();
        };
        return { ...remote, close };
      } catch (error) {
        failure = error;
        channel.close();
      }
    }
    throw failure;
  };
}
