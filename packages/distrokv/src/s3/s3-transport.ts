// The HTTP connections of an S3 target, and of the STS and SSO clients that fetch its credentials. The SDK itself
// supports neither HTTPS_PROXY nor AWS_CA_BUNDLE.
import { decodeTextFile, messageOf } from '@distrokv/base';
import { lookupOption } from '@distrokv/env';
import { NodeHttpHandler } from '@smithy/node-http-handler';
import { HttpsProxyAgent } from 'https-proxy-agent';
import { readFile } from 'node:fs/promises';
import http from 'node:http';
import https from 'node:https';
import { BlockList, type Socket, isIP } from 'node:net';
import { type PeerCertificate, type SecureContext, checkServerIdentity, createSecureContext } from 'node:tls';
import { S3Error } from './s3-errors.ts';
import type { Variables } from './s3-target.ts';

/** Idle connections are closed before a NAT gateway or load balancer silently drops them. */
const POOL = { keepAlive: true, timeout: 15_000, ...lookupOption() } as const;
const TUNNEL_TIMEOUT_MS = 10_000;

export type Transport = Pick<NodeHttpHandler, 'handle'>;

interface Trust {
  readonly secureContext?: SecureContext;
}

/** Throws S3Error if the CA bundle or the proxy's URL is unusable. */
export async function createTransport(variables: Variables, caBundle: string | undefined): Promise<Transport> {
  const trust = caBundle === undefined ? {} : { secureContext: await loadCaBundle(caBundle) };
  const direct = new NodeHttpHandler({ httpAgent: new http.Agent(POOL), httpsAgent: new https.Agent({ ...POOL, ...trust }) });
  const proxy = variables['HTTPS_PROXY'] || variables['https_proxy'];
  if (!proxy) return direct;
  const proxied = new NodeHttpHandler({ httpsAgent: new TunnelAgent(parseProxy(proxy), trust) });
  const exceptions = variables['NO_PROXY'] || variables['no_proxy'] || '';
  return {
    handle(request, options) {
      const isDirect = request.protocol !== 'https:' || bypassesProxy(exceptions, request.hostname, request.port ?? 443);
      return (isDirect ? direct : proxied).handle(request, options);
    },
  };
}

async function loadCaBundle(file: string): Promise<SecureContext> {
  try {
    const ca = decodeTextFile(await readFile(file));
    if (!/-----BEGIN (\w+ )?CERTIFICATE-----/.test(ca)) throw new Error('it contains no certificate');
    return createSecureContext({ ca });
  } catch (error) {
    throw new S3Error(`cannot use the CA bundle ${file}: ${messageOf(error)}; AWS_CA_BUNDLE or ca_bundle must name a PEM file`);
  }
}

/** The error omits the URL, which may contain a password. */
function parseProxy(text: string): URL {
  const url = text.includes('://') ? text : `http://${text}`;
  if (!/^https?:/i.test(url) || !URL.canParse(url)) throw new S3Error('HTTPS_PROXY is not of the form http://[USER:PASSWORD@]HOST:PORT');
  return new URL(url);
}

/**
 * Whether a host is exempt from the proxy. `exceptions` is the value of NO_PROXY: a list of domains (including their
 * subdomains) and addresses, each with an optional port, CIDR ranges, or "*".
 */
export function bypassesProxy(exceptions: string, hostname: string, port: number): boolean {
  const host = hostname.toLowerCase().replace(/^\[|\]$/g, '');
  return exceptions
    .toLowerCase()
    .split(/[\s,]+/)
    .some((entry) => {
      if (entry === '*' || entry === host) return true;
      if (entry.includes('/')) return isInRange(host, entry);
      const name = (entry.endsWith(`:${port}`) ? entry.slice(0, entry.lastIndexOf(':')) : entry).replace(/^\*?\.|^\[|\]$/g, '');
      return host === name || (name !== '' && isIP(host) === 0 && host.endsWith(`.${name}`));
    });
}

function isInRange(host: string, range: string): boolean {
  const [, network = '', bits] = /^(.+)\/(\d+)$/.exec(range) ?? [];
  const version = isIP(network);
  if (version === 0 || version !== isIP(host) || Number(bits) > (version === 4 ? 32 : 128)) return false;
  const family = version === 4 ? 'ipv4' : 'ipv6';
  const list = new BlockList();
  list.addSubnet(network, Number(bits), family);
  return list.check(host, family);
}

type Connect = Parameters<HttpsProxyAgent<string>['connect']>;

/**
 * Extends HttpsProxyAgent in three ways:
 * - Inside the tunnel, the certificate is verified against the CA bundle and against the store's host, even if that is
 *   an IP address.
 * - The connection to an unresponsive proxy is closed after a timeout.
 * - A rejected CONNECT is reported as a proxy error instead of being replayed as a response from the store.
 */
class TunnelAgent extends HttpsProxyAgent<string> {
  readonly #trust: Trust;

  constructor(proxy: URL, trust: Trust) {
    super(proxy, POOL);
    // The base class discards the options, and with them the idle timeout.
    this.options = { ...this.options, ...POOL };
    this.#trust = trust;
  }

  /** The base class would infer this from the call stack, because the SDK passes no protocol. */
  override isSecureEndpoint(): boolean {
    return true;
  }

  override async connect(request: Connect[0], options: Connect[1]): Promise<Socket> {
    const deadline = new AbortController();
    const timer = setTimeout(() => deadline.abort(), TUNNEL_TIMEOUT_MS).unref();
    const tunnel = new HttpsProxyAgent(this.proxy, { ...this.#trust, signal: deadline.signal });
    let status = 0;
    tunnel.once('proxyConnect', (response: { readonly statusCode: number }) => (status = response.statusCode));
    try {
      const identity = { checkServerIdentity: (_: string, cert: PeerCertificate) => checkServerIdentity(options.host ?? '', cert) };
      const socket = await tunnel.connect(request, { ...options, ...this.#trust, ...identity });
      if (status !== 200) throw new Error(`it responded with status ${status}`);
      return socket;
    } catch (error) {
      const reason = deadline.signal.aborted ? `no response within ${TUNNEL_TIMEOUT_MS / 1000} s` : messageOf(error);
      throw new S3Error(
        `the proxy ${this.proxy.host} did not connect to ${options.host}: ${reason}; check HTTPS_PROXY, or add the host to NO_PROXY`,
      );
    } finally {
      clearTimeout(timer);
    }
  }
}
