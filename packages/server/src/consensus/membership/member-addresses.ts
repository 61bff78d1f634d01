// Detects members whose actual address differs from the peer URLs in the cluster configuration. A member may have moved
// before or after its URLs were updated, or the URLs may contain a typo. The cluster keeps working as long as the
// members can find each other. Each mismatch is logged once a minute and reported by the Status RPC, with the command
// that fixes it.
//
// If the settings list all members at new addresses, the cluster has either moved or been copied. Its members cannot tell
// which, so they stay away from the registered addresses, where the original may still be running.
import { type MemberId, Throttle, hexId } from '@distrokv/base';
import type { Env, Logger, Timer } from '@distrokv/env';
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { Configuration } from '@distrokv/raft';
import { type EndpointUrl, type ServerConfig, parseEndpointUrl } from '../../common/config/config.ts';
import { targetOf, urlOf } from '../peers/address.ts';
import type { MovedPeer, PeerAddress, PeerDirectory, PeerTransport } from '../peers/transport.ts';
import { memberName } from '../replica/membership.ts';
import type { ListedMember, MembershipManager } from './manager.ts';

const CHECK_INTERVAL_MS = 5000;
const LOG_INTERVAL_MS = 60_000;
/** A grace period, because members that are started together do not come up at the same instant. */
const ISOLATED_AFTER_MS = 10_000;

export interface MemberAddressesOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly config: ServerConfig;
  readonly memberId: MemberId;
  readonly configuration: () => Configuration;
  readonly leader: () => MemberId | undefined;
  /** Returns the members as the store records them, including their names. */
  readonly members: () => readonly pb.Member[];
  readonly peers: () => Pick<PeerTransport, 'connectedSinceMs' | 'moved'>;
  readonly manager: Pick<MembershipManager, 'desired'> | undefined;
  /** Called when the members file has changed the result of `addresses`. */
  readonly onChange: (addresses: readonly PeerAddress[]) => void;
}

export class MemberAddresses implements PeerDirectory {
  readonly #options: MemberAddressesOptions;
  #timer: Timer | undefined;
  readonly #warnings = new Throttle(LOG_INTERVAL_MS);
  /** The last time that a peer was connected, or else the time that this member started. */
  #lastContactMs = 0;
  /** The registered URLs when this member started. A move replaces them one at a time. */
  #initial: Configuration['addresses'] | undefined;
  /** The result of `#unregisteredText` at the last check. */
  #lastUnregistered = '';

  constructor(options: MemberAddressesOptions) {
    this.#options = options;
  }

  start(): void {
    const { env } = this.#options;
    this.#lastContactMs = env.clock.monotonicMs();
    this.#lastUnregistered = this.#unregisteredText();
    // Do not check immediately: the peers may know of an update to this member's URLs that is not in its log yet.
    this.#timer = env.timers.every(CHECK_INTERVAL_MS, () => {
      this.#followMembersFile();
      this.#logProblems();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /**
   * Returns the addresses at which to dial each peer: its URLs in the cluster configuration and, in case it has moved,
   * its URLs in the members file or in `--initial-cluster`.
   */
  addresses({ addresses }: Configuration): PeerAddress[] {
    const initial = (this.#initial ??= addresses);
    const listed = this.#listedPeers;
    const hasClusterMoved = this.#hasClusterLeft(initial);
    const others = [...addresses].filter(([id]) => id !== this.#options.memberId);
    return others.map(([id, urls]) => {
      const isVacated = hasClusterMoved && initial.get(id)?.join() === urls.join();
      const named = listed.filter(({ name }) => name === memberName(this.#options.members(), id));
      // The members may have new names too. The handshake then finds out which one is where.
      const candidates = isVacated && named.length === 0 ? listed : named;
      return { id, targets: urls.map(targetOf), elsewhere: candidates.flatMap(({ peerUrls }) => peerUrls.map(targetOf)), isVacated };
    });
  }

  addressOf(member: MemberId): PeerAddress | undefined {
    return this.addresses(this.#options.configuration()).find(({ id }) => id === member);
  }

  /** Without a members file, a member may move before the operator runs `member update`. */
  allowsMoveTo(urls: readonly string[]): boolean {
    return this.#options.manager === undefined || this.#listedPeers.some(({ peerUrls }) => peerUrls.some((url) => urls.includes(url)));
  }

  /** The other members according to this member's settings. */
  get #listedPeers(): ListedMember[] {
    const { config, manager } = this.#options;
    const listed =
      manager?.desired.members ?? config.initialCluster.map(({ name, peerUrls }) => ({ name, peerUrls: peerUrls.map(({ text }) => text) }));
    return listed.filter(({ name }) => name !== config.name);
  }

  /** Whether the settings list peers, and place neither them nor this member at any of the `registered` URLs. */
  #hasClusterLeft(registered: Configuration['addresses']): boolean {
    const { config, manager, memberId: selfId } = this.#options;
    // etcd ignores the `--initial-*` flags after the first start, so they may be older than the registered URLs.
    if (manager === undefined && registered.get(selfId)?.some((url) => mayResolveToSelf(config, url))) return false;
    const peerUrls = this.#listedPeers.flatMap((peer) => peer.peerUrls);
    const listed = new Set([...peerUrls, ...config.initialAdvertisePeerUrls.map(({ text }) => text)]);
    return registered.has(selfId) && peerUrls.length > 0 && ![...registered.values()].flat().some((url) => listed.has(url));
  }

  /** Returns the targets that only the settings provide, in a form that can be compared. */
  #unregisteredText(): string {
    const addresses = this.addresses(this.#options.configuration());
    return addresses.flatMap(({ targets, elsewhere = [] }) => elsewhere.filter((target) => !targets.includes(target))).join();
  }

  #followMembersFile(): void {
    const { manager, configuration, onChange } = this.#options;
    if (manager === undefined) return;
    const previous = this.#lastUnregistered;
    this.#lastUnregistered = this.#unregisteredText();
    if (this.#lastUnregistered !== previous) onChange(this.addresses(configuration()));
  }

  /** The current problems with their remedies, one line each. */
  get problems(): string[] {
    return [...this.#localUrlProblems(), ...this.#movedPeers.map((peer) => this.#describe(peer)), ...this.#isolationProblems()];
  }

  /**
   * Set if this member is joining and the leader has not reached it in time. The message names only this member's own
   * addresses, so any client may see it.
   */
  get joinProblem(): string | undefined {
    return this.#options.configuration().addresses.size === 0 ? this.#isolationProblems()[0] : undefined;
  }

  #localUrlProblems(): string[] {
    const { config, memberId: selfId, configuration } = this.#options;
    const { addresses } = configuration();
    const listed = addresses.get(selfId) ?? [];
    if (addresses.size < 2 || listed.length === 0 || listed.some((url) => mayResolveToSelf(config, url))) return [];
    const advertised = config.initialAdvertisePeerUrls.map(({ text }) => text);
    return [this.#describeMismatch('this member', selfId, listed, advertised)];
  }

  /** The peers that have been at an unlisted address for at least one check interval. */
  get #movedPeers(): MovedPeer[] {
    const { env, peers } = this.#options;
    const cutoffMs = env.clock.monotonicMs() - CHECK_INTERVAL_MS;
    return (peers().moved?.() ?? []).filter(({ sinceMs }) => sinceMs <= cutoffMs);
  }

  #describe({ id, at, listed }: MovedPeer): string {
    return this.#describeMismatch(`member ${memberName(this.#options.members(), id)}`, id, listed.map(urlOf), [urlOf(at)]);
  }

  /** Formats an address mismatch with both addresses and both remedies. */
  #describeMismatch(subject: string, id: MemberId, listed: readonly string[], at: readonly string[]): string {
    const command = `distrokv member update ${hexId(id)} --peer-urls=${at.join()}`;
    const remedy = this.#options.manager === undefined ? `run "${command}"` : 'list its new address in every members file';
    return `${subject} is at ${at.join()}, but is registered at ${listed.join()}: start it there, or ${remedy}`;
  }

  /** Reports a problem if no peer has been connected for `ISOLATED_AFTER_MS`. */
  #isolationProblems(): string[] {
    const { env, config, memberId: selfId, configuration, leader, peers } = this.#options;
    const { addresses } = configuration();
    const others = [...addresses].filter(([id]) => id !== selfId);
    const nowMs = env.clock.monotonicMs();
    if (others.some(([id]) => peers().connectedSinceMs(id) !== undefined)) this.#lastContactMs = nowMs;
    if (nowMs - this.#lastContactMs < ISOLATED_AFTER_MS) return [];
    const advertised = config.initialAdvertisePeerUrls.map(({ text }) => text).join();
    // A joining member knows no peers until the leader has reached it.
    if (addresses.size === 0 && leader() === undefined) {
      const listenUrls = config.listenPeerUrls.map(({ text }) => text).join();
      return [`no peer has connected to this member: peers dial it at ${advertised}, and it listens at ${listenUrls} (--listen-peer-urls)`];
    }
    if (others.length === 0) return [];
    const peerList = this.addresses(configuration())
      .map(
        ({ id, targets, elsewhere = [], isVacated = false }) =>
          `${memberName(this.#options.members(), id)} at ${(isVacated ? elsewhere : targets).map(urlOf).join()}`,
      )
      .join(', ');
    const list = this.#options.manager === undefined ? 'an --initial-cluster' : 'a members file';
    return [
      `no peer is reachable: this member is at ${advertised} and is dialing ${peerList}; if all members have moved, start each with ${list} that lists their new addresses`,
    ];
  }

  #logProblems(): void {
    const { env, logger, memberId: selfId } = this.#options;
    const nowMs = env.clock.monotonicMs();
    // To avoid duplicates, only the leader logs moved followers, and followers log only a moved leader. Without a
    // leader, every member logs every moved peer.
    const leader = this.#options.leader();
    const moved = this.#movedPeers.filter(({ id }) => leader === undefined || leader === selfId || leader === id);
    const problems = [...this.#localUrlProblems(), ...moved.map((peer) => this.#describe(peer)), ...this.#isolationProblems()];
    this.#warnings.keepOnly(problems);
    for (const problem of problems) if (this.#warnings.admit(nowMs, problem)) logger.warn(problem);
  }
}

/**
 * Whether a registered URL may reach a member with these settings. A host name cannot be compared with an IP address
 * here, so such a pair counts as a possible match.
 */
function mayResolveToSelf({ initialAdvertisePeerUrls, listenPeerUrls }: ServerConfig, listed: string): boolean {
  if (initialAdvertisePeerUrls.some(({ text }) => text === listed)) return true;
  const { host, port } = parseEndpointUrl(listed, 'a peer URL');
  const matches = (url: EndpointUrl): boolean =>
    url.port === port && (isWildcardAddress(url.host) || url.host === host || isIpAddress(url.host) !== isIpAddress(host));
  return listenPeerUrls.some(matches);
}

function isWildcardAddress(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}

function isIpAddress(host: string): boolean {
  return /^[\d.]+$/.test(host) || host.includes(':');
}
