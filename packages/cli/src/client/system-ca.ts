// Loads the CA certificates that the operating system trusts, from the same places as other programs. By default, Node
// trusts only the list that it was built with.
import { X509Certificate } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as tls from 'node:tls';
import { utf8 } from '@distrokv/base';
import type { Host } from '../host.ts';

/** The CA bundles of Debian, Red Hat, SUSE, Alpine and the BSDs. As in Go, the first one that exists is used. */
const bundlePaths = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cacert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
  '/usr/local/share/certs/ca-root-nss.crt',
];

/**
 * Returns the system's CA certificates as PEM. Returns undefined if none can be read, so that Node's built-in list
 * applies.
 */
export async function loadSystemCas(env: Host['env'], platform: string = process.platform): Promise<Uint8Array | undefined> {
  // macOS and Windows have no bundle files.
  const texts = platform === 'darwin' || platform === 'win32' ? tls.getCACertificates('system') : await readBundles(env);
  const found = certificatesIn(texts);
  if (found.size === 0) return undefined;
  // Passing explicit CAs disables Node's own handling of this variable, so it is applied here.
  const extraPath = env['NODE_EXTRA_CA_CERTS'];
  if (extraPath) for (const certificate of certificatesIn([await readOrEmpty(extraPath)])) found.add(certificate);
  return utf8([...found].join('\n'));
}

/**
 * As in OpenSSL and Go, SSL_CERT_FILE replaces the default bundles and SSL_CERT_DIR adds the files in its directories.
 */
async function readBundles({ SSL_CERT_FILE: file, SSL_CERT_DIR: directories }: Host['env']): Promise<readonly string[]> {
  const texts: string[] = [];
  for (const path of file ? [file] : bundlePaths) {
    texts.push(await readOrEmpty(path));
    if (texts.at(-1) !== '') break;
  }
  for (const directory of directories ? directories.split(':') : []) {
    const names = await readdir(directory).catch(() => []);
    texts.push(...(await Promise.all(names.map((name) => readOrEmpty(join(directory, name))))));
  }
  return texts;
}

/** Returns "" if the file cannot be read, since most candidate paths do not exist on a given machine. */
function readOrEmpty(path: string): Promise<string> {
  return readFile(path, 'latin1').catch(() => '');
}

/** Extracts the distinct certificates. Malformed ones are dropped, so that they cannot invalidate the rest. */
function certificatesIn(texts: readonly string[]): Set<string> {
  const certificates = new Set(texts.flatMap((text) => text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? []));
  for (const certificate of certificates) if (!isParsable(certificate)) certificates.delete(certificate);
  return certificates;
}

function isParsable(certificate: string): boolean {
  try {
    return new X509Certificate(certificate).raw.length > 0;
  } catch {
    return false;
  }
}
