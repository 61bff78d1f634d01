// The bootstrap check: decides whether a member with an empty data directory may take part in Raft.
//
// Raft is safe only if members remember their votes and the entries that they acknowledged. A member whose disk was
// replaced, and which is then started with its usual flags, has forgotten both but computes the same member ID. It
// could vote twice in one term, or help elect a leader that lacks a committed write. Locally, this looks exactly like a
// first start, so only the peers can tell the difference.
//
// A member with an empty directory therefore sends and accepts no Raft messages until its peers confirm that it is new.
// Either of these is enough:
// - A majority of the initial members, including this one, has no data, and no member that responds has any. The
//   cluster is being bootstrapped, unless its backup target holds an earlier one.
// - A leader that was elected without this member confirms that it has never participated.
//
// If a peer remembers the member, the member stops with an error that explains how to rejoin under a new ID. The check
// cannot help if a majority loses its disks while the other members are unreachable, because that looks like a new
// cluster.
//
// This class also handles the results of the peer handshake (`consensus/peers/handshake.ts`), which detects a member that returns
// with a stale data directory or with the data of another cluster.
import { Backoff, type ClusterId, type MemberId, Throttle, hexId, messageOf } from '@distrokv/base';
import type { Env, Logger } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import type { Store } from '@distrokv/mvcc';
import type { ServerConfig } from '../../common/config/config.ts';
import { ServerError } from '../../common/errors.ts';
import { type PeerRejection, type Greeting, type IncarnationRegistry, ANONYMOUS_GREETING } from '../peers/handshake.ts';
import type { Replica } from '../replica/replica.ts';
import type { PeerAddress, PeerTransport, Standing } from '../peers/transport.ts';
import { hasPeerError, peerErrorMarkers } from '../../common/network/peer-errors.ts';
import { FLAG_TERMS, type Terms } from '../../common/terms.ts';

const INITIAL_BACKOFF_MS = 20;
const MAX_BACKOFF_MS = 1000;
/** How often a waiting member repeats its log message. */
const LOG_INTERVAL_MS = 60_000;

interface QueryResult {
  readonly address: string;
  /** Undefined if the query failed. */
  readonly standing: Standing | undefined;
  readonly reason: string;
}

/** Why the backup target forbids a new cluster. One that cannot be read is waited for, like a peer. */
export interface BackupObstacle {
  readonly error: Error;
  readonly isFinal: boolean;
}

export interface BootstrapCheckOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly config: ServerConfig;
  readonly clusterId: ClusterId;
  readonly memberId: MemberId;
  readonly incarnations: IncarnationRegistry;
  readonly store: Store;
  readonly replica: () => Replica;
  readonly peers: () => PeerTransport;
  /** Called when this member must stop, because it has lost its state or its data belongs to another cluster. */
  readonly onFatal: (error: ServerError) => void;
}

export class BootstrapCheck {
  readonly #options: BootstrapCheckOptions;
  /** The peers that this member rejects, with the reason for each. */
  readonly #rejectedPeers = new Map<MemberId, PeerRejection>();
  /** The peers that reject this member because its data belongs to another cluster. */
  readonly #rejectedBy = new Set<MemberId>();
  /** The last accepted greeting of each peer, which includes its cluster UUID. */
  readonly #handshakes = new Map<MemberId, Greeting>();
  #isParticipating = false;
  #awaitedPeers = '';
  readonly #warnings = new Throttle(LOG_INTERVAL_MS);
  #stopped = false;

  constructor(options: BootstrapCheckOptions) {
    this.#options = options;
  }

  /**
   * Resolves to whether this member may participate. Peers are queried only if the member has no state and is not
   * alone. `persist` must durably record the participation. It runs before any peer learns of it, because a member that
   * peers know is rejected if it restarts with an empty directory. No cluster is created while `findObstacle` finds one, and
   * this rejects if it is final.
   */
  async run(
    hasState: boolean,
    others: readonly PeerAddress[],
    persist: () => Promise<void>,
    findObstacle: () => Promise<BackupObstacle | undefined>,
  ): Promise<boolean> {
    if (!hasState && others.length > 0 && !(await this.#isNew(others, findObstacle))) return false;
    await persist();
    this.#isParticipating = true;
    return true;
  }

  stop(): void {
    this.#stopped = true;
  }

  get isParticipating(): boolean {
    return this.#isParticipating;
  }

  /** Returns this member's side of the handshake. It is anonymous until the member participates. */
  greeting(): Greeting {
    const { incarnations, store } = this.#options;
    if (!this.#isParticipating) return ANONYMOUS_GREETING;
    return { ...incarnations.greeting(store.cluster.uuid, store.state.appliedIndex > 0), initialDigest: store.cluster.initialDigest };
  }

  /** Handles a peer's side of the handshake. Returns the reason if the peer is rejected. */
  async onGreeting(from: MemberId, remote: Greeting): Promise<PeerRejection | undefined> {
    const { incarnations } = this.#options;
    const rejection = await incarnations.meet(from, remote, this.greeting());
    if (rejection) this.#rejectPeer(from, rejection);
    else {
      // An anonymous greeting does not clear a rejection. It may come from the very member that lost its state and is
      // now running the bootstrap check.
      if (remote.number > 0) {
        this.#rejectedPeers.delete(from);
        if (remote.clusterUuid.length > 0) this.#rejectedBy.delete(from);
      }
      this.#handshakes.set(from, remote);
    }
    return rejection;
  }

  #rejectPeer(member: MemberId, rejection: PeerRejection): void {
    if (this.#rejectedPeers.get(member)?.why === rejection.why) return;
    this.#rejectedPeers.set(member, rejection);
    this.#options.logger.error('rejected a peer until it rejoins as a new member', {
      peer: this.#nameOf(member),
      reason: rejection.why,
      remedy: REJOIN_REMEDY,
    });
  }

  /**
   * Called when this member learns the cluster UUID. Rechecks the accepted peers, and disconnects those with a
   * different UUID.
   */
  onClusterUuid(): void {
    for (const [member, remote] of this.#handshakes)
      if (remote.clusterUuid.length > 0)
        void this.onGreeting(member, remote).then((rejection) => rejection && this.#options.peers().part(member));
  }

  /**
   * Called when a peer rejects this member. A UUID mismatch is fatal only when a majority of the voters reports it. The
   * other kinds are fatal at once, because the peer may be the only witness, and this member could form a quorum with
   * the others. Stopping gives up no data: the directory stays until a quorum has replaced the member.
   */
  onRejected(peer: MemberId, { kind, why: reason }: PeerRejection): void {
    const { replica, config, incarnations } = this.#options;
    if (kind === 'lost-memory') {
      const problem = `this member has a stale data directory and may have lost votes or acknowledged entries (${reason})`;
      const fail = (): false => this.#fail(problem, (terms) => rejoinRemedy(config, terms));
      incarnations.markStale().then(fail, fail);
      return;
    }
    if (kind === 'superseded') {
      this.#fail(`this member's data directory belongs to an earlier cluster (${reason})`, (terms) => rejoinRemedy(config, terms));
      return;
    }
    this.#rejectedBy.add(peer);
    const { voters } = replica().status.configuration;
    if (2 * voters.filter((voter) => this.#rejectedBy.has(voter)).length <= voters.length) return;
    this.#fail(`this member's data directory belongs to an earlier cluster or another restore (${reason})`, (terms) =>
      rejoinRemedy(config, terms),
    );
  }

  /** Called when the current leader knows that this member acknowledged entries that are missing from its log. */
  onLostEntries(): void {
    const { config } = this.#options;
    this.#fail('this member has lost log entries that it acknowledged, because its data directory is stale or corrupt', (terms) =>
      rejoinRemedy(config, terms),
    );
  }

  /** Answers the bootstrap query of a peer with an empty data directory. */
  async standingOf(clusterId: bigint, requester: MemberId): Promise<Standing> {
    const { memberId } = this.#options;
    const replica = this.#options.replica();
    // Members with different cluster IDs can never form one cluster, even if both are new.
    if (clusterId !== this.#options.clusterId)
      throw new GrpcError(
        'failed-precondition',
        `${peerErrorMarkers['cluster-id-mismatch']}: this member is of ${hexId(this.#options.clusterId)}, not of ${hexId(clusterId)}${replica.status.lastIndex > 0 ? peerErrorMarkers['cluster-has-data'] : ''}`,
      );
    // Check the log rather than the commit index, because entries may be committed without this member knowing it yet.
    if (replica.status.lastIndex === 0) return 'empty';
    if (this.#hasParticipated(requester)) return 'known';
    if (replica.leader !== memberId) return 'unknown';
    await replica.linearize();
    // A new leader may only now have applied the entry that published the member's name.
    if (this.#hasParticipated(requester)) return 'known';
    return replica.leader === memberId ? 'new' : 'unknown';
  }

  /** Whether a member with an empty data directory is known to have run before. If so, it is rejected from now on. */
  #hasParticipated(requester: MemberId): boolean {
    const { store, incarnations } = this.#options;
    const replica = this.#options.replica();
    const hasName = store.members.some(({ id, name }) => id === requester && name !== '');
    if (hasName || incarnations.knows(requester) || (replica.status.match.get(requester) ?? 0) > 0) {
      this.#rejectPeer(requester, { kind: 'lost-memory', why: 'it has participated before, but its data directory is empty' });
      return true;
    }
    return false;
  }

  /**
   * A message that lists the peers that the bootstrap check is still waiting for, or undefined if it is not waiting.
   */
  get waitingFor(): string | undefined {
    return !this.#isParticipating && this.#awaitedPeers !== '' ? `${WAITING_MESSAGE}: ${this.#awaitedPeers}` : undefined;
  }

  /**
   * The problems to report in this member's status: one line per rejected member. If the member is connected, the
   * rejected process was another one with its ID, and the member needs no remedy.
   */
  get problems(): string[] {
    const { store, peers } = this.#options;
    const members = store.members.filter(({ id }) => peers().connectedSinceMs(id as MemberId) === undefined);
    const rejected = [...this.#rejectedPeers].filter(([member]) => members.some(({ id }) => id === member));
    return rejected.map(([member, { why: reason }]) => `member ${this.#nameOf(member)} is rejected: ${reason}: ${REJOIN_REMEDY}`);
  }

  /**
   * Queries the peers with backoff until they give a decision. Returns false if the member is not new, or if it is
   * stopped first.
   */
  async #isNew(others: readonly PeerAddress[], findObstacle: () => Promise<BackupObstacle | undefined>): Promise<boolean> {
    const { env } = this.#options;
    let obstacle: BackupObstacle | undefined;
    const backoff = new Backoff({ firstMs: INITIAL_BACKOFF_MS, maxMs: MAX_BACKOFF_MS });
    while (!this.#stopped) {
      let results = await Promise.all(others.map((other) => this.#query(other)));
      let decision = this.#decide(results);
      if (decision === true && !results.some(({ standing }) => standing === 'new')) {
        // The others may have created the cluster and its backup since they responded, so only a second round is final.
        if (obstacle?.isFinal === true) throw obstacle.error;
        obstacle = await findObstacle();
        if (obstacle)
          [decision, results] = [undefined, [{ address: 'the backup target', standing: undefined, reason: obstacle.error.message }]];
      }
      if (decision !== undefined) return decision;
      const backoffMs = backoff.nextMs();
      if (backoffMs === MAX_BACKOFF_MS) this.#logWaiting(results);
      await env.timers.sleep(backoffMs);
    }
    return false;
  }

  /** Returns whether this member is new, or undefined if the responses are not conclusive yet. */
  #decide(results: readonly QueryResult[]): boolean | undefined {
    const { config, clusterId } = this.#options;
    const count = (standing: Standing): number => results.filter((result) => result.standing === standing).length;
    const known = results.find(({ standing }) => standing === 'known');
    if (known)
      return this.#fail(
        `this member has an empty data directory, but the member at ${known.address} reports that it has participated before, so its data was lost`,
        (terms) =>
          `${rejoinRemedy(config, terms)}; if you are recreating the cluster, move the data directory of ${known.address} aside instead`,
      );
    if (count('new') > 0) return true;
    const mismatched = results.filter(({ reason }) => hasPeerError(reason, 'cluster-id-mismatch'));
    if (2 * mismatched.length > results.length)
      return this.#fail(
        `this member's configuration yields cluster ID ${hexId(clusterId)}, but its peers have a different one (${mismatched[0]?.reason})`,
        (terms) =>
          `if this member was added to a running cluster, start it with ${terms.join}; otherwise use the same ${terms.clusterIdentity} on all members`,
      );
    // Without this check, two new members could form a majority and serve an empty store next to the cluster that has
    // the data.
    const withData = mismatched.find(({ reason }) => hasPeerError(reason, 'cluster-has-data'));
    if (withData)
      return this.#fail(
        `a cluster with data is already running at ${withData.address}, and this member is not part of it`,
        (terms) =>
          `to join it, run "distrokv member add" there and start this member with ${terms.join}; otherwise stop that cluster and move its data aside`,
      );
    // A majority of all members, including this one, must be empty.
    return count('unknown') === 0 && 2 * (count('empty') + 1) > results.length + 1 ? true : undefined;
  }

  #logWaiting(results: readonly QueryResult[]): void {
    const { env, logger } = this.#options;
    const waitingFor = results
      .flatMap(({ address, standing, reason }) => (standing === 'empty' ? [] : [`${address} (${reason})`]))
      .join(', ');
    this.#awaitedPeers = waitingFor;
    this.#warnings.keepOnly([waitingFor]);
    if (this.#warnings.admit(env.clock.monotonicMs(), waitingFor)) logger.warn(WAITING_MESSAGE, { waiting_for: waitingFor });
  }

  async #query(other: PeerAddress): Promise<QueryResult> {
    const address = other.targets.join(',');
    try {
      const standing = await this.#options.peers().meet(other);
      return { address, standing, reason: standing === 'unknown' ? 'has data but no leader yet' : '' };
    } catch (error) {
      return { address, standing: undefined, reason: messageOf(error) };
    }
  }

  #nameOf(member: MemberId): string {
    const name = this.#options.store.members.find(({ id }) => id === member)?.name;
    return name ? `${name} (${hexId(member)})` : hexId(member);
  }

  #fail(problem: string, remedy: (terms: Terms) => string): false {
    this.#stopped = true;
    this.#options.onFatal(new ServerError('lost-data', (terms) => `${problem}: ${remedy(terms)}`));
    return false;
  }
}

const WAITING_MESSAGE = 'this member has an empty data directory and is waiting for its peers to confirm that it is new';
const REJOIN_REMEDY = `if that process is a copy, stop it; otherwise move its data directory aside and start it with ${FLAG_TERMS.rejoin}`;

function rejoinRemedy({ dataDirectory }: ServerConfig, terms: Terms): string {
  return `to rejoin as a new member, move ${dataDirectory} aside and start with ${terms.rejoin}; keep the old directory until the cluster serves its data`;
}
