// The secret with which members prove to each other that they belong to the cluster (`--peer-secret-file`).
import { getBuiltinModule } from 'node:process';
import { EMPTY, fromUtf8, messageOf, utf8 } from '@distrokv/base';
import { type Env, type Logger, type Timer, socketPathOf } from '@distrokv/env';
import type { ServerConfig } from '../config/config.ts';
import { ServerError } from '../errors.ts';
import { requiresCertificates } from './tls-files.ts';

export const NONCE_BYTES = 16;
const MIN_SECRET_BYTES = 16;
const MAX_SECRET_BYTES = 4096;
const POLL_INTERVAL_MS = 1000;

export class PeerSecret {
  readonly #env: Env;
  readonly #path: string | undefined;
  #secret: Uint8Array = EMPTY;

  /** Call `load` before `sign` or `verify`. */
  constructor(env: Env, config: ServerConfig) {
    this.#env = env;
    this.#path = peerSecretFileOf(config);
  }

  get isSet(): boolean {
    return this.#path !== undefined;
  }

  /** Reads the file. Throws `ServerError` with code `invalid-config`, in which case the previous secret stays in use. */
  async load(): Promise<void> {
    if (this.#path === undefined) return;
    try {
      // An editor or `echo` adds a line feed, which must not make two secrets differ.
      const secret = utf8(fromUtf8(await this.#env.fs.readFile(this.#path, MAX_SECRET_BYTES)).trim());
      if (secret.length < MIN_SECRET_BYTES)
        throw new Error(`the secret is shorter than ${MIN_SECRET_BYTES} bytes: generate one with "openssl rand -hex 32"`);
      this.#secret = secret;
    } catch (cause) {
      throw new ServerError('invalid-config', `peer-secret-file: ${this.#path}: ${messageOf(cause)}`, { cause });
    }
  }

  /** Rereads the file until the result is canceled, so that the secret can be rotated without a restart. */
  watch(logger: Logger): Timer {
    let [isLoading, lastReason] = [false, ''];
    const reload = async (): Promise<void> => {
      isLoading = true;
      const reason = await this.load().then(() => '', messageOf);
      if (reason !== '' && reason !== lastReason) logger.warn('failed to reload the peer secret; keeping the previous one', { reason });
      [isLoading, lastReason] = [false, reason];
    };
    return this.#env.timers.every(POLL_INTERVAL_MS, () => void (isLoading || reload()));
  }

  /** Returns an HMAC of `context`, which sets this use of the secret apart from all others, followed by `parts`. */
  sign(context: readonly string[], ...parts: readonly Uint8Array[]): Uint8Array {
    // Most members have no secret, and need not load `node:crypto`.
    const { createHmac } = getBuiltinModule('node:crypto');
    return parts.reduce((mac, part) => mac.update(part), createHmac('sha256', this.#secret).update(JSON.stringify(context))).digest();
  }

  verify(mac: Uint8Array, context: readonly string[], ...parts: readonly Uint8Array[]): boolean {
    const expected = this.sign(context, ...parts);
    return mac.length === expected.length && getBuiltinModule('node:crypto').timingSafeEqual(mac, expected);
  }
}

export function peerSecretFileOf(config: Pick<ServerConfig, 'autoMembership' | 'peerSecretFile'>): string | undefined {
  return config.peerSecretFile ?? config.autoMembership?.secretFile;
}

/** Returns the peer URLs that neither certificates nor the permissions of a Unix socket protect. */
export function openPeerUrls({
  listenPeerUrls,
  peerTls,
}: Pick<ServerConfig, 'listenPeerUrls' | 'peerTls'>): ServerConfig['listenPeerUrls'] {
  return listenPeerUrls.filter(({ host, isSecure }) => socketPathOf(host) === undefined && !(isSecure && requiresCertificates(peerTls)));
}
