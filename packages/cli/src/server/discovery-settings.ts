// Parses the discovery flags, which specify how a new member finds its peers.
import type { TlsFlags } from '../client/globals.ts';
import { usage } from '../errors.ts';
import type { SettingsReader } from './settings-reader.ts';

export type Discovery =
  | { readonly kind: 'srv'; readonly domain: string; readonly suffix: string | undefined }
  | { readonly kind: 'registry'; readonly token: string; readonly registry: Registry };

/** The connection settings for the discovery service: a running cluster in which the new members register. */
export interface Registry {
  readonly endpoints: readonly string[];
  readonly requestTimeoutMs: number;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** The paths of the TLS files, or undefined for a plaintext connection. */
  readonly tls: TlsFlags | undefined;
}

/** Returns undefined if discovery is not configured. Throws CommandError `usage`. */
export function discoveryOf(read: SettingsReader, hasInitialCluster: boolean): Discovery | undefined {
  const domain = read.text('discovery-srv');
  const [token, endpoints] = [read.text('discovery-token'), read.list('discovery-endpoints')];
  if ((token === undefined) !== (endpoints === undefined)) throw usage('discovery-token and discovery-endpoints must be set together');
  const methods = [hasInitialCluster, domain !== undefined, token !== undefined].filter(Boolean);
  if (methods.length > 1) throw usage('initial-cluster, discovery-srv and discovery-endpoints are mutually exclusive; set only one');
  if (domain !== undefined) return { kind: 'srv', domain, suffix: read.text('discovery-srv-name') };
  if (token === undefined || endpoints === undefined) return undefined;
  const [ca, cert, key] = [read.text('discovery-cacert'), read.text('discovery-cert'), read.text('discovery-key')];
  if ((cert === undefined) !== (key === undefined)) throw usage('discovery-cert and discovery-key must be set together');
  const insecureSkipVerify = read.boolean('discovery-insecure-skip-tls-verify') ?? false;
  const isSecure = read.boolean('discovery-insecure-transport') === false || insecureSkipVerify || (ca ?? cert) !== undefined;
  const registry = {
    endpoints,
    requestTimeoutMs: read.duration('discovery-request-timeout') || 5000,
    user: read.text('discovery-user'),
    password: read.text('discovery-password'),
    tls: isSecure ? { ca, cert, key, insecureSkipVerify } : undefined,
  };
  return { kind: 'registry', token, registry };
}
