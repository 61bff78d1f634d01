// Authenticates peer connections with the peer secret, on a port that requires no certificates.
//
// A connection begins with the Prove call, in which each side signs the other's nonce, so the secret never travels and a
// proof cannot be replayed. The responder proves itself first, and signs its identity too: a process that has taken the
// address of a member can therefore neither pose as that member, nor pass the caller on to another one.
//
// Members that have no secret yet cannot prove anything. The proof is therefore optional until the
// leader has seen it from every member, and has recorded that in the store (`api/tasks/peer-secret-requirement.ts`).
// A wrong proof is never tolerated: members with different secrets would otherwise run for good with an open port.
import type { Env } from '@distrokv/env';
import {
  type CallConnection,
  type CallOptions,
  type Channel,
  GrpcError,
  type Handlers,
  type ServerCall,
  type ServerStream,
} from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import type { ServerConfig } from '../../common/config/config.ts';
import { NONCE_BYTES, PeerSecret, openPeerUrls } from '../../common/network/peer-secret.ts';
import { peerTimeoutMs } from '../../common/config/peer-timeouts.ts';
import { targetsOf } from './address.ts';

/** A ping reveals only the time, and a survey carries its own proof. */
const OPEN_METHODS: ReadonlySet<string> = new Set<keyof typeof pb.Peer.methods>(['ping', 'survey']);
const NOT_PROVEN = 'this cluster requires the peer secret: give every member the same --peer-secret-file';
const WRONG_SECRET = 'the process there has a different peer secret: copy one --peer-secret-file to every member';

export class PeerAuth {
  readonly #env: Env;
  readonly #config: ServerConfig;
  readonly #secret: PeerSecret;
  readonly #isPortProtected: boolean;
  readonly #clusterRequires: () => boolean;
  readonly #proven = new WeakSet<CallConnection>();
  /** Ends the streams and connections that were admitted without a proof. */
  readonly #unproven = new Set<() => void>();

  /** `secret` must be loaded before the first call. `clusterRequires` returns what the store has recorded. */
  constructor({ env, config }: { readonly env: Env; readonly config: ServerConfig }, secret: PeerSecret, clusterRequires: () => boolean) {
    this.#env = env;
    this.#config = config;
    this.#secret = secret;
    this.#isPortProtected = openPeerUrls(config).length === 0;
    this.#clusterRequires = clusterRequires;
  }

  get #isRequired(): boolean {
    return !this.#isPortProtected && this.#clusterRequires();
  }

  /**
   * Call it first on a new channel to `target`, at which the caller expects the member `expected`. Returns whether both
   * sides have proved that they have the secret. Rejects with GrpcError if they have not and must, or if their
   * secrets differ.
   */
  async introduce(channel: Channel, target: string, expected?: bigint, within?: CallOptions): Promise<boolean> {
    const options = within ?? { timeoutMs: peerTimeoutMs('join', this.#config.electionMs) };
    const isProven = this.#secret.isSet && (await this.#prove(channel, target, expected, options));
    if (!isProven && this.#isRequired)
      throw new GrpcError('unauthenticated', `the process there has not proved that it is the member; ${NOT_PROVEN}`);
    return isProven;
  }

  async #prove(channel: Channel, target: string, expected: bigint | undefined, options: CallOptions): Promise<boolean> {
    const stream = channel.stream(pb.Peer.methods.prove, options);
    const nonce = this.#env.random.bytes(NONCE_BYTES);
    stream.send(pb.Proof.create({ nonce }));
    try {
      const responses = stream.responses[Symbol.asyncIterator]();
      const first = await responses.next();
      if (first.done === true) return false;
      const responder = first.value;
      if (!this.#secret.verify(responder.mac, contextOf('responder', responder), nonce, responder.nonce))
        throw new GrpcError('unauthenticated', WRONG_SECRET);
      // The member's successor at the same URL can tell the caller that it is outdated.
      const isIntended = (expected ?? responder.memberId) === responder.memberId || targetsOf(responder.peerUrls).includes(target);
      if (!isIntended) return false;
      stream.send(pb.Proof.create({ mac: this.#secret.sign(contextOf('caller', responder), nonce, responder.nonce) }));
      return (await responses.next()).done === true;
    } catch (error) {
      const code = error instanceof GrpcError ? error.code : undefined;
      // Certificates leave the secret nothing to protect.
      if (code === 'unimplemented' || (code === 'unauthenticated' && this.#isPortProtected)) return false;
      throw error;
    } finally {
      stream.cancel();
    }
  }

  /** Returns the handlers of the Peer service of the member `memberId`, none of which can skip the check. */
  guard(memberId: bigint, handlers: Handlers<typeof pb.Peer>): Handlers<typeof pb.Peer> {
    type Handler = (...args: readonly unknown[]) => unknown;
    const guarded =
      (handler: Handler): Handler =>
      async (...args) => {
        const call = args.at(-1) as ServerCall;
        const rejection = (): GrpcError => new GrpcError('unauthenticated', NOT_PROVEN, { isAnswer: true });
        if (this.isMember(call)) return await handler(...args);
        if (this.#isRequired) throw rejection();
        using _tolerated = this.tolerate(() => call.abort(rejection()));
        return await handler(...args);
      };
    const entries = Object.entries(handlers as Record<string, Handler>).map(([name, each]) => [
      name,
      OPEN_METHODS.has(name) ? each : guarded(each),
    ]);
    return {
      ...(Object.fromEntries(entries) as typeof handlers),
      ...(this.#secret.isSet && { prove: (stream) => this.#respond(stream, memberId) }),
    };
  }

  async #respond(stream: ServerStream<pb.Proof, pb.Proof>, memberId: bigint): Promise<void> {
    const peerUrls = this.#config.initialAdvertisePeerUrls.map(({ text }) => text);
    const own = { memberId, peerUrls, nonce: this.#env.random.bytes(NONCE_BYTES) };
    let callerNonce: Uint8Array | undefined;
    for await (const { nonce, mac } of stream.requests) {
      if (callerNonce === undefined && nonce.length === NONCE_BYTES) {
        callerNonce = nonce.slice();
        stream.send({ ...own, mac: this.#secret.sign(contextOf('responder', own), callerNonce, own.nonce) });
      } else if (callerNonce && stream.connection && this.#secret.verify(mac, contextOf('caller', own), callerNonce, own.nonce)) {
        return void this.#proven.add(stream.connection);
      } else break;
    }
    throw new GrpcError('unauthenticated', NOT_PROVEN, { isAnswer: true });
  }

  /** Whether the caller has presented a certificate or proved that it has the secret. */
  isMember({ connection }: ServerCall): boolean {
    return this.#isPortProtected || (connection !== undefined && this.#proven.has(connection));
  }

  /** Calls `end` when the proof becomes required, unless the result has been disposed of by then. */
  tolerate(end: () => void): Disposable {
    this.#unproven.add(end);
    if (this.#isRequired) end();
    return { [Symbol.dispose]: () => void this.#unproven.delete(end) };
  }

  /** Call it when the store begins to require the proof. */
  enforce(): void {
    if (this.#isRequired) for (const end of [...this.#unproven]) end();
  }
}

/** Returns the authentication of a process that only dials, because its member is not running. Throws ServerError. */
export async function callerAuth(options: { readonly env: Env; readonly config: ServerConfig }): Promise<PeerAuth> {
  const secret = new PeerSecret(options.env, options.config);
  await secret.load();
  return new PeerAuth(options, secret, () => false);
}

function contextOf(role: 'caller' | 'responder', { memberId, peerUrls }: Pick<pb.Proof, 'memberId' | 'peerUrls'>): string[] {
  return [role, String(memberId), ...peerUrls];
}
