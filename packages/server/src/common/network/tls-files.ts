// Loads the TLS certificate files that etcd's flags name, and reloads them when they change.
//
// The files are polled every few seconds, so a renewed certificate takes effect without a restart. New connections use
// it. An established connection ends only if its certificate has been revoked, or its CA has been removed.
import { equalBytes, messageOf } from '@distrokv/base';
import {
  type CertificateRules,
  type ClientTls,
  type Env,
  type Logger,
  type OnVerified,
  type RevocationList,
  type Timer,
  type TlsLimits,
  type Trust,
  type VerifiedConnection,
  readCrlFile,
} from '@distrokv/env';
import type { ListenTls } from '@distrokv/grpc';
import { type ExpiringFile, bundleExpiry, chainExpiry } from './certificate-expiry.ts';
import { ServerError } from '../errors.ts';

/** The size limit for each file. It is enough for a CRL of 100,000 certificates. */
const MAX_FILE_BYTES = 4 << 20;
const POLL_INTERVAL_MS = 2000;

/**
 * The TLS settings for client or peer traffic. The files are checked for changes every two seconds, so certificates can
 * be rotated without a restart.
 */
export interface TlsConfig extends Omit<CertificateRules, 'revoked'> {
  /** The path of this member's certificate in PEM format, followed by any intermediate certificates. */
  readonly certFile: string;
  /** The path of the private key for `certFile`. */
  readonly keyFile: string;
  /**
   * The path of the CA certificates, in PEM format, that verify the remote side. If set, clients must present a
   * certificate.
   */
  readonly trustedCaFile?: string;
  /** Whether clients must present a certificate even without `trustedCaFile`. The system's CAs then verify it. */
  readonly clientCertAuth: boolean;
  /**
   * The path of the certificate to present when connecting to other members.
   *
   * @defaultValue `certFile`
   */
  readonly clientCertFile?: string;
  /**
   * The path of the private key for `clientCertFile`.
   *
   * @defaultValue `keyFile`
   */
  readonly clientKeyFile?: string;
  /** The path of a certificate revocation list (CRL) in DER or PEM format. */
  readonly crlFile?: string;
  /**
   * Whether a client must connect from an address that its certificate names, if the certificate names any.
   *
   * @defaultValue `false`
   */
  readonly checkClientAddress?: boolean;
  /** The IP address from which to connect to other members. By default, the operating system chooses it. */
  readonly localAddress?: string;
  /**
   * Whether to skip verifying the certificates of the members that this one connects to, because they are self-signed.
   *
   * @defaultValue `false`
   */
  readonly isSelfSigned?: boolean;
  /** The allowed TLS versions and cipher suites, for both incoming and outgoing connections. */
  readonly limits?: TlsLimits;
}

/** Whether a TLS listener with these settings admits only clients that present a certificate. */
export function requiresCertificates(tls: TlsConfig | undefined): boolean {
  return tls !== undefined && (tls.clientCertAuth || tls.trustedCaFile !== undefined);
}

interface Contents {
  readonly cert: Uint8Array;
  readonly key: Uint8Array;
  readonly ca: Uint8Array | undefined;
  readonly clientCert: Uint8Array | undefined;
  readonly clientKey: Uint8Array | undefined;
  readonly crl: Uint8Array | undefined;
}

export class TlsFiles {
  readonly #env: Env;
  readonly #config: TlsConfig;
  #contents: Contents;
  /** Parsed from `#contents.crl`. */
  #revoked: RevocationList | undefined;
  /** The open connections in both directions. */
  readonly #connections = new Set<VerifiedConnection>();
  #pollTimer: Timer | undefined;
  #certificates: readonly ExpiringFile[] | undefined;
  #isReloading = false;
  #lastLoggedReason = '';

  private constructor(env: Env, config: TlsConfig, contents: Contents, revoked: RevocationList | undefined) {
    this.#env = env;
    this.#config = config;
    this.#contents = contents;
    this.#revoked = revoked;
  }

  /** Reads the files. Throws ServerError `invalid-config` with a message that names the unreadable file. */
  static async open(env: Env, config: TlsConfig): Promise<TlsFiles> {
    const contents = await readContents(env, config);
    return new TlsFiles(env, config, contents, await parseCrl(contents, config));
  }

  /** The TLS options for a listener. */
  get server(): ListenTls {
    const { cert, key, ca } = this.#contents;
    return {
      identity: { cert, key },
      rules: this.#rules,
      onVerified: this.#tracker(),
      checkClientAddress: this.#config.checkClientAddress === true,
      ...(ca !== undefined && { clientCa: ca }),
      requireClientCertificate: ca !== undefined || this.#config.clientCertAuth,
      ...this.#limits,
    };
  }

  /** The TLS options for a connection to another member. */
  get client(): Omit<ClientTls, 'protocols'> {
    const { cert, key, ca, clientCert = cert, clientKey = key } = this.#contents;
    return {
      identity: { cert: clientCert, key: clientKey },
      ...(ca !== undefined && { ca }),
      rules: this.#rules,
      onVerified: this.#tracker(),
      ...(this.#config.localAddress !== undefined && { localAddress: this.#config.localAddress }),
      insecureSkipVerify: this.#config.isSelfSigned === true,
      ...this.#limits,
    };
  }

  /** The validity of the certificates in use. */
  get certificates(): readonly ExpiringFile[] {
    const { cert, clientCert, ca } = this.#contents;
    const { certFile, clientCertFile = '', trustedCaFile = '' } = this.#config;
    return (this.#certificates ??= [
      chainExpiry(certFile, cert),
      clientCert && chainExpiry(clientCertFile, clientCert),
      ca && bundleExpiry(trustedCaFile, ca),
    ].filter((file) => file !== undefined));
  }

  get #rules(): CertificateRules {
    const { allowedNames, allowedHostnames } = this.#config;
    const revoked = this.#revoked;
    return { ...(revoked && { revoked }), ...(allowedNames && { allowedNames }), ...(allowedHostnames && { allowedHostnames }) };
  }

  get #trust(): Trust {
    return { ca: this.#contents.ca, rules: this.#rules };
  }

  /** A handshake may have begun before a reload, and end after it. */
  #tracker(): OnVerified {
    const contents = this.#contents;
    return (connection) => {
      this.#connections.add(connection);
      if (contents !== this.#contents) connection.recheck(this.#trust);
      return () => void this.#connections.delete(connection);
    };
  }

  /** Each check verifies a signature, so other events run in between. */
  async #recheckConnections(logger: Logger): Promise<void> {
    for (const connection of [...this.#connections]) {
      const reason = connection.recheck(this.#trust);
      if (reason !== undefined)
        logger.warn('closed a connection whose certificate is no longer accepted', { remote: connection.remote, reason });
      await this.#env.timers.yield();
    }
  }

  get #limits(): { readonly limits?: TlsLimits } {
    const { limits } = this.#config;
    return limits === undefined ? {} : { limits };
  }

  /** Polls the files and calls `onChange` when they have changed. If it throws, the previous contents stay in use. */
  watch(logger: Logger, onChange: () => void): void {
    this.#pollTimer = this.#env.timers.every(POLL_INTERVAL_MS, () => void this.#reload(logger, onChange));
  }

  close(): void {
    this.#pollTimer?.cancel();
  }

  async #reload(logger: Logger, onChange: () => void): Promise<void> {
    if (this.#isReloading) return;
    this.#isReloading = true;
    const [previous, previousRevoked] = [this.#contents, this.#revoked];
    try {
      const current = await readContents(this.#env, this.#config);
      if (isSameContents(previous, current)) return;
      this.#revoked = await parseCrl(current, this.#config);
      this.#contents = current;
      onChange();
      this.#certificates = undefined;
      this.#lastLoggedReason = '';
      await this.#recheckConnections(logger);
      logger.info('reloaded TLS certificates', { file: this.#config.certFile });
    } catch (error) {
      this.#contents = previous;
      this.#revoked = previousRevoked;
      // Partly written files are common during a renewal. The next poll will find them complete.
      const reason = messageOf(error);
      if (reason !== this.#lastLoggedReason) logger.warn('failed to reload TLS certificates; keeping the previous ones', { reason });
      this.#lastLoggedReason = reason;
    } finally {
      this.#isReloading = false;
    }
  }
}

async function readContents({ fs }: Env, config: TlsConfig): Promise<Contents> {
  const readFile = async (path: string): Promise<Uint8Array> => {
    try {
      return await fs.readFile(path, MAX_FILE_BYTES);
    } catch (cause) {
      throw new ServerError('invalid-config', `cannot read TLS file: ${messageOf(cause)}`, { cause });
    }
  };
  const readOptional = async (path: string | undefined): Promise<Uint8Array | undefined> =>
    path === undefined ? undefined : readFile(path);
  const { certFile, keyFile, trustedCaFile, clientCertFile, clientKeyFile, crlFile } = config;
  const [cert, key] = await Promise.all([readFile(certFile), readFile(keyFile)]);
  const [ca, clientCert, clientKey, crl] = await Promise.all([trustedCaFile, clientCertFile, clientKeyFile, crlFile].map(readOptional));
  return { cert, key, ca, clientCert, clientKey, crl };
}

async function parseCrl({ crl }: Contents, { crlFile }: TlsConfig): Promise<RevocationList | undefined> {
  try {
    return crl && (await readCrlFile(crl));
  } catch (cause) {
    const remedy = 'replace it with complete CRLs, all in DER or all in PEM';
    throw new ServerError('invalid-config', `the CRL file ${crlFile} cannot be read (${messageOf(cause)}): ${remedy}`, { cause });
  }
}

function isSameContents(a: Contents, b: Contents): boolean {
  const names = Object.keys(a) as (keyof Contents)[];
  return names.every((name) => {
    const [previous, current] = [a[name], b[name]];
    return previous === undefined || current === undefined ? previous === current : equalBytes(previous, current);
  });
}
