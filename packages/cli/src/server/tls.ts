// Parses the TLS flags: certificate files, client certificate verification, protocol versions and cipher suites.
import { isIP } from 'node:net';
import { join, resolve } from 'node:path';
import { cipherSuites, isTls13Suite, type TlsLimits } from '@distrokv/env';
import type { TlsConfig } from '@distrokv/server';
import { parseBoolean } from '../boolean.ts';
import { usage } from '../errors.ts';
import type { ServerFlagName } from './flags.ts';
import type { SettingsReader } from './settings-reader.ts';

/**
 * Returns the TLS configuration for client connections or, with the "peer-" prefix, for peer connections. Returns
 * undefined if TLS is not configured.
 */
export function tlsOf(read: SettingsReader, prefix: '' | 'peer-', dataDirectory: string): TlsConfig | undefined {
  const files = filePair(read, `${prefix}cert-file`, `${prefix}key-file`);
  const isAutomatic = files === undefined && read.boolean(`${prefix}auto-tls`) === true;
  const verification = clientVerificationOf(read, prefix, files !== undefined, isAutomatic);
  const limits = limitsOf(read);
  if (isAutomatic) {
    const directory = join(dataDirectory, 'fixtures', prefix === '' ? 'client' : 'peer');
    return { certFile: join(directory, 'cert.pem'), keyFile: join(directory, 'key.pem'), isSelfSigned: true, ...verification, limits };
  }
  if (files === undefined) return undefined;
  if (prefix === '') return { certFile: files[0], keyFile: files[1], ...verification, limits };
  const [clientCertFile, clientKeyFile] = filePair(read, 'peer-client-cert-file', 'peer-client-key-file') ?? files;
  const checkClientAddress = read.boolean('peer-skip-client-san-verification') !== true;
  return {
    certFile: files[0],
    keyFile: files[1],
    clientCertFile,
    clientKeyFile,
    checkClientAddress,
    ...localAddressOf(read),
    ...verification,
    limits,
  };
}

/**
 * Implements etcd's feature gate SetMemberLocalAddr: a member that has several addresses connects to its peers from the advertised one,
 * which its certificate names. Loopback and wildcard addresses are skipped.
 */
function localAddressOf(read: SettingsReader): Pick<TlsConfig, 'localAddress'> {
  const [, value = 'false'] = /\bSetMemberLocalAddr *= *(\w+)/.exec(read.text('feature-gates') ?? '') ?? [];
  const hosts = (read.urls('initial-advertise-peer-urls') ?? read.urls('listen-peer-urls') ?? []).map(({ host }) => host);
  const localAddress = hosts.find((host) => isIP(host) !== 0 && !/^(127\.|::1?$|0\.0\.0\.0$)/.test(host));
  return parseBoolean(value) === true && localAddress !== undefined ? { localAddress } : {};
}

function filePair(read: SettingsReader, cert: ServerFlagName, key: ServerFlagName): readonly [string, string] | undefined {
  const [certFile, keyFile] = [read.text(cert), read.text(key)];
  if (certFile === undefined && keyFile === undefined) return undefined;
  if (certFile === undefined || keyFile === undefined) throw usage(`${cert} and ${key} must be set together`);
  return [resolve(certFile), resolve(keyFile)];
}

type ClientVerification = Pick<TlsConfig, 'allowedHostnames' | 'allowedNames' | 'clientCertAuth' | 'crlFile' | 'trustedCaFile'>;

/**
 * Reads the settings that restrict who may connect. A restriction is never silently ignored: it is an error if no
 * certificate would be verified.
 */
function clientVerificationOf(read: SettingsReader, prefix: '' | 'peer-', hasFiles: boolean, isAutomatic: boolean): ClientVerification {
  const side = prefix === '' ? 'client-' : prefix;
  const clientCertAuth = read.boolean(`${prefix}client-cert-auth`) ?? false;
  const [trustedCaFile, crlFile] = ([`${prefix}trusted-ca-file`, `${side}crl-file`] as const).map((flag) => read.text(flag));
  const allowedNames = read.list(`${side}cert-allowed-cn`);
  const allowedHostnames = read.list(`${side}cert-allowed-hostname`);
  const given = [
    ...(clientCertAuth ? [`${prefix}client-cert-auth`] : []),
    ...(trustedCaFile === undefined ? [] : [`${prefix}trusted-ca-file`]),
    ...(crlFile === undefined ? [] : [`${side}crl-file`]),
    ...(allowedNames ? [`${side}cert-allowed-cn`] : []),
    ...(allowedHostnames ? [`${side}cert-allowed-hostname`] : []),
  ];
  const files = `--${prefix}cert-file and --${prefix}key-file`;
  const [first] = given;
  if (first !== undefined && isAutomatic)
    throw usage(`${first}: cannot be combined with --${prefix}auto-tls, whose certificate is not signed by a CA; use ${files}`);
  if (first !== undefined && !hasFiles) throw usage(`${first}: requires ${files}`);
  if (first !== undefined && !clientCertAuth && trustedCaFile === undefined)
    throw usage(`${first}: requires --${prefix}client-cert-auth; without it, client certificates are not required`);
  if (allowedNames && allowedHostnames) throw usage(`${side}cert-allowed-cn and ${side}cert-allowed-hostname are mutually exclusive`);
  return {
    clientCertAuth,
    ...(trustedCaFile !== undefined && { trustedCaFile: resolve(trustedCaFile) }),
    ...(crlFile !== undefined && { crlFile: resolve(crlFile) }),
    ...(allowedNames && { allowedNames }),
    ...(allowedHostnames && { allowedHostnames }),
  };
}

/**
 * Go still supports these RC4 and 3DES suites, so lists written for etcd may include them. OpenSSL does not offer them.
 */
const obsoleteSuite = /^TLS_((ECDHE_(ECDSA|RSA)|RSA)_WITH_RC4_128|(ECDHE_)?RSA_WITH_3DES_EDE_CBC)_SHA$/;

/** Returns the configured suites without the obsolete ones, unless that would leave none. */
function supportedSuites(read: SettingsReader): string[] | undefined {
  const named = read.list('cipher-suites');
  const obsolete = named?.filter((suite) => obsoleteSuite.test(suite)) ?? [];
  if (named === undefined || obsolete.length === 0 || obsolete.length === named.length) return named;
  read.warn('cipher-suites', `${obsolete.join(', ')}: not supported; only the remaining suites are enabled`);
  return named.filter((suite) => !obsolete.includes(suite));
}

/**
 * Reads the TLS versions and cipher suites, which apply to both clients and peers, as in etcd. A combination with which
 * no handshake could succeed is rejected.
 */
function limitsOf(read: SettingsReader): TlsLimits {
  const minVersion = read.choice('tls-min-version', ['TLS1.2', 'TLS1.3']) ?? 'TLS1.2';
  const maxVersion = read.choice('tls-max-version', ['TLS1.2', 'TLS1.3']);
  if (maxVersion !== undefined && minVersion > maxVersion)
    throw usage(`tls-min-version: ${minVersion} is above --tls-max-version ${maxVersion}, so no handshake could succeed`);
  const suites = supportedSuites(read);
  const unknown = suites?.find((suite) => !cipherSuites.has(suite));
  if (unknown !== undefined)
    throw usage(
      `cipher-suites: unsupported cipher suite ${JSON.stringify(unknown)}; use Go's names, such as ${[...cipherSuites.keys()][4]}`,
    );
  if (suites !== undefined && !suites.some((suite) => (isTls13Suite(suite) ? maxVersion !== 'TLS1.2' : minVersion === 'TLS1.2')))
    throw usage(`cipher-suites: none of the suites can be used with ${minVersion} through ${maxVersion ?? 'TLS1.3'}`);
  return { minVersion, ...(maxVersion && { maxVersion }), ...(suites && { cipherSuites: suites }) };
}
