// Maps HTTP headers to gRPC metadata, as etcd's gateway does.
import type { HttpRequest } from '../../common/network/http-types.ts';

/** A header with this prefix becomes metadata under the rest of its name. */
const METADATA_PREFIX = 'grpc-metadata-';

/** The metadata that carries the `User-Agent` header. */
const USER_AGENT = 'grpcgateway-user-agent';

export function userAgentOf(metadata: readonly string[]): string | undefined {
  return metadata.find((_, i) => i % 2 === 1 && metadata[i - 1] === USER_AGENT);
}

export function metadataOf(headers: HttpRequest['headers']): string[] {
  const metadata: string[] = [];
  for (const [name, value] of Object.entries(headers)) {
    const text = Array.isArray(value) ? value[0] : value;
    if (text === undefined) continue;
    if (name === 'authorization' || name === 'grpc-timeout') metadata.push(name, text);
    else if (name === 'user-agent') metadata.push(USER_AGENT, text);
    else if (name.startsWith(METADATA_PREFIX)) metadata.push(name.slice(METADATA_PREFIX.length), text);
  }
  return metadata;
}
