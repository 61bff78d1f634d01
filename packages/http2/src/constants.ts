// Protocol constants from RFC 9113: frame types and flags (§6), settings (§6.5.2) and error codes (§7).

export const FrameType = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const Flag = {
  /** Defined for DATA and HEADERS. */
  endStream: 0x1,
  /** Defined for SETTINGS and PING. */
  ack: 0x1,
  /** Defined for HEADERS, PUSH_PROMISE and CONTINUATION. */
  endHeaders: 0x4,
  /** Defined for DATA, HEADERS and PUSH_PROMISE. */
  padded: 0x8,
  /** Defined for HEADERS. */
  priority: 0x20,
} as const;

export const Setting = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const ErrorCode = {
  noError: 0x0,
  protocolError: 0x1,
  internalError: 0x2,
  flowControlError: 0x3,
  settingsTimeout: 0x4,
  streamClosed: 0x5,
  frameSizeError: 0x6,
  refusedStream: 0x7,
  cancel: 0x8,
  compressionError: 0x9,
  connectError: 0xa,
  enhanceYourCalm: 0xb,
  inadequateSecurity: 0xc,
  http11Required: 0xd,
} as const;

/** An HTTP/2 error code. It can be any 32-bit number, because a peer may send codes that no RFC defines. */
export type ErrorCode = number;

const errorNames = [
  'NO_ERROR',
  'PROTOCOL_ERROR',
  'INTERNAL_ERROR',
  'FLOW_CONTROL_ERROR',
  'SETTINGS_TIMEOUT',
  'STREAM_CLOSED',
  'FRAME_SIZE_ERROR',
  'REFUSED_STREAM',
  'CANCEL',
  'COMPRESSION_ERROR',
  'CONNECT_ERROR',
  'ENHANCE_YOUR_CALM',
  'INADEQUATE_SECURITY',
  'HTTP_1_1_REQUIRED',
];

/** Returns the RFC's name for `code`, such as `PROTOCOL_ERROR`, or a hex string such as `0x12` for an unknown code. */
export function errorName(code: ErrorCode): string {
  return errorNames[code] ?? `0x${code.toString(16)}`;
}

/** The byte sequence that starts the client connection preface (RFC 9113 §3.4). */
export const PREFACE: Uint8Array = Uint8Array.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', (c) => c.charCodeAt(0));

/** Size of the header that precedes every frame payload (§4.1). */
export const FRAME_HEADER_BYTES = 9;
/** The bounds of SETTINGS_MAX_FRAME_SIZE. The minimum is also the initial value (§6.5.2). */
export const MIN_MAX_FRAME_SIZE = 16_384;
export const MAX_MAX_FRAME_SIZE = 0xff_ffff;
/** Initial flow-control window of the connection, and of each stream unless SETTINGS changes it (§6.9.2). */
export const INITIAL_WINDOW = 65_535;
export const MAX_WINDOW = 0x7fff_ffff;
export const MAX_STREAM_ID = 0x7fff_ffff;

/**
 * Checks whether the first bytes that a server has received are the HTTP/2 client connection preface. Returns `unsure`
 * if they match so far but are too few to decide.
 */
export function startsLikeHttp2(bytes: Uint8Array): 'no' | 'unsure' | 'yes' {
  const n = Math.min(bytes.length, PREFACE.length);
  for (let i = 0; i < n; i++) if (bytes[i] !== PREFACE[i]) return 'no';
  return n === PREFACE.length ? 'yes' : 'unsure';
}

/** A preface with the frames that usually follow it is under 100 bytes. */
const MAX_HANDSHAKE_BYTES = 1024;

/** Whether the bytes that a server has received, which start with the preface, do not include a request yet. */
export function isOnlyHandshake(bytes: Uint8Array): boolean {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  // A frame header starts with three bytes for the payload length and one for the type (§4.1). The shift drops the type.
  for (let at = PREFACE.length; at + 4 <= bytes.length; at += FRAME_HEADER_BYTES + (view.getUint32(at) >>> 8))
    if (bytes[at + 3] === FrameType.headers) return false;
  return bytes.length <= MAX_HANDSHAKE_BYTES;
}
