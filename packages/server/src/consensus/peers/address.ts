// Converts between peer URLs and dial targets, and opens channels to peers.
import { type ClientTls, type Env, hostAndPort, socketPathOf } from '@distrokv/env';
import { type Channel, createChannel } from '@distrokv/grpc';
import { parseEndpointUrl } from '../../common/config/config.ts';
import { SNAPSHOT_WINDOW } from './snapshot-stream.ts';
import { peerTimeoutMs } from '../../common/config/peer-timeouts.ts';

const SECURE = 'https://';

/**
 * Converts a peer URL to a dial target: "host:port", or "https://host:port" for TLS. Throws ServerError
 * `invalid-config`.
 */
export function targetOf(url: string): string {
  const { host, port, isSecure } = parseEndpointUrl(url, 'peer URL');
  return `${isSecure ? SECURE : ''}${hostAndPort(host, port)}`;
}

/** Converts the URLs that a peer advertised, and skips invalid ones. */
export function targetsOf(urls: readonly string[]): string[] {
  return urls.flatMap((url) => {
    try {
      return [targetOf(url)];
    } catch {
      return [];
    }
  });
}

/** Converts a dial target back to a URL. */
export function urlOf(target: string): string {
  const isSecure = target.startsWith(SECURE);
  const path = socketPathOf(isSecure ? target.slice(SECURE.length) : target);
  if (path !== undefined) return `unix${isSecure ? 's' : ''}://${path}`;
  return isSecure ? target : `http://${target}`;
}

export interface DialOptions {
  readonly env: Env;
  readonly maxReceiveBytes?: number;
  /** Scales the timeouts. See `common/config/peer-timeouts.ts`. */
  readonly electionMs?: number;
  /** Returns this member's TLS options for https targets. */
  readonly tls: () => Omit<ClientTls, 'protocols'> | undefined;
}

export function dial(target: string, { env, maxReceiveBytes, electionMs, tls }: DialOptions): Channel {
  const connectTimeoutMs = peerTimeoutMs('connect', electionMs);
  const options = { env, connectTimeoutMs, http2: SNAPSHOT_WINDOW, ...(maxReceiveBytes === undefined ? {} : { maxReceiveBytes }) };
  if (!target.startsWith(SECURE)) return createChannel(target, options);
  return createChannel(target.slice(SECURE.length), { ...options, tls: tls() ?? {} });
}
