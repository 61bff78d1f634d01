// Implements `--auto-tls` and `--peer-auto-tls`. A member generates self-signed certificates at its first start, and
// again at any start after they have expired. They are stored at the same paths as etcd's, so that clients can be given
// the file.
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { messageOf } from '@distrokv/base';
import { type Env, hasExpired, createSelfSignedCertificate } from '@distrokv/env';
import { type EndpointUrl, hasStartedBefore, type ServerConfig, type TlsConfig } from '@distrokv/server';
import { CommandError } from '../errors.ts';

/**
 * Generates any certificate that is missing or expired. Throws CommandError `failed`, or ServerError if the data
 * directory cannot be used by a member.
 */
export async function ensureSelfSignedCertificates({ fs, clock }: Env, config: ServerConfig, years: number): Promise<void> {
  const { clientTls, peerTls, listenClientUrls, advertiseClientUrls, listenPeerUrls, initialAdvertisePeerUrls } = config;
  if (clientTls?.isSelfSigned !== true && peerTls?.isSelfSigned !== true) return;
  // This is called only for its errors, so that no certificate is written into a directory that the member cannot use.
  await hasStartedBefore(fs, config.dataDirectory, config.configuredPaths);
  const ensure = async (tls: TlsConfig | undefined, urls: readonly EndpointUrl[]): Promise<void> => {
    if (tls?.isSelfSigned !== true || (await hasValidCertificate(tls, clock.wallMs()))) return;
    // A Unix socket is always local.
    const hosts = urls.map(({ host }) => (host.startsWith('unix:') ? 'localhost' : host));
    await write(tls, createSelfSignedCertificate(hosts, years, clock.wallMs()));
  };
  await ensure(clientTls, [...listenClientUrls, ...advertiseClientUrls]);
  await ensure(peerTls, [...listenPeerUrls, ...initialAdvertisePeerUrls]);
}

async function hasValidCertificate({ certFile, keyFile }: TlsConfig, nowMs: number): Promise<boolean> {
  const [cert] = await Promise.all([readFile(certFile), readFile(keyFile)]).catch(() => []);
  return cert !== undefined && !hasExpired(cert, nowMs);
}

async function write({ certFile, keyFile }: TlsConfig, { cert, key }: ReturnType<typeof createSelfSignedCertificate>): Promise<void> {
  try {
    await mkdir(dirname(certFile), { recursive: true, mode: 0o700 });
    for (const [path, text] of [[keyFile, key] as const, [certFile, cert] as const]) {
      await writeFile(`${path}.tmp`, text, { mode: 0o600 });
      await rename(`${path}.tmp`, path);
    }
  } catch (error) {
    throw new CommandError('failed', `${certFile}: cannot write the self-signed certificate: ${messageOf(error)}`, { cause: error });
  }
}
