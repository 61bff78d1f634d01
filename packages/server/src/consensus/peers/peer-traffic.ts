// Traffic counters for one peer, and the round-trip time and clock offset, which a ping measures every few seconds.
import { Histogram, exponentialBounds } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import type { Message } from '@distrokv/raft';

export class TrafficCounters {
  sentBytes = 0;
  receivedBytes = 0;
  lostMessages = 0;
  /** The number of times that the connection was lost. */
  disconnects = 0;
  /** The numbers of Raft snapshot transfers that are in flight and that have failed. */
  snapshotsUnderWay = 0;
  snapshotFailures = 0;
  /** The duration of successful snapshot transfers, in seconds. */
  readonly snapshots: Histogram = new Histogram(exponentialBounds(0.1, 2, 10));
  readonly roundTrips: Histogram = new Histogram(exponentialBounds(0.0001, 2, 16));
  /** See `PeerTraffic`. */
  clockOffsetMs = 0;

  async measureRoundTrip({ clock }: Env, channel: Channel, timeoutMs: number): Promise<void> {
    const startMs = clock.monotonicMs();
    try {
      const { wallMs } = await channel.unary(pb.Peer.methods.ping, {}, { timeoutMs });
      const endMs = clock.wallMs();
      const tookMs = clock.monotonicMs() - startMs;
      // The peer read its clock at some moment of the round trip, so only the distance of its reading from that interval is certain.
      this.clockOffsetMs = wallMs - Math.min(endMs, Math.max(endMs - tookMs, wallMs));
      this.roundTrips.observe(tookMs / 1000);
    } catch {
      // The link reports a peer that does not respond.
    }
  }

  async trackSnapshot<T>({ clock }: Env, sending: Promise<T>): Promise<T> {
    const startMs = clock.monotonicMs();
    this.snapshotsUnderWay++;
    try {
      const sent = await sending;
      this.snapshots.observe((clock.monotonicMs() - startMs) / 1000);
      return sent;
    } catch (error) {
      this.snapshotFailures++;
      throw error;
    } finally {
      this.snapshotsUnderWay--;
    }
  }
}

/** Estimates of what a message and a log entry take besides their data. */
const MESSAGE_OVERHEAD_BYTES = 64;
const ENTRY_OVERHEAD_BYTES = 24;

/** Estimates the size of a message on the wire. */
export function estimateMessageBytes(message: Message): number {
  let bytes = MESSAGE_OVERHEAD_BYTES;
  if (message.kind === 'append-entries') for (const entry of message.entries) bytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
  if (message.kind === 'propose') for (const command of message.commands) bytes += command.length;
  return bytes;
}
