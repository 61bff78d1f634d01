// The state of one endpoint: its channel, its health as inferred from recent calls, and what its connection has shown.
//
// A connection may have to pass two checks before it carries a call. After an idle period or a lost response, it must
// acknowledge a PING, which `channel.doubt()` sends. And if the client numbers its writes, so that it can recover lost responses, a
// probe must show whether those numbers reach the member or a proxy strips them (number-probe.ts).
import type { Channel } from '@distrokv/grpc';
import { probeNumbers } from './number-probe.ts';

/** How long a failed endpoint is ranked last. */
const COOLDOWN_MS = 10_000;
/** An endpoint that has calls in flight and has not responded for this long is unresponsive. New calls go elsewhere. */
export const UNRESPONSIVE_MS = 1000;

/**
 * A connection that has been idle this long may have died silently, so it must acknowledge a PING before it carries a
 * call.
 */
const IDLE_MS = 5000;

export class Route {
  readonly endpoint: string;
  readonly channel: Channel;
  /** The open streams on this endpoint. */
  readonly streams: Set<{ cancel(): void }> = new Set();
  #cooldownUntilMs = -Infinity;
  /** The number of calls in flight. `#hasResponded` says whether any response has arrived since `#waitingSinceMs`. */
  #inFlight = 0;
  #hasResponded = true;
  #waitingSinceMs = 0;
  /** When the last call started. */
  #lastUsedMs = -Infinity;
  /** When `probeForSilence` last sent a PING. */
  #probedMs = -Infinity;
  #hasRespondedSinceProbe = true;
  #hasBeenUsed = false;
  readonly #isLocal: boolean;
  #usesNumbers = false;
  /** The result of the last probe for write numbers. It holds for one connection, which the channel's `generation` identifies. */
  #proof: { readonly generation: number | undefined; readonly keepsNumbers: boolean } | undefined;
  #proving: Promise<void> | undefined;

  /** A connection to a server that `isLocal` needs no checks. */
  constructor(endpoint: string, channel: Channel, isLocal: boolean) {
    this.endpoint = endpoint;
    this.channel = channel;
    this.#isLocal = isLocal;
  }

  /** See `Pool.useNumbers`. */
  useNumbers(): void {
    this.#usesNumbers = !this.#isLocal;
  }

  /** Whether a write that is sent now is known to reach a member with its number. */
  get keepsNumbers(): boolean {
    return this.#isLocal || (this.#proof?.keepsNumbers === true && !this.#needsProof);
  }

  get #needsProof(): boolean {
    return this.#usesNumbers && (this.#proof === undefined || this.#proof.generation !== this.channel.generation);
  }

  /** Whether the endpoint is responsive and not in its cooldown period. */
  isHealthy(nowMs: number): boolean {
    return nowMs >= this.#cooldownUntilMs && !this.#isUnresponsive(nowMs);
  }

  #isUnresponsive(nowMs: number): boolean {
    return this.#inFlight > 0 && !this.#hasResponded && nowMs - this.#waitingSinceMs >= UNRESPONSIVE_MS;
  }

  /** Whether the endpoint is connected and was used recently, so that a call can be sent at once. */
  isReady(nowMs: number): boolean {
    return nowMs - this.#lastUsedMs < IDLE_MS && this.channel.isReady && !this.#needsProof;
  }

  /** Whether a call must wait for `ready` even if there is no other endpoint. Otherwise the channel can queue it. */
  needsCheck(nowMs: number): boolean {
    return this.#needsProof || (nowMs - this.#lastUsedMs >= IDLE_MS && this.#hasBeenUsed && !this.#isLocal);
  }

  /** Resolves when the endpoint is connected. An idle connection is first verified with a PING. */
  ready(nowMs: number): Promise<void> {
    if (nowMs - this.#lastUsedMs >= IDLE_MS) this.channel.doubt();
    return this.#usesNumbers ? (this.#proving ??= this.#prove().finally(() => (this.#proving = undefined))) : this.channel.ready();
  }

  async #prove(): Promise<void> {
    await this.channel.ready();
    if (!this.#needsProof) return;
    const { generation } = this.channel;
    this.#proof = { generation, keepsNumbers: await probeNumbers(this.channel) };
  }

  /** Called when a call got no response. The connection may be dead, so the next call first verifies it. */
  doubt(): void {
    this.#lastUsedMs = -Infinity;
    this.channel.doubt();
  }

  /**
   * Sends a PING, or returns true if the last one is overdue and no call has had a response either. A PING is not overdue
   * while the member is reading an upload that is ahead of it.
   */
  probeForSilence(nowMs: number): boolean {
    if (!this.channel.isReady) {
      // `creditedMs` is when the member last returned flow-control credit, which shows that it is still reading.
      const silentMs = nowMs - Math.max(this.#probedMs, this.channel.creditedMs ?? -Infinity);
      return silentMs >= UNRESPONSIVE_MS && (!this.#hasRespondedSinceProbe || this.#isUnresponsive(nowMs));
    }
    this.#probedMs = nowMs;
    this.#hasRespondedSinceProbe = false;
    this.channel.doubt();
    return false;
  }

  get isIdle(): boolean {
    return this.#inFlight === 0;
  }

  get cooldownUntilMs(): number {
    return this.#cooldownUntilMs;
  }

  onCallStart(nowMs: number): void {
    this.#lastUsedMs = nowMs;
    this.#hasBeenUsed = true;
    if (this.#inFlight++ === 0 || this.#hasResponded) {
      this.#hasResponded = false;
      this.#waitingSinceMs = nowMs;
    }
  }

  onCallEnd(hasResponse: boolean): void {
    this.#inFlight--;
    if (hasResponse) this.#hasResponded = this.#hasRespondedSinceProbe = true;
  }

  markFailed(nowMs: number): void {
    this.#cooldownUntilMs = nowMs + COOLDOWN_MS;
  }

  markHealthy(): void {
    this.#cooldownUntilMs = -Infinity;
  }
}
