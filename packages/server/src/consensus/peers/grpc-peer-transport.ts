// The gRPC implementation of `PeerTransport`: the peer listeners and the outgoing connections to other members.
import type { Timer } from '@distrokv/env';
import { PeerSecret } from '../../common/network/peer-secret.ts';
import { PeerAuth } from './peer-auth.ts';
import { budgetOf } from '../../common/config/memory-budget.ts';
import { Peers } from './peers.ts';
import { SNAPSHOT_WINDOW } from './snapshot-stream.ts';
import { type ListenerOptions, listenOn, createGrpcServer } from '../../common/network/listeners.ts';
import { peerTimeoutMs } from '../../common/config/peer-timeouts.ts';
import { TlsFiles } from '../../common/network/tls-files.ts';
import type { PeerOptions, PeerTransport } from './transport.ts';

/** The allowance for a batch from a peer: appends of up to 1 MiB, and the messages that share their batch. */
const PEER_BATCH_BYTES = 16 << 20;
/**
 * A batch may also carry one command of the largest size that any member proposes. This must not depend on this
 * member's own settings: a member that refuses an entry which another member accepted can never replicate past it.
 */
const maxReceiveBytes = PEER_BATCH_BYTES + budgetOf(Infinity).proposalQueueBytes;

export function grpcPeerTransport(options: PeerOptions, { config, env, logger, http2 }: ListenerOptions): PeerTransport {
  let tls: TlsFiles | undefined;
  let reloading: Timer | undefined;
  const secret = new PeerSecret(env, config);
  const auth = new PeerAuth({ env, config }, secret, () => options.requiresSecret?.() === true);
  const maxQueuedBytes = budgetOf(config.memoryLimitBytes).peerQueueBytes;
  const peers = new Peers({
    ...options,
    env,
    logger,
    maxReceiveBytes,
    maxQueuedBytes,
    auth,
    electionMs: config.electionMs,
    tls: () => tls?.client,
  });
  // A Raft snapshot on a connection that has gone silent keeps the member from receiving another.
  const keepalive = {
    keepaliveMs: peerTimeoutMs('keepalive', config.electionMs),
    keepaliveTimeoutMs: peerTimeoutMs('ping', config.electionMs),
  };
  const server = createGrpcServer({ env, logger }, 'peers', { maxReceiveBytes, http2: { ...SNAPSHOT_WINDOW, ...keepalive, ...http2 } });
  peers.serve(server);
  return {
    send: (messages) => peers.send(messages),
    update: (addresses) => peers.update(addresses),
    part: (member) => peers.part(member),
    meet: (other) => peers.meet(other),
    connectedSinceMs: (peer) => peers.connectedSinceMs(peer),
    blocked: () => peers.blocked(),
    moved: () => peers.moved,
    traffic: () => peers.traffic,
    levelOf: (peer) => peers.levelOf(peer),
    releaseOf: (peer) => peers.releaseOf(peer),
    sendSnapshot: (to, source) => peers.sendSnapshot(to, source),
    observe: (member, request) => peers.observe(member, request),
    compare: (peer, comparison) => peers.compare(peer, comparison),
    erase: (member, request) => peers.erase(member, request),
    promote: (leader, learner) => peers.promote(leader, learner),
    renew: (leader, request) => peers.renew(leader, request),
    wallMs: (member) => peers.wallMs(member),
    ...(secret.isSet && { hasSecret: (peer) => peers.hasSecret(peer) }),
    enforceSecret: () => env.timers.defer(() => auth.enforce()),
    certificates: () => tls?.certificates ?? [],
    async listen() {
      await secret.load();
      if (secret.isSet) reloading = secret.watch(logger);
      tls = config.peerTls && (await TlsFiles.open(env, config.peerTls));
      await listenOn([{ server, urls: config.listenPeerUrls }], config, tls, logger);
    },
    async close() {
      reloading?.cancel();
      tls?.close();
      await peers.close();
      await server.close({ graceMs: 0 });
    },
  };
}
