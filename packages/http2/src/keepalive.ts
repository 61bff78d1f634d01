// Timeouts and PINGs: the SETTINGS timeout (RFC 9113 §6.5.3), the field block timeout, keepalive PINGs (§6.7), the PING
// of a graceful shutdown, and gRPC's limit on client PINGs. There is no clock here; the current time is the value last
// passed to `tick`.
import { ErrorCode } from './constants.ts';
import { type ConnectionCore, debugText } from './connection-core.ts';
import { Http2Error } from './errors.ts';

/** The first payload byte of each PING that this endpoint sends, which identifies the purpose of its acknowledgment. */
const PingPurpose = { application: 0, keepalive: 1, shutdown: 2 } as const;
const MAX_PINGS_IN_FLIGHT = 16;
/** gRPC servers allow one PING every two hours on a connection without open streams (gRFC A8). */
const IDLE_PING_INTERVAL_MS = 2 * 3_600_000;

export interface KeepaliveState {
  readonly settingsReceived: boolean;
  /** Whether a field block has started and is not complete yet. */
  readonly isInFieldBlock: boolean;
  /** Whether this process has stalled since the last tick. The peer's replies may then be unread, so this tick enforces no timeout. */
  readonly afterStall: boolean;
}

export class Keepalive<Context> {
  readonly #core: ConnectionCore<Context>;
  /** Called when the shutdown PING is acknowledged or times out. */
  readonly #onShutdownPong: () => void;
  #nowMs = 0;
  #startedAt: number | undefined;
  #lastTickIntervalMs = 0;
  /** Whether any bytes have arrived since the last tick. */
  receivedSinceTick = false;
  #lastReceivedAt = 0;
  #keepaliveSentAt: number | undefined;
  #shutdownSentAt: number | undefined;
  #fieldBlockStartedAt: number | undefined;
  readonly #pingsInFlight = new Set<number>();
  #lastPingAt = -Infinity;
  #strikes = 0;
  /**
   * The quoted debug data of the peer's last GOAWAY that carried an error. It and `goawayCode` affect no timeout. They are only stored, so
   * that `Connection.disconnected` can report the peer's reason when the socket closes later.
   */
  goawayDebug: string | undefined;
  goawayCode: ErrorCode = ErrorCode.noError;

  constructor(core: ConnectionCore<Context>, onShutdownPong: () => void) {
    this.#core = core;
    this.#onShutdownPong = onShutdownPong;
  }

  /** Advances the time. Throws Http2Error `timeout` if a timeout has expired. */
  tick(nowMs: number, state: KeepaliveState): void {
    const { limits } = this.#core;
    if (this.#startedAt === undefined) {
      this.#startedAt = nowMs;
      this.#lastReceivedAt = nowMs;
    } else this.#lastTickIntervalMs = Math.max(0, nowMs - this.#nowMs);
    this.#nowMs = nowMs;
    // The token bucket that limits frame floods has no clock either, so it is refilled here, where the elapsed time is known.
    this.#core.abuseLimiter.refill(this.#lastTickIntervalMs);
    // Any bytes from the peer prove that it is alive, and so answer a keepalive PING. Without any, the connection counts as idle, and
    // `shrink` frees its output buffer unless that holds unsent bytes.
    if (this.receivedSinceTick) {
      this.receivedSinceTick = false;
      this.#lastReceivedAt = nowMs;
      this.#keepaliveSentAt = undefined;
    } else this.#core.sender.output.shrink();
    if (state.afterStall) return;
    if (!(state.settingsReceived && this.#core.settingsAcked) && nowMs - this.#startedAt > limits.handshakeTimeoutMs) {
      throw timeoutError(
        ErrorCode.settingsTimeout,
        state.settingsReceived ? "timed out waiting for the peer's SETTINGS ACK" : "timed out waiting for the peer's SETTINGS frame",
      );
    }
    this.#fieldBlockStartedAt = state.isInFieldBlock ? (this.#fieldBlockStartedAt ?? nowMs) : undefined;
    if (this.#fieldBlockStartedAt !== undefined && nowMs - this.#fieldBlockStartedAt > limits.handshakeTimeoutMs) {
      throw timeoutError(ErrorCode.enhanceYourCalm, 'timed out waiting for the end of a field block');
    }
    this.#checkKeepalive(nowMs);
    if (this.#shutdownSentAt !== undefined && nowMs - this.#shutdownSentAt > limits.keepaliveTimeoutMs) this.#shutdownPong();
  }

  #checkKeepalive(nowMs: number): void {
    const { limits, streams, sender } = this.#core;
    if (this.#keepaliveSentAt !== undefined) {
      if (nowMs - this.#keepaliveSentAt >= limits.keepaliveTimeoutMs) throw timeoutError(ErrorCode.noError, 'keepalive PING timed out');
      return;
    }
    if (nowMs - this.#lastReceivedAt < limits.keepaliveMs || (streams.size === 0 && !limits.keepaliveWithoutStreams)) return;
    this.#keepaliveSentAt = nowMs;
    sender.output.ping(pingPayload(PingPurpose.keepalive, 0), 0, false);
  }

  ping(value: number): boolean {
    if (this.#pingsInFlight.size >= MAX_PINGS_IN_FLIGHT || this.#pingsInFlight.has(value)) return false;
    this.#pingsInFlight.add(value);
    this.#core.sender.output.ping(pingPayload(PingPurpose.application, value), 0, false);
    return true;
  }

  pingForShutdown(): void {
    this.#shutdownSentAt = this.#nowMs;
    this.#core.sender.output.ping(pingPayload(PingPurpose.shutdown, 0), 0, false);
  }

  /** Handles a PING ACK. Returns false if it matches no PING in flight. */
  onPong(bytes: Uint8Array, from: number): boolean {
    let value = 0;
    for (let i = from + 1; i < from + 8; i++) value = value * 256 + (bytes[i] as number);
    switch (bytes[from]) {
      case PingPurpose.application:
        if (!this.#pingsInFlight.delete(value)) return false;
        this.#core.handler.onPong?.(value);
        return true;
      case PingPurpose.keepalive:
        // Nothing is cleared here. Like any other bytes, the ACK has set `receivedSinceTick`, so the next tick ends the wait.
        return this.#keepaliveSentAt !== undefined;
      case PingPurpose.shutdown:
        if (this.#shutdownSentAt === undefined) return false;
        this.#shutdownPong();
        return true;
      default:
        return false;
    }
  }

  #shutdownPong(): void {
    this.#shutdownSentAt = undefined;
    this.#onShutdownPong();
  }

  /**
   * Counts PING strikes as gRPC servers do (gRFC A8). Throws a `too_many_pings` error when the client exceeds the
   * limit.
   */
  onPing(): void {
    const { limits, streams, isServer } = this.#core;
    if (!isServer) return;
    const isIdle = streams.size === 0 && limits.strictPingsWithoutStreams;
    // The current time can be stale by one tick interval, so allow that much slack.
    const minIntervalMs = (isIdle ? IDLE_PING_INTERVAL_MS : limits.minPingIntervalMs) - this.#lastTickIntervalMs;
    const isTooSoon = limits.minPingIntervalMs > 0 && this.#nowMs - this.#lastPingAt < minIntervalMs;
    this.#lastPingAt = this.#nowMs;
    if (this.#core.sentSinceLastPing) {
      this.#core.sentSinceLastPing = false;
      this.#strikes = 0;
    } else if (isTooSoon && ++this.#strikes > limits.maxPingStrikes) {
      throw new Http2Error('protocol', ErrorCode.enhanceYourCalm, 'too_many_pings');
    }
  }

  onGoaway(code: ErrorCode, debug: Uint8Array): void {
    this.goawayCode = code;
    if (code !== ErrorCode.noError) this.goawayDebug = debugText(debug);
  }
}

function timeoutError(code: ErrorCode, message: string): Http2Error {
  return new Http2Error('timeout', code, message);
}

/** Builds a PING payload: one byte for the purpose, and seven for the value, which fit any safe integer. */
function pingPayload(purpose: number, value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  bytes[0] = purpose;
  for (let i = 7; i > 0; i--) {
    bytes[i] = value % 256;
    value = Math.floor(value / 256);
  }
  return bytes;
}
