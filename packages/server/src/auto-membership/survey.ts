// The survey, in which a process exchanges reports with the processes at other peer URLs. Every decision of automatic
// membership is based on these reports.
//
// Both reports carry an HMAC over the cluster token and the caller's nonce, keyed with the peer secret, so a response
// can be neither forged nor replayed. Without a secret, mutual TLS authenticates both sides, and the HMAC only tells
// apart clusters that share a CA.
import { messageOf } from '@distrokv/base';
import { type Channel, GrpcError } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import type { ListenerOptions } from '../common/network/listeners.ts';
import { NONCE_BYTES, type PeerSecret } from '../common/network/peer-secret.ts';
import type { TlsFiles } from '../common/network/tls-files.ts';
import { dial, targetOf } from '../consensus/peers/address.ts';
import { peerTimeoutMs } from '../common/config/peer-timeouts.ts';
import { type Seat, addressOf } from './members-file.ts';

const MAX_RESPONSE_BYTES = 1 << 20;
const NOT_PROVEN = 'the peer secret or --initial-cluster-token differs between the two members';

export type Report = pb.MemberReport;

/** The outcome of one survey. Both maps are keyed by `addressOf`. */
export interface Survey {
  readonly reports: ReadonlyMap<string, Report>;
  /** The addresses without a valid response, each with a line that names the member and the reason. */
  readonly failures: ReadonlyMap<string, string>;
}

export class Surveyor {
  readonly #options: ListenerOptions;
  readonly #tls: TlsFiles | undefined;
  readonly #channels = new Map<string, Channel>();
  readonly #secret: PeerSecret;

  constructor(options: ListenerOptions, tls: TlsFiles | undefined, secret: PeerSecret) {
    this.#options = options;
    this.#tls = tls;
    this.#secret = secret;
  }

  /** Surveys `seats` concurrently. The result includes `own`, this process's report. Never rejects. */
  async survey(own: Report, seats: readonly Seat[]): Promise<Survey> {
    const reports = new Map([[addressOf(own.peerUrls), own]]);
    const failures = new Map<string, string>();
    const others = new Map(seats.map((seat) => [addressOf(seat.peerUrls), seat]));
    others.delete(addressOf(own.peerUrls));
    const urls = new Set(seats.flatMap(({ peerUrls }) => peerUrls));
    for (const url of this.#channels.keys()) if (!urls.has(url)) this.#disconnect(url);
    const outcomes = await Promise.all(
      [...others].map(async ([address, seat]) => ({ address, seat, outcome: await this.#ask(own, seat) })),
    );
    for (const { address, seat, outcome } of outcomes) {
      if (typeof outcome === 'string') failures.set(address, `${seat.name} (${outcome})`);
      else reports.set(address, outcome);
    }
    return { reports, failures };
  }

  /** Returns the report of the process at `seat`, or the reason why there is none. */
  async #ask(own: Report, { peerUrls }: Seat): Promise<Report | string> {
    let reason = '';
    for (const url of peerUrls) {
      try {
        const report = await this.#call(own, url);
        // A stale DNS record can lead to another member, whose report says nothing about this seat.
        if (addressOf(report.peerUrls) === addressOf(peerUrls)) return report;
        reason = `${url} leads to ${report.name}, which advertises ${report.peerUrls.join()}`;
      } catch (error) {
        reason = error instanceof GrpcError && error.code === 'unimplemented' ? 'it runs without --members-file' : messageOf(error);
      }
      // The next attempt resolves the name again and uses the current certificate.
      this.#disconnect(url);
    }
    return reason;
  }

  async #call(own: Report, url: string): Promise<Report> {
    const { env } = this.#options;
    const target = targetOf(url);
    if (!this.#secret.isSet && !target.startsWith('https://')) throw new Error(`${url} has no TLS, which requires --peer-secret-file`);
    const channel = this.#channels.get(url) ?? dial(target, { env, maxReceiveBytes: MAX_RESPONSE_BYTES, tls: () => this.#tls?.client });
    this.#channels.set(url, channel);
    const [nonce, report] = [env.random.bytes(NONCE_BYTES), pb.MemberReport.encode(own)];
    const request = { nonce, report, proof: this.#proof('request', nonce, report) };
    const response = await channel.unary(pb.Peer.methods.survey, request, {
      timeoutMs: peerTimeoutMs('query', this.#options.config.electionMs),
    });
    return this.#verified('response', nonce, response);
  }

  /** Handles a peer's survey. `reportFor` is called only for a caller that has proved that it belongs. */
  respond(request: pb.SurveyRequest, reportFor: (caller: Report) => Report): pb.SurveyResponse {
    const report = pb.MemberReport.encode(reportFor(this.#verified('request', request.nonce, request)));
    return { report, proof: this.#proof('response', request.nonce, report) };
  }

  #verified(direction: 'request' | 'response', nonce: Uint8Array, { report, proof }: pb.SurveyResponse): Report {
    if (nonce.length !== NONCE_BYTES || !this.#secret.verify(proof, [direction, this.#options.config.initialClusterToken], nonce, report))
      throw new GrpcError('unauthenticated', NOT_PROVEN, { isAnswer: true });
    return pb.MemberReport.decode(report);
  }

  #proof(direction: 'request' | 'response', nonce: Uint8Array, report: Uint8Array): Uint8Array {
    return this.#secret.sign([direction, this.#options.config.initialClusterToken], nonce, report);
  }

  #disconnect(url: string): void {
    this.#channels.get(url)?.close();
    this.#channels.delete(url);
  }

  close(): void {
    for (const url of this.#channels.keys()) this.#disconnect(url);
  }
}
