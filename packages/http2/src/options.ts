// Connection options and their validation. The defaults are safe against hostile peers and generous for well-behaved
// ones.
import { ErrorCode, MAX_MAX_FRAME_SIZE, MAX_STREAM_ID, MAX_WINDOW, MIN_MAX_FRAME_SIZE } from './constants.ts';
import { Http2Error } from './errors.ts';

/** The limits and timeouts of an HTTP/2 connection. */
export interface ConnectionOptions {
  // Limits on what the peer may send. All but `maxHeaderFields` are advertised in SETTINGS.
  /**
   * Maximum number of streams that the peer may have open. Further streams get REFUSED_STREAM. This applies to servers
   * only, because a client accepts no streams.
   *
   * @defaultValue 1000
   */
  readonly maxConcurrentStreams?: number;
  /**
   * Largest frame payload that is accepted, in bytes. DATA is delivered as it arrives, so larger frames cost no memory,
   * but they bring no benefit either.
   *
   * @defaultValue 16,384, the minimum that the protocol allows
   */
  readonly maxFrameSize?: number;
  /**
   * Maximum size of a decoded header list in bytes, counting 32 extra bytes per field (RFC 9113 §6.5.2). A larger list
   * resets the stream, and one over four times the limit closes the connection.
   *
   * @defaultValue 64 KiB
   */
  readonly maxHeaderListBytes?: number;
  /**
   * Maximum number of fields in a received header list.
   *
   * @defaultValue 256
   */
  readonly maxHeaderFields?: number;
  /**
   * Maximum size of the HPACK decoder's dynamic table, in bytes.
   *
   * @defaultValue 4096
   */
  readonly headerTableBytes?: number;

  // Flow control for received data
  /**
   * Initial receive window of a stream, in bytes.
   *
   * @defaultValue 256 KiB
   */
  readonly streamWindowBytes?: number;
  /**
   * Maximum receive window of a stream, in bytes. The window doubles up to this size while the reader keeps up.
   *
   * @defaultValue 4 MiB
   */
  readonly maxStreamWindowBytes?: number;
  /**
   * Initial receive window of the connection, in bytes. On a server, the window bounds the unconsumed data of all streams
   * together. On a client, it bounds only the data in flight, so that an unread stream does not stall the others.
   *
   * @defaultValue 1 MiB
   */
  readonly connectionWindowBytes?: number;
  /**
   * Maximum receive window of the connection, in bytes.
   *
   * @defaultValue 16 MiB
   */
  readonly maxConnectionWindowBytes?: number;

  // Sending
  /**
   * Number of queued bytes on a stream at which `sendData` returns false.
   *
   * @defaultValue 1 MiB
   */
  readonly streamQueueBytes?: number;
  /**
   * Number of untaken output bytes at which DATA stays in the stream queues. At as many bytes of other frames, a server
   * reports `congested`.
   *
   * @defaultValue 256 KiB
   */
  readonly outputBytes?: number;
  /**
   * The limit on the bytes queued across all streams, apart from the one with the longest queue. Beyond it, a server
   * reports `congested` if its output is full, and otherwise refuses new streams.
   *
   * @defaultValue 64 MiB
   */
  readonly connectionQueueBytes?: number;
  /**
   * Maximum size of the HPACK encoder's dynamic table in bytes, even if the peer allows more.
   *
   * @defaultValue 4096
   */
  readonly encoderTableBytes?: number;

  /**
   * The ID of a client's first stream, which must be odd. IDs increase up to 2^31 - 1, and `onExhausted` reports the
   * last one.
   *
   * @defaultValue 1
   */
  readonly firstStreamId?: number;

  // Timeouts and keepalive
  /**
   * Milliseconds that the peer has to send its preface and SETTINGS and to acknowledge this endpoint's SETTINGS. The
   * same limit applies to completing a field block.
   *
   * @defaultValue 10,000
   */
  readonly handshakeTimeoutMs?: number;
  /**
   * Milliseconds without received data after which a keepalive PING is sent.
   *
   * @defaultValue Infinity, which disables keepalive
   */
  readonly keepaliveMs?: number;
  /**
   * The connection closes if nothing arrives within this many milliseconds of a keepalive PING. This also limits the
   * wait for the PING of a graceful shutdown.
   *
   * @defaultValue 20,000
   */
  readonly keepaliveTimeoutMs?: number;
  /**
   * Whether keepalive PINGs are also sent while no stream is open.
   *
   * @defaultValue true
   */
  readonly keepaliveWithoutStreams?: boolean;

  // Abuse limits. A peer that exceeds them is disconnected with ENHANCE_YOUR_CALM.
  /**
   * Minimum interval between a client's PINGs, in milliseconds. A server counts an earlier PING as a strike, unless it
   * has sent headers or data since the previous one.
   *
   * @defaultValue 0, which disables strikes
   */
  readonly minPingIntervalMs?: number;
  /**
   * Whether a server raises the minimum PING interval to two hours while no stream is open. This has no effect if
   * `minPingIntervalMs` is 0.
   *
   * @defaultValue false
   */
  readonly strictPingsWithoutStreams?: boolean;
  /**
   * Number of PING strikes that are tolerated. One more closes the connection with ENHANCE_YOUR_CALM and
   * `too_many_pings`.
   *
   * @defaultValue 2
   */
  readonly maxPingStrikes?: number;
  /**
   * Capacity of the abuse limiter's token bucket: the largest allowed burst of frames that cause work without advancing
   * a request, such as RST_STREAM, PING, SETTINGS and empty frames.
   *
   * @defaultValue 1000
   */
  readonly nuisanceBurst?: number;
  /**
   * Refill rate of the abuse limiter, in tokens per second. Useful work earns tokens too; for example, two completed
   * streams earn one.
   *
   * @defaultValue 200
   */
  readonly nuisancePerSecond?: number;
}

export type Limits = Readonly<Required<ConnectionOptions>>;

const defaults: Limits = {
  maxConcurrentStreams: 1000,
  maxFrameSize: MIN_MAX_FRAME_SIZE,
  maxHeaderListBytes: 64 << 10,
  maxHeaderFields: 256,
  headerTableBytes: 4096,
  streamWindowBytes: 256 << 10,
  maxStreamWindowBytes: 4 << 20,
  connectionWindowBytes: 1 << 20,
  maxConnectionWindowBytes: 16 << 20,
  streamQueueBytes: 1 << 20,
  outputBytes: 256 << 10,
  connectionQueueBytes: 64 << 20,
  encoderTableBytes: 4096,
  firstStreamId: 1,
  handshakeTimeoutMs: 10_000,
  keepaliveMs: Infinity,
  keepaliveTimeoutMs: 20_000,
  keepaliveWithoutStreams: true,
  minPingIntervalMs: 0,
  strictPingsWithoutStreams: false,
  maxPingStrikes: 2,
  nuisanceBurst: 1000,
  nuisancePerSecond: 200,
};

type NumericLimit = { [K in keyof Limits]: Limits[K] extends number ? K : never }[keyof Limits];

/** Inclusive bounds of the options that must be integers. */
const ranges: Partial<Record<NumericLimit, readonly [number, number]>> = {
  maxConcurrentStreams: [0, 0x7fff_ffff],
  maxFrameSize: [MIN_MAX_FRAME_SIZE, MAX_MAX_FRAME_SIZE],
  maxHeaderListBytes: [256, 1 << 24],
  maxHeaderFields: [8, 1 << 16],
  headerTableBytes: [0, 1 << 20],
  streamWindowBytes: [0, MAX_WINDOW],
  maxStreamWindowBytes: [0, MAX_WINDOW],
  connectionWindowBytes: [65_535, MAX_WINDOW],
  maxConnectionWindowBytes: [65_535, MAX_WINDOW],
  streamQueueBytes: [1, Number.MAX_SAFE_INTEGER],
  outputBytes: [1, Number.MAX_SAFE_INTEGER],
  connectionQueueBytes: [1, Number.MAX_SAFE_INTEGER],
  encoderTableBytes: [0, 1 << 20],
  firstStreamId: [1, MAX_STREAM_ID],
  maxPingStrikes: [0, 1 << 20],
  nuisanceBurst: [1, Number.MAX_SAFE_INTEGER],
};

/** Validates `options` and fills in the defaults. Throws Http2Error `bad-options`. */
export function resolveLimits(options: ConnectionOptions): Limits {
  const limits = { ...defaults, ...options };
  for (const [name, [min, max]] of Object.entries(ranges) as [NumericLimit, readonly [number, number]][]) {
    const value = limits[name];
    if (!Number.isInteger(value) || value < min || value > max) {
      throw new Http2Error('bad-options', ErrorCode.noError, `invalid ${name} ${value}: must be an integer from ${min} to ${max}`);
    }
  }
  if (limits.firstStreamId % 2 === 0)
    throw new Http2Error('bad-options', ErrorCode.noError, 'invalid firstStreamId: client stream IDs must be odd');
  return {
    ...limits,
    maxStreamWindowBytes: Math.max(limits.maxStreamWindowBytes, limits.streamWindowBytes),
    maxConnectionWindowBytes: Math.max(limits.maxConnectionWindowBytes, limits.connectionWindowBytes),
  };
}
