// A simulated link with a delay, a bandwidth and losses, as TCP connections experience it.
//
// The connections on a link take turns, one segment at a time, so a busy one takes only its share. Each has a queue of
// its own, in which a small write waits behind a large one. A lost packet is retransmitted a round trip later, and holds
// back everything after it on its connection. Congestion control is not modeled.
import type { Random } from '@distrokv/base';
import type { Timers } from '../env.ts';

const PACKET_BYTES = 1460;
/** Larger than a packet, to save timers. */
const SEGMENT_BYTES = 8 * PACKET_BYTES;

/** The conditions of one direction of a link. */
export interface LinkShape {
  readonly delayMs: number;
  /** Each segment is delayed by a further random time up to this. */
  readonly jitterMs: number;
  readonly bytesPerSecond: number;
  /** The probability that a packet is lost, below 1. */
  readonly loss: number;
}

export class ShapedLink {
  readonly timers: Timers;
  shape: LinkShape;
  readonly #random: Random;
  /** The segments that wait for their turn, at most one per connection. The first is being transmitted. */
  readonly #turns: { readonly bytes: number; readonly onSent: () => void }[] = [];

  constructor(timers: Timers, random: Random, shape: LinkShape) {
    this.timers = timers;
    this.#random = random;
    this.shape = shape;
  }

  /** Calls `onSent` when the link has had the time to transmit `bytes`, after those that asked earlier. */
  transmit(bytes: number, onSent: () => void): void {
    if (this.#turns.push({ bytes, onSent }) === 1) this.#transmitFirst();
  }

  #transmitFirst(): void {
    const [turn] = this.#turns;
    if (turn === undefined) return;
    this.timers.after((1000 * turn.bytes) / this.shape.bytesPerSecond, () => {
      this.#turns.shift();
      this.#transmitFirst();
      turn.onSent();
    });
  }

  /** Draws the time from the transmission of `bytes` until all have arrived. Each retransmission takes a round trip. */
  drawTransitMs(bytes: number): number {
    const { delayMs, jitterMs, loss } = this.shape;
    let transitMs = delayMs + this.#random.float() * jitterMs;
    // The first chance is that of losing any of the packets. Each further one is that of losing the retransmitted packet.
    for (let chance = 1 - (1 - loss) ** Math.ceil(bytes / PACKET_BYTES); this.#random.chance(chance); chance = loss)
      transitMs += 2 * delayMs;
    return transitMs;
  }
}

/** One connection's bytes on their way across a link. */
export class Wire {
  readonly #link: ShapedLink;
  readonly #onArrival: (segment: Uint8Array) => void;
  /** The segments that have not been transmitted. The first has been passed to the link, and the others wait behind it. */
  readonly #unsent: Uint8Array[] = [];
  readonly #inTransit: { readonly segment: Uint8Array; hasArrived: boolean }[] = [];

  /** `onArrival` receives the bytes in order. */
  constructor(link: ShapedLink, onArrival: (segment: Uint8Array) => void) {
    this.#link = link;
    this.#onArrival = onArrival;
  }

  send(bytes: Uint8Array): void {
    const wasIdle = this.#unsent.length === 0;
    for (let at = 0; at < bytes.length; at += SEGMENT_BYTES) this.#unsent.push(bytes.subarray(at, at + SEGMENT_BYTES));
    if (wasIdle) this.#transmitFirst();
  }

  /** Discards what has not arrived. Nothing may be sent afterward. */
  close(): void {
    this.#unsent.length = this.#inTransit.length = 0;
  }

  #transmitFirst(): void {
    const [segment] = this.#unsent;
    if (segment === undefined) return;
    this.#link.transmit(segment.length, () => {
      if (this.#unsent.shift() === undefined) return;
      const transit = { segment, hasArrived: false };
      this.#inTransit.push(transit);
      this.#link.timers.after(this.#link.drawTransitMs(segment.length), () => {
        transit.hasArrived = true;
        for (let first = this.#inTransit[0]; first?.hasArrived === true; first = this.#inTransit[0]) {
          this.#inTransit.shift();
          this.#onArrival(first.segment);
        }
      });
      this.#transmitFirst();
    });
  }
}
