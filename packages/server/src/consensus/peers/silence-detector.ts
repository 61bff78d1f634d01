// Detects a peer connection that has gone silent, as when a firewall or NAT drops its state while new connections work.
//
// A timeout alone cannot do this within an election timeout, because a healthy connection is just as quiet while a
// large append crosses a slow link, or while the peer's event loop stalls. Two signals distinguish these cases:
//
// 1. The receiver acknowledges bytes as they arrive on the connection, whichever stream they belong to. On a slow link
//    the acknowledgements keep coming, whereas a ping would queue behind the data.
// 2. When acknowledgements stop, the sender probes the peer over a new connection. A stalled or unreachable peer
//    responds on neither connection. The old connection is replaced only if the probe succeeds and the old connection
//    stays silent.
//
// An acknowledgement is an empty batch on the Exchange stream. A connection is monitored from its first one on.
import type { Clock, Timer } from '@distrokv/env';
import type { Channel, ServerStream } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import { type DialOptions, dial } from './address.ts';

/** Silence is measured in checks and not by the clock, so that a stall of this process does not count as silence. */
const CHECKS_PER_ELECTION = 5;
/** The first silent check sends a ping, so an idle connection has two check periods to respond before it is probed. */
const SILENT_CHECKS_BEFORE_PROBE = 3;
/** A peer that resumes after a stall may respond to the probe slightly before it acknowledges on the old connection. */
const SILENT_CHECKS_AFTER_PROBE = 2;
/** Probes overlap, because TCP repeats a lost SYN only after a second, which would prolong every partition. */
const CHECKS_PER_PROBE = 2;
const PROBE_TIMEOUT_ELECTIONS = 2;

export const EMPTY_BATCH: pb.PeerBatch = { messages: [], hello: undefined };

/** The interval that a sender requests in its hello: somewhat shorter than its check period. */
export function ackIntervalMsOf(electionMs: number): number {
  return Math.ceil((0.75 * electionMs) / CHECKS_PER_ELECTION);
}

/**
 * The receiver's side. Acknowledges once now, and then whenever data arrives on the stream's connection, at most once
 * per `intervalMs`. Returns a function that stops it.
 */
export function acknowledgeData(
  stream: ServerStream<pb.PeerBatch, pb.PeerBatch>,
  clock: Clock,
  intervalMs: number,
): (() => void) | undefined {
  let nextMs = -Infinity;
  let isWritable = true;
  const acknowledge = (): void => {
    const nowMs = clock.monotonicMs();
    if (nowMs < nextMs || !isWritable) return;
    nextMs = nowMs + intervalMs;
    isWritable = stream.send(EMPTY_BATCH);
    if (!isWritable)
      stream.writable().then(
        () => (isWritable = true),
        () => {}, // The stream has ended.
      );
  };
  acknowledge();
  return stream.onConnectionData?.(acknowledge);
}

export interface SilenceDetectorOptions extends DialOptions {
  readonly electionMs: number;
  readonly target: string;
  /** Sends a few bytes on the watched connection, so that the peer has something to acknowledge. */
  readonly ping: () => void;
  /** Called at most once, when the peer responds on a new connection but not on the monitored one. */
  readonly onSilent: () => void;
}

/** The sender's side. Monitors one connection from construction until `stop`. */
export class SilenceDetector {
  readonly #options: SilenceDetectorOptions;
  readonly #checks: Timer;
  #wasAcknowledged = true;
  #silentChecks = 0;
  /** The probes in flight. */
  readonly #probes = new Set<Channel>();
  /** The value of `#silentChecks` at which the connection is given up. Finite once a probe has succeeded. */
  #lastCheck = Infinity;

  constructor(options: SilenceDetectorOptions) {
    this.#options = options;
    this.#checks = options.env.timers.every(options.electionMs / CHECKS_PER_ELECTION, () => this.#check());
  }

  /** Whether the silence has lasted long enough for a probe. */
  get isSilent(): boolean {
    return this.#silentChecks >= SILENT_CHECKS_BEFORE_PROBE;
  }

  /** Whether nothing has been acknowledged for an election timeout. */
  get isOverdue(): boolean {
    return this.#silentChecks >= CHECKS_PER_ELECTION;
  }

  acknowledged(): void {
    this.#wasAcknowledged = true;
    this.#silentChecks = 0;
    this.#lastCheck = Infinity;
    this.#endProbes();
  }

  stop(): void {
    this.#checks.cancel();
    this.#endProbes();
  }

  #check(): void {
    if (this.#wasAcknowledged) {
      this.#wasAcknowledged = false;
      return;
    }
    this.#silentChecks++;
    if (this.#silentChecks >= this.#lastCheck) {
      this.stop();
      this.#options.onSilent();
      return;
    }
    // At every check: the peer skips the acknowledgement of a ping that arrives too soon after other data.
    this.#options.ping();
    const probingChecks = this.#silentChecks - SILENT_CHECKS_BEFORE_PROBE;
    if (probingChecks >= 0 && probingChecks % CHECKS_PER_PROBE === 0 && this.#lastCheck === Infinity) void this.#runProbe();
  }

  async #runProbe(): Promise<void> {
    const { target, electionMs } = this.#options;
    const probe = dial(target, this.#options);
    this.#probes.add(probe);
    const hasResponded = await probe.unary(pb.Peer.methods.ping, {}, { timeoutMs: PROBE_TIMEOUT_ELECTIONS * electionMs }).then(
      () => true,
      () => false,
    );
    probe.close();
    if (!this.#probes.delete(probe) || !hasResponded) return;
    this.#endProbes();
    this.#lastCheck = this.#silentChecks + SILENT_CHECKS_AFTER_PROBE;
  }

  #endProbes(): void {
    for (const probe of this.#probes) probe.close();
    this.#probes.clear();
  }
}
