// Joins a running cluster. A member that was added with `member add` learns its cluster ID and member ID by asking the
// peers in turn, first at their last known URLs and then at those in `--initial-cluster`.
//
// With `--rejoin`, it replaces the member that has the same peer URLs and lost its disk. Reusing the old ID could
// violate votes and acknowledgments that the member has forgotten, so it gets a new ID, and one configuration change
// swaps the two.
import { clusterId, memberId, messageOf } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../common/config/config.ts';
import { ServerError } from '../../common/errors.ts';
import { type DialOptions, dial, targetOf } from '../peers/address.ts';
import { type PeerAuth, callerAuth } from '../peers/peer-auth.ts';
import { peerTimeoutMs } from '../../common/config/peer-timeouts.ts';
import type { LogIdentity } from '../raft-log/codec.ts';
import { knownPeerUrls } from './peers-file.ts';
import { TlsFiles } from '../../common/network/tls-files.ts';
import { hasPeerError } from '../../common/network/peer-errors.ts';
import { type Wording, word } from '../../common/terms.ts';

/** In each round, every known peer is asked once. */
const ROUNDS = 10;
const RETRY_DELAY_MS = 1000;
/**
 * A rejoin gives up after this many rounds if the member that it would replace is still running. One rejection is not enough,
 * because a connection briefly outlives a machine that has vanished.
 */
const ROUNDS_WHILE_RUNNING = 3;

/** Returns the IDs that the cluster has assigned to this member. Throws `ServerError` with code `cannot-join`. */
export async function joinCluster({ config, env, logger }: { config: ServerConfig; env: Env; logger: Logger }): Promise<LogIdentity> {
  const others = await knownPeerUrls(env, config);
  if (others.length === 0)
    throw cannotJoin((terms) => `${terms.initialCluster} lists no other member: add a running member ${terms.asListedMember}`);
  const files = config.peerTls && (await TlsFiles.open(env, config.peerTls));
  const dialOptions = { env, electionMs: config.electionMs, tls: () => files?.client };
  const auth = await callerAuth({ env, config });
  // The errors of the latest round. A rejection is reported in preference to an unavailable peer.
  let rejection = '';
  let outage = '';
  for (let round = 0; round < ROUNDS; round++) {
    if (round > 0) await env.timers.sleep(RETRY_DELAY_MS);
    if (round >= ROUNDS_WHILE_RUNNING && hasPeerError(rejection, 'member-running'))
      throw cannotJoin(
        (terms) =>
          `member ${config.name} runs, and has its data: ${terms.alsoRejoin} is for a member whose disk was lost; to replace that member, stop it first`,
      );
    rejection = '';
    for (const url of others) {
      try {
        return await requestJoin(url, config, dialOptions, auth);
      } catch (error) {
        const reason = `${url}: ${messageOf(error)}`;
        if (error instanceof GrpcError && error.code === 'unauthenticated') throw cannotJoin((terms) => reason + terms.needsPeerSecret);
        if (error instanceof GrpcError && (error.code === 'unavailable' || error.code === 'deadline-exceeded')) outage = reason;
        else rejection = reason;
        logger.warn('join request failed', { url, reason: messageOf(error) });
      }
    }
  }
  if (rejection === '') throw cannotJoin(`${outage}; check that the other members are reachable and have a leader, and start again`);
  throw cannotJoin(
    (terms) =>
      `${rejection}; add this member first (distrokv member add ${config.name} --peer-urls=…), or start it with ${terms.alsoRejoin} if its disk was lost`,
  );
}

function cannotJoin(reason: Wording): ServerError {
  return new ServerError('cannot-join', (terms) => `cannot join the running cluster: ${word(reason, terms)}`);
}

async function requestJoin(url: string, config: ServerConfig, dialOptions: DialOptions, auth: PeerAuth): Promise<LogIdentity> {
  const channel = dial(targetOf(url), dialOptions);
  try {
    await auth.introduce(channel, targetOf(url));
    const request = { peerUrls: config.initialAdvertisePeerUrls.map(({ text }) => text), replace: config.rejoin === true };
    const response = await channel.unary(pb.Peer.methods.join, request, { timeoutMs: peerTimeoutMs('join', config.electionMs) });
    return { clusterId: clusterId(response.clusterId), memberId: memberId(response.memberId) };
  } finally {
    channel.close();
  }
}
