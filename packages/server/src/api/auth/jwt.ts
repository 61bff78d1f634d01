// JSON Web Tokens (RFC 7519), with all signing methods that etcd supports.
//
// A JWT is self-contained: members need not store it, and any holder of the signing key can issue one. It expires at a
// fixed time. It names the auth revision at which it was issued, and in etcd a token with an older revision grants no
// access to keys, so that any change to any user makes everyone log in again. That rule applies here only to tokens
// from other issuers. A member adds a `credential` claim, which identifies the user's stored password hash. Such a token
// has the user's current permissions for as long as that hash is unchanged, like a simple token.
import {
  type KeyObject,
  constants,
  createHash,
  createHmac,
  createPrivateKey,
  createPublicKey,
  sign,
  timingSafeEqual,
  verify,
} from 'node:crypto';
import { promisify } from 'node:util';
import { messageOf } from '@distrokv/base';
import { type Clock, type Env, type FileSystem, normalizePem } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import type { Auth } from '@distrokv/mvcc';
import type { JwtConfig } from '../../common/config.ts';
import { ServerError } from '../../common/errors.ts';
import type { TokenOwner, Tokens } from './tokens.ts';

const MAX_KEY_BYTES = 1 << 20;
/** The size of the cache of verified tokens. A client sends the same token with every call. */
const MAX_CACHED_TOKENS = 10_000;

const signAsync = promisify(sign);

interface AlgorithmFamily {
  /** The key type, as in Node's `KeyObject.asymmetricKeyType`. */
  readonly keyType: string;
  readonly digest: (bits: string) => string | null;
  readonly options: object;
}

/** Indexed by the first two letters of the signing method. */
const families: Readonly<Record<string, AlgorithmFamily>> = {
  RS: { keyType: 'rsa', digest: (bits) => `sha${bits}`, options: { padding: constants.RSA_PKCS1_PADDING } },
  PS: { keyType: 'rsa', digest: (bits) => `sha${bits}`, options: { padding: constants.RSA_PKCS1_PSS_PADDING } },
  ES: { keyType: 'ec', digest: (bits) => `sha${bits}`, options: { dsaEncoding: 'ieee-p1363' } },
  Ed: { keyType: 'ed25519', digest: () => null, options: {} },
};

const curves: Readonly<Record<string, string>> = { ES256: 'prime256v1', ES384: 'secp384r1', ES512: 'secp521r1' };

interface Signer {
  /** Undefined if only a public key is configured. */
  readonly sign: ((signingInput: Buffer) => Promise<Buffer>) | undefined;
  readonly verify: (signingInput: Buffer, signature: Buffer) => boolean;
}

/** Reads the key files and returns a factory for the token provider. Throws ServerError `invalid-config`. */
export async function loadJwtTokens({ fs, clock }: Pick<Env, 'clock' | 'fs'>, config: JwtConfig): Promise<(auth: Auth) => Tokens> {
  const signer = await openSigner(fs, config);
  return (auth) => new JwtTokens({ auth, clock, config, signer });
}

async function openSigner(fs: FileSystem, config: JwtConfig): Promise<Signer> {
  const read = async (file: string | undefined): Promise<Buffer | undefined> =>
    file === undefined ? undefined : Buffer.from(await fs.readFile(file, MAX_KEY_BYTES));
  try {
    const [privateKey, publicKey] = [await read(config.privateKeyFile), await read(config.publicKeyFile)];
    return config.signMethod.startsWith('HS') ? hmacSigner(config, privateKey) : keySigner(config, privateKey, publicKey);
  } catch (error) {
    throw new ServerError('invalid-config', `auth-token: ${messageOf(error)}`, { cause: error });
  }
}

function hmacSigner({ signMethod }: JwtConfig, secret: Buffer | undefined): Signer {
  if (secret === undefined || secret.length === 0)
    throw new Error(`${signMethod} requires a secret: set priv-key= to the file that contains it`);
  const hash = (signingInput: Buffer): Buffer =>
    createHmac(`sha${signMethod.slice(2)}`, secret)
      .update(signingInput)
      .digest();
  return {
    sign: async (signingInput) => hash(signingInput),
    verify(signingInput, signature) {
      const expected = hash(signingInput);
      return signature.length === expected.length && timingSafeEqual(signature, expected);
    },
  };
}

function keySigner({ signMethod }: JwtConfig, privatePem: Buffer | undefined, publicPem: Buffer | undefined): Signer {
  const { keyType, digest, options } = families[signMethod.slice(0, 2)] as AlgorithmFamily;
  const isPss = signMethod.startsWith('PS');
  const privateKey = privatePem && createPrivateKey(normalizePem(privatePem, 'the priv-key file'));
  const configuredKey = publicPem && createPublicKey(normalizePem(publicPem, 'the pub-key file'));
  const publicKey = configuredKey ?? (privateKey && createPublicKey(privateKey));
  if (!publicKey) throw new Error(`${signMethod} requires a key: set priv-key=, or pub-key= to only verify tokens`);
  if (privateKey && !createPublicKey(privateKey).equals(publicKey)) throw new Error('priv-key and pub-key are not a key pair');
  checkKey(publicKey, signMethod, keyType);
  const algorithm = digest(signMethod.slice(2));
  return {
    sign:
      privateKey &&
      ((signingInput) =>
        signAsync(algorithm, signingInput, {
          key: privateKey,
          ...options,
          ...(isPss && { saltLength: constants.RSA_PSS_SALTLEN_DIGEST }),
        })),
    verify: (signingInput, signature) =>
      verify(
        algorithm,
        signingInput,
        { key: publicKey, ...options, ...(isPss && { saltLength: constants.RSA_PSS_SALTLEN_AUTO }) },
        signature,
      ),
  };
}

function checkKey(key: KeyObject, signMethod: string, keyType: string): void {
  const curve = curves[signMethod];
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
  if (type !== keyType || (curve !== undefined && details?.namedCurve !== curve))
    throw new Error(
      `${signMethod} requires a key of type ${curve ?? keyType}, but the key file has type ${details?.namedCurve ?? type ?? 'unknown'}`,
    );
}

interface CachedToken extends TokenOwner {
  /** Wall-clock time, or Infinity if the token never expires. */
  readonly expiresAtMs: number;
}

interface JwtTokensOptions {
  readonly auth: Auth;
  readonly clock: Clock;
  readonly config: JwtConfig;
  readonly signer: Signer;
}

class JwtTokens implements Tokens {
  readonly #options: JwtTokensOptions;
  readonly #cache = new Map<string, CachedToken>();

  constructor(options: JwtTokensOptions) {
    this.#options = options;
  }

  ownerOf(token: string): TokenOwner | undefined {
    let owner = this.#cache.get(token);
    if (owner === undefined) {
      owner = this.#verify(token);
      if (owner === undefined) return undefined;
      if (this.#cache.size >= MAX_CACHED_TOKENS) this.#cache.clear();
      this.#cache.set(token, owner);
    }
    return this.#options.clock.wallMs() < owner.expiresAtMs ? owner : undefined;
  }

  isAhead(token: string): boolean {
    const owner = this.ownerOf(token);
    return owner?.revision !== undefined && owner.revision > this.#options.auth.revision && owner.isHeard !== true;
  }

  async give(name: string): Promise<string> {
    const { auth, clock, config, signer } = this.#options;
    if (signer.sign === undefined) throw new GrpcError('unknown', 'auth: token signing attempted with verify-only key');
    const exp = Math.floor((clock.wallMs() + config.ttlMs) / 1000);
    const claims = { username: name, revision: auth.revision, exp, credential: credentialOf(auth, name) };
    const signingInput = [{ alg: config.signMethod, typ: 'JWT' }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    return `${signingInput}.${(await signer.sign(Buffer.from(signingInput))).toString('base64url')}`;
  }

  stop(): void {
    this.#cache.clear();
  }

  #verify(token: string): CachedToken | undefined {
    const [header, payload, signature, extra] = token.split('.');
    if (header === undefined || payload === undefined || signature === undefined || extra !== undefined) return undefined;
    const { auth, config, signer, clock } = this.#options;
    if (decodeSegment(header)?.['alg'] !== config.signMethod) return undefined;
    if (!signer.verify(Buffer.from(`${header}.${payload}`), Buffer.from(signature, 'base64url'))) return undefined;
    const { username, revision, exp, nbf, credential } = decodeSegment(payload) ?? {};
    if (typeof username !== 'string' || !isRevision(revision) || !isOptionalTime(exp) || !isOptionalTime(nbf)) return undefined;
    if (nbf !== undefined && clock.wallMs() < nbf * 1000) return undefined;
    const isRevoked = typeof credential === 'string' ? () => credentialOf(auth, username) !== credential : undefined;
    return { name: username, revision, isRevoked, visitor: undefined, expiresAtMs: exp === undefined ? Infinity : exp * 1000 };
  }
}

/** The stored hash contains a random salt, so its digest is of no use for guessing the password. */
function credentialOf(auth: Auth, name: string): string | undefined {
  const user = auth.user(name);
  return user && createHash('sha256').update(user.password).digest().toString('base64url', 0, 16);
}

function isRevision(claim: unknown): claim is number {
  return Number.isSafeInteger(claim) && (claim as number) >= 0;
}

/** A malformed time must not count as an absent one. `JSON.parse` reads a number such as 1e999 as Infinity. */
function isOptionalTime(claim: unknown): claim is number | undefined {
  return claim === undefined || Number.isFinite(claim);
}

function decodeSegment(part: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const claims: unknown = JSON.parse(Buffer.from(part, 'base64url').toString());
    return typeof claims === 'object' && claims !== null ? (claims as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}
