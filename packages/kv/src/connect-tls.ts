// The `tls` option of `connect`, which takes certificates as paths, like `open`, or as their contents.
import { type Checks, checkArgument, is, messageOf, utf8 } from '@distrokv/base';
import type { TlsOptions } from '@distrokv/client';
import type { FileSystem } from '@distrokv/env';

/** TLS settings for {@link connect}. Each PEM file is given by its path, or by its contents as bytes or text. */
export interface ConnectTls extends Omit<TlsOptions, 'ca' | 'cert' | 'key'> {
  /**
   * The CA certificates that verify the servers.
   *
   * @defaultValue the CAs that Node.js trusts
   */
  readonly ca?: string | Uint8Array | undefined;
  /** The client certificate, for mutual TLS. It requires `key`. */
  readonly cert?: string | Uint8Array | undefined;
  /** The private key of `cert`. */
  readonly key?: string | Uint8Array | undefined;
}

const MAX_FILE_BYTES = 4 << 20;
/** A longer string is no path, but may be a key in another encoding, which an error must not repeat. */
const MAX_QUOTED_LENGTH = 150;

const pem = is.optional(
  is.accepting('the path or the contents of a PEM file', (value) => typeof value === 'string' || ArrayBuffer.isView(value)),
);
const TLS = is.options({
  ca: pem,
  cert: pem,
  key: pem,
  serverName: is.optional(is.string),
  insecureSkipVerify: is.optional(is.boolean),
} satisfies Checks<ConnectTls>);

/** Throws a TypeError if an option is invalid, or a file cannot be read. */
export async function loadTls(fs: FileSystem, tls: ConnectTls): Promise<TlsOptions> {
  checkArgument('tls', tls, TLS);
  const { ca, cert, key, ...settings } = tls;
  const load = async (name: string, file: string | Uint8Array): Promise<Uint8Array> => {
    if (typeof file !== 'string') return file;
    if (file.includes('-----BEGIN ')) return utf8(file);
    return fs.readFile(file, MAX_FILE_BYTES).catch((error: unknown) => {
      const detail = file.length > MAX_QUOTED_LENGTH ? '' : `: ${messageOf(error)}`;
      throw new TypeError(`tls.${name}: expected the path or the contents of a PEM file${detail}`);
    });
  };
  return {
    ...settings,
    ...(ca !== undefined && { ca: await load('ca', ca) }),
    ...(cert !== undefined && { cert: await load('cert', cert) }),
    ...(key !== undefined && { key: await load('key', key) }),
  };
}
