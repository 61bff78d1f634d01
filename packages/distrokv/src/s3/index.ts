// The entry point `distrokv/s3`. It is separate so that an application that does not import it does not bundle the AWS SDK.
import { createNodeEnv } from '@distrokv/env';
import type { BackupPlace } from '@distrokv/server';
import { openS3 } from './s3.ts';

/**
 * Returns a backup target in Amazon S3 or an S3-compatible store, for the option `backup` of `open`. This makes no request.
 * The credentials, the region and the endpoint come from the `AWS_*` variables and the AWS profile, as for a server.
 *
 * @param url - The bucket and a prefix that belongs to this store alone, as `s3://BUCKET/PREFIX`.
 * @throws `TypeError` if the URL, or the endpoint in the environment, is malformed.
 * @example
 * ```ts
 * import { open } from 'distrokv';
 * import { s3Target } from 'distrokv/s3';
 *
 * const kv = await open('./data', { backup: { to: s3Target('s3://my-backups/shop') } });
 * ```
 */
export function s3Target(url: string): BackupPlace {
  return openS3(url, { env: createNodeEnv({ isQuiet: true }), variables: process.env }, 's3://BUCKET/PREFIX');
}
