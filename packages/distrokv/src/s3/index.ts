// The entry point `distrokv/s3`. It is separate so that an application that does not import it does not bundle the AWS SDK.
import { createNodeEnv } from '@distrokv/env';
import { checkOptions } from '@distrokv/kv';
import type { BackupPlace } from '@distrokv/server';
import { openS3 } from './s3.ts';
import type { S3Options } from './s3-target.ts';

export type { S3Options } from './s3-target.ts';

/**
 * Returns a backup target in Amazon S3 or an S3-compatible store, for the option `backup` of `open`. This makes no request.
 * What the options leave out comes from the `AWS_*` variables and the AWS profile, as for a server.
 *
 * @param url - The bucket and a prefix that belongs to this store alone, as `s3://BUCKET/PREFIX`.
 * @throws `TypeError` if the URL, an option or the endpoint in the environment is malformed.
 * @example
 * ```ts
 * import { open } from 'distrokv';
 * import { s3Target } from 'distrokv/s3';
 *
 * const kv = await open('./data', { backup: { to: s3Target('s3://my-backups/shop') } });
 * ```
 */
export function s3Target(url: string, options: S3Options = {}): BackupPlace {
  const { endpoint, region, credentials } = checkOptions('s3Target', options, { endpoint: true, region: true, credentials: true });
  // An unset variable must not send the backup to another store, or under another identity.
  const required = {
    ...(endpoint !== undefined && { endpoint }),
    ...(region !== undefined && { region }),
    ...(credentials !== undefined && {
      'credentials.accessKeyId': credentials?.accessKeyId,
      'credentials.secretAccessKey': credentials?.secretAccessKey,
    }),
  };
  for (const [name, value] of Object.entries(required))
    if (typeof value !== 'string' || value === '') throw new TypeError(`s3Target: ${name}: expected a string that is not empty`);
  return openS3(url, { env: createNodeEnv({ isQuiet: true }), variables: process.env, options }, 's3://BUCKET/PREFIX');
}
