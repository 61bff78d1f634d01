// `open`: runs an embedded store in this process, on its own data directory.
import { checkArgument, is } from '@distrokv/base';
import type { Store } from '@distrokv/kv';
import type { OpenOptions } from './embedded/options.ts';

/**
 * Opens an embedded store in a data directory, which is created if it does not exist, unless `readOnly` is set.
 *
 * The store runs in this process and opens no port unless `listen` or `cluster` is set. Acknowledged writes are
 * durable, unless `sync` is `'periodic'`. An idle standalone store does not keep the process alive.
 *
 * @throws {@link KvError} `locked` if the directory is already open and not `shared`, `cancelled` if `signal`
 * aborts, or `refused` if the store cannot be opened for another reason (see `cause`).
 * @throws `TypeError` if the path or an option is invalid.
 * @example
 * ```ts
 * import { json, open } from 'distrokv';
 *
 * const kv = await open('./data');
 * const users = kv.space('users/', json<{ name: string }>());
 * await users.set('ada', { name: 'Ada' });
 * console.log(await users.get('ada')); // { name: 'Ada' }
 * await kv.close();
 * ```
 */
export async function open(directory: string, options: OpenOptions = {}): Promise<Store> {
  if (typeof directory !== 'string' || directory === '' || directory.startsWith('file:'))
    throw new TypeError(`open: expected a directory path such as './data', got ${String(directory) || 'an empty string'}`);
  checkArgument('open: the options', options, is.record);
  checkArgument('open: signal', options.signal, is.optional(is.signal));
  // Loaded lazily, so that applications that only call `connect` never load the server.
  const { openMember } = await import('./embedded/open-member.ts');
  return openMember(directory, options);
}
