// Tells a member that has restarted or moved from a second process that runs on a copy of its data directory.
//
// A copy has the member's ID, the cluster's UUID and the next start number, so its hello looks like that of a restart.
// If it were accepted, it would vote next to the original, and the original would count as stale from then on. The one
// thing that a copy lacks is the member's registered address. If a new process advertises another address, or appears
// while its predecessor is still connected, the receiver therefore dials the registered address to see who responds.
//
// An ordinary restart needs no such probe. The probe is an anonymous handshake, which every version responds to.
import { type MemberId, hexId } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import { type DialOptions, dial, targetsOf, urlOf } from './address.ts';
import { formatRejection } from './handshake.ts';
import type { PeerAuth } from './peer-auth.ts';
import { peerTimeoutMs } from '../../common/config/peer-timeouts.ts';
import { type PeerDirectory, currentTargetsOf } from './transport.ts';

export interface CopyCheckOptions extends DialOptions {
  readonly directory: PeerDirectory;
  readonly auth?: PeerAuth | undefined;
  readonly hello: () => pb.PeerHello;
  readonly isConnected: (member: MemberId) => boolean;
  /** Runs the checks of `handshake.ts` on the process that a probe has found. */
  readonly accepts: (member: MemberId, hello: pb.PeerHello) => Promise<boolean>;
}

export class CopyCheck {
  readonly #options: CopyCheckOptions;
  /** The run ID of the last accepted process of each member. */
  readonly #runs = new Map<MemberId, number>();
  readonly #closing = new AbortController();

  constructor(options: CopyCheckOptions) {
    this.#options = options;
  }

  /** Call it after every successful handshake, in either direction. */
  onAccepted(member: MemberId, { run }: pb.PeerHello): void {
    if (run !== 0) this.#runs.set(member, run);
  }

  /**
   * Returns the error message with which to reject an incoming hello, if any. Only a proven copy is told that it is
   * stale, which stops it for good. After any other rejection, the sender retries.
   */
  async rejectionOf(member: MemberId, { peerUrls, run }: pb.PeerHello): Promise<string | undefined> {
    const { directory, isConnected, accepts } = this.#options;
    const address = directory.addressOf(member);
    // A probe advertises no URLs, so it never causes another one.
    if (address === undefined || peerUrls.length === 0 || this.#runs.get(member) === run) return undefined;
    const isRegistered = targetsOf(peerUrls).some((target) => address.targets.includes(target));
    const hasRival = (): boolean => isConnected(member) && (this.#runs.get(member) ?? run) !== run;
    if (isRegistered && !hasRival()) return undefined;

    const hellos = await Promise.all(currentTargetsOf(address).map((target) => this.#probe(target, member)));
    if (this.#closing.signal.aborted) return 'this member is stopping';
    const occupant = hellos.find((hello) => hello?.memberId === member);
    if (occupant?.run === run) return undefined;
    const subject = `member ${hexId(member)}`;
    const registered = address.targets.map(urlOf).join();
    if (!isRegistered && !directory.allowsMoveTo(peerUrls))
      return `${subject} is registered at ${registered}, and the members file does not list ${peerUrls.join()}: list it there if the member has moved`;
    // The occupant may be the stale one: an old directory that was started again after the member had moved.
    if (occupant !== undefined && occupant.run !== 0 && run !== 0 && (await accepts(member, occupant)))
      return formatRejection({ kind: 'lost-memory', why: `it is a copy of ${subject}, which is running at ${registered}` });
    return hasRival() ? `another process is still connected as ${subject}` : undefined;
  }

  /** Returns the hello of the member of this cluster that responds at `target`, if any. */
  async #probe(target: string, member: MemberId): Promise<pb.PeerHello | undefined> {
    const channel = dial(target, this.#options);
    try {
      const timeoutMs = peerTimeoutMs('query', this.#options.electionMs);
      const within = { timeoutMs, signal: this.#closing.signal };
      await this.#options.auth?.introduce(channel, target, member, within);
      const stream = channel.stream(pb.Peer.methods.exchange, within);
      stream.send({ messages: [], hello: { ...this.#options.hello(), startNumber: 0, run: 0, peerUrls: [] } });
      for await (const { hello } of stream.responses) if (hello !== undefined) return hello;
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
    } finally {
      channel.close();
    }
    return undefined;
  }

  close(): void {
    this.#closing.abort();
  }
}
