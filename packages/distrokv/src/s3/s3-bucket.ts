// Requests to one bucket, through the AWS SDK. The SDK signs them, retries transient failures and corrects for clock
// skew.
import {
  DeleteObjectCommand,
  GetObjectCommand,
  type GetObjectOutput,
  PutObjectCommand,
  S3Client,
  type S3ServiceException,
} from '@aws-sdk/client-s3';
import { type Env, sha256 } from '@distrokv/env';
import { ServerError } from '@distrokv/server';
import crypto from 'node:crypto';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { S3Credentials } from './s3-credentials.ts';
import { type Action, S3Error, explain, inTermsOf, isMissingObject, redirectedRegion } from './s3-errors.ts';
import { type Entry, type ListQuery, Listing } from './s3-listing.ts';
import { type S3Settings, resolveSettings } from './s3-settings.ts';
import { type Transport, createTransport } from './s3-transport.ts';
import type { S3Options, S3Target } from './s3-target.ts';

const MAX_ATTEMPTS = 4;
const SAME_OBJECT_MS = 1000;
/** The timeout of a request whose caller passes no signal. */
const DEFAULT_TIMEOUT_MS = 120_000;
/** The maximum object size, which is the same as for a directory target. */
const MAX_OBJECT_BYTES = 1 << 30;
/** Hashing a slice of this size with MD5 takes about half a millisecond. */
const HASH_SLICE_BYTES = 256 << 10;

type Request<T> = (client: S3Client, abortSignal: AbortSignal) => Promise<T>;

/**
 * A client for one bucket. Methods take full object keys, including the prefix. They throw S3Error, or the abort reason
 * if their signal aborts.
 */
export class S3Bucket {
  readonly #env: Env;
  readonly #name: string;
  readonly #options: S3Options;
  readonly #settings: S3Settings;
  readonly #transport: Transport;
  readonly #credentials: S3Credentials;
  /** Replaced when the store redirects to another region. All clients share the same connections and credentials. */
  #current: { readonly region: string; readonly client: S3Client };

  static async open(target: S3Target): Promise<S3Bucket> {
    // The warning concerns later versions of the SDK than the bundled one, and would be a line of plain text in a JSON
    // log.
    process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
    const settings = await resolveSettings(target.bucket, target.variables, target.options);
    return new S3Bucket(target, settings, await createTransport(target.variables, settings.caBundle));
  }

  private constructor({ env, bucket, variables, options = {} }: S3Target, settings: S3Settings, transport: Transport) {
    this.#env = env;
    this.#name = bucket;
    this.#settings = settings;
    this.#transport = transport;
    this.#credentials = new S3Credentials(variables, options.credentials);
    this.#options = options;
    this.#current = { region: settings.region, client: this.#createClient(settings.region) };
  }

  async put(key: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    const digest = await sha256(this.#env, bytes);
    // Object Lock requires a checksum, and Content-MD5 is the one that every store accepts. OpenSSL in FIPS mode has no
    // MD5.
    const checksum = crypto.getFips() ? { ChecksumSHA256: digest.toString('base64') } : { ContentMD5: await md5(this.#env, bytes) };
    const command = new PutObjectCommand({ Bucket: this.#name, Key: key, Body: bytes, ...checksum });
    // Without this header the signer would hash the whole body in one event-loop iteration.
    command.middlewareStack.add(
      (next) => (args) => {
        (args.request as { headers: Record<string, string> }).headers['x-amz-content-sha256'] = digest.toString('hex');
        return next(args);
      },
      { step: 'build' },
    );
    // R2 and Google's store accept one write per second to an object, such as a timeline's head. The SDK's own pauses are shorter.
    command.middlewareStack.add(
      (next) => (args) =>
        next(args).catch(async (error: unknown) => {
          if ((error as Partial<S3ServiceException>).$metadata?.httpStatusCode === 429) await sleep(SAME_OBJECT_MS);
          throw error;
        }),
      { step: 'finalizeRequest', priority: 'low' },
    );
    await this.#send('PutObject', key, signal, (client, abortSignal) => client.send(command, { abortSignal }));
  }

  /** Throws ServerError `corrupt` if the object does not exist. */
  async get(key: string, signal?: AbortSignal): Promise<Uint8Array> {
    let bytes: Uint8Array | undefined;
    const command = new GetObjectCommand({ Bucket: this.#name, Key: key });
    // The body is read inside the SDK's retry loop, so that a connection that breaks in the middle of it is retried
    // too.
    command.middlewareStack.add(
      (next) => async (args) => {
        const result = await next(args);
        bytes = await readBody(result.output);
        return result;
      },
      { step: 'finalizeRequest', priority: 'low' },
    );
    await this.#send('GetObject', key, signal, (client, abortSignal) => client.send(command, { abortSignal }).catch(ignoreMissing));
    if (bytes === undefined) throw new ServerError('corrupt', `s3://${this.#name}: missing object ${key}`);
    return bytes;
  }

  async remove(key: string, signal?: AbortSignal): Promise<void> {
    const command = new DeleteObjectCommand({ Bucket: this.#name, Key: key });
    await this.#send('DeleteObject', key, signal, (client, abortSignal) => client.send(command, { abortSignal }).catch(ignoreMissing));
  }

  async *list(query: ListQuery, signal?: AbortSignal): AsyncGenerator<readonly Entry[]> {
    const listing = new Listing(this.#name, query);
    for (;;) {
      const page = await this.#send('ListBucket', query.prefix, signal, (client, abortSignal) => listing.next(client, abortSignal));
      yield page.entries;
      if (page.isLast) return;
    }
  }

  async #send<T>(action: Action, key: string, signal: AbortSignal | undefined, request: Request<T>): Promise<T> {
    const abortSignal = signal ?? AbortSignal.timeout(DEFAULT_TIMEOUT_MS);
    try {
      return await this.#sendToRegion(request, abortSignal);
    } catch (error) {
      signal?.throwIfAborted();
      const { endpoint } = this.#settings;
      const store = endpoint === undefined ? `Amazon S3 in ${this.#current.region}` : new URL(endpoint).host;
      const reason = abortSignal.aborted
        ? `${store} did not respond within ${DEFAULT_TIMEOUT_MS / 1000} s; check the network and the health of the store`
        : explain(error, action, store, (text) => this.#credentials.redact(text));
      throw new S3Error(`${action} s3://${this.#name}/${key}: ${inTermsOf(this.#options, reason)}`);
    }
  }

  /**
   * Follows one region redirect and remembers it. The SDK's `followRegionRedirects` would send every request to the
   * wrong region first, and it changes the client's configuration under concurrent requests.
   */
  async #sendToRegion<T>(request: Request<T>, abortSignal: AbortSignal): Promise<T> {
    const tried = this.#current;
    try {
      return await request(tried.client, abortSignal);
    } catch (error) {
      const region = redirectedRegion(error);
      if (region === undefined || region === tried.region) throw error;
      if (region !== this.#current.region) this.#current = { region, client: this.#createClient(region) };
      return request(this.#current.client, abortSignal);
    }
  }

  #createClient(region: string): S3Client {
    const { endpoint, forcePathStyle } = this.#settings;
    return new S3Client({
      region,
      forcePathStyle,
      // The SDK would reject a custom endpoint if the FIPS or dual-stack environment variables were set for other
      // tools.
      ...(endpoint !== undefined && { endpoint, useFipsEndpoint: false, useDualstackEndpoint: false }),
      credentials: (caller) => this.#credentials.provide(caller),
      requestHandler: this.#transport,
      maxAttempts: MAX_ATTEMPTS,
      // The "auto" mode would query the instance metadata service for the region.
      defaultsMode: 'standard',
      // Many S3-compatible stores reject the CRC checksums that the SDK adds by default, or `Expect: 100-continue`.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      expectContinueHeader: false,
    });
  }
}

function ignoreMissing(error: unknown): void {
  if (!isMissingObject(error)) throw error;
}

async function md5({ timers }: Env, bytes: Uint8Array): Promise<string> {
  const hash = crypto.createHash('md5');
  for (let at = 0; at < bytes.length; at += HASH_SLICE_BYTES) {
    if (at > 0) await timers.yield();
    hash.update(bytes.subarray(at, at + HASH_SLICE_BYTES));
  }
  return hash.digest('base64');
}

/**
 * Reads the response body. If the length is known, each chunk is copied into place as it arrives, so that the object is
 * held in memory only once.
 */
async function readBody({ Body, ContentLength }: GetObjectOutput): Promise<Uint8Array> {
  const stream = Body as Readable;
  const whole = ContentLength !== undefined && ContentLength <= MAX_OBJECT_BYTES ? Buffer.alloc(ContentLength) : undefined;
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    if ((ContentLength ?? length) > MAX_OBJECT_BYTES)
      throw new S3Error('the object is larger than 1 GiB, so it is not part of a backup; move it out of this prefix');
    if (whole === undefined) chunks.push(chunk);
    else whole.set(chunk, length);
    length += chunk.length;
  }
  return whole?.subarray(0, length) ?? Buffer.concat(chunks, length);
}
