// Message compression. gzip is accepted but never sent. The message size limit also applies to the decompressed output,
// so a decompression bomb costs no more than a legitimate message.
import { codeOf, messageOf } from '@distrokv/base';
import { nodeZlib } from '@distrokv/env';
import { REFUSAL_MARKERS } from '@distrokv/proto';
import { GrpcError } from '../status.ts';

export type Compression = 'identity' | 'gzip';

/** The value of `grpc-accept-encoding`, for both client and server. */
export const ACCEPT_ENCODING = 'identity,gzip';

/** Parses a `grpc-encoding` header. Returns undefined if the encoding is not supported. */
export function compressionOf(name: string | undefined): Compression | undefined {
  if (name === undefined || name === '' || name === 'identity') return 'identity';
  return name === 'gzip' ? 'gzip' : undefined;
}

/**
 * Throws GrpcError `resource-exhausted` if the output exceeds `maxBytes`, or `internal` if the input is not valid gzip.
 */
export function decompress(bytes: Uint8Array, compression: Compression, maxBytes: number): Uint8Array {
  if (compression === 'identity') return bytes;
  try {
    const { buffer, byteOffset, length } = nodeZlib().gunzipSync(bytes, { maxOutputLength: maxBytes });
    return new Uint8Array(buffer, byteOffset, length);
  } catch (cause) {
    if (cause instanceof RangeError || codeOf(cause) === 'ERR_BUFFER_TOO_LARGE')
      throw new GrpcError('resource-exhausted', `${REFUSAL_MARKERS['decompressed-too-large']} ${maxBytes}`, { cause });
    throw new GrpcError('internal', `grpc: failed to decompress the received message: ${messageOf(cause)}`, { cause });
  }
}
