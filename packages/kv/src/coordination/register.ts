// `register`: a key that exists for as long as its process runs. `registered-key.ts` maintains it.
import type { Call } from '../api/call.ts';
import type { Duration } from '../arguments/duration.ts';
import { type OptionNames, checkOptions } from '../arguments/options.ts';
import type { Space } from '../api/space.ts';
import { namespaceOf } from '../spaces/namespace.ts';
import { leaseSeconds } from '../arguments/ttl.ts';
import { RegisteredKey } from './registered-key.ts';

/** Options for {@link register}. `signal` has no effect once the call has resolved. */
export interface RegisterOptions extends Call {
  /**
   * How long the key outlives a crashed process, rounded up to whole seconds.
   *
   * @defaultValue `'30s'`
   */
  readonly ttl?: Duration | undefined;
}

/**
 * A key that {@link register} keeps in the store. Disposing of it releases it. It excludes no other writer, so it cannot be
 * passed as `holding`.
 */
export interface Registration<V> extends AsyncDisposable {
  /**
   * Writes a new value, with which the key also returns if it is lost later.
   *
   * @throws {@link KvError} `conflict` while another writer has the key, and `lost` after `release`.
   */
  update(value: V): Promise<void>;
  /**
   * Ends the registration, and deletes the key unless another writer has it. If it rejects, the registration has ended all
   * the same, and the key expires.
   */
  release(): Promise<void>;
}

const REGISTER_OPTIONS: OptionNames<RegisterOptions> = { ttl: true, signal: true };

/**
 * Sets a key until the registration is released, the store is closed or the process ends. If the key is lost meanwhile, as
 * after a long pause, it is written again. Only this first write replaces the value of another writer.
 *
 * @example
 * ```ts
 * import { register, text } from 'distrokv';
 *
 * const registration = await register(kv.space('services/', text), 'api-1', '10.0.0.7:8080', { ttl: '10s' });
 * await registration.release();
 * ```
 */
export async function register<V, K, In = never>(
  space: Space<V, K, In>,
  key: NoInfer<K>,
  value: NoInfer<V | In>,
  options: RegisterOptions = {},
): Promise<Registration<V | In>> {
  const ns = namespaceOf(space as Space<V, K>);
  // `instanceof Table` would miss a space from another copy of the package.
  if ('indexes' in ns) throw new TypeError('register: a registration does not maintain indexes; use a space without them');
  const { ttl = '30s', signal } = checkOptions('register', options, REGISTER_OPTIONS);
  // The bytes are kept for long, so they must not be part of a codec's buffer.
  const encode = (next: V | In): Uint8Array => new Uint8Array(ns.encodeValue(next as V));
  const registered = new RegisteredKey(ns.session, new Uint8Array(ns.encodeKey(key)), encode(value), leaseSeconds(ttl));
  await registered.start({ signal });
  const release = (): Promise<void> => registered.release();
  return { update: async (next) => registered.update(encode(next)), release, [Symbol.asyncDispose]: release };
}
