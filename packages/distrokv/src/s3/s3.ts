// A backup target in Amazon S3 or an S3-compatible store. This file does not import the AWS SDK. The first request
// loads it, so a process that does not use S3 spends neither time nor memory on it.
import type { BackupPlace, ScanOptions, StoredObject } from '@distrokv/server';
import type { S3Bucket } from './s3-bucket.ts';
import { type S3Target, configuredEndpoint } from './s3-target.ts';

/**
 * Opens the target without sending a request. Throws if the URL or the endpoint is malformed. The message
 * says that it `expected` something else, and omits the URL, which may contain a secret.
 */
export function openS3(url: string, context: Pick<S3Target, 'env' | 'variables' | 'options'>, expected: string): BackupPlace {
  if (/^\w+:\/\/[^/]*@/.test(url))
    throw new TypeError('the URL must not contain credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead');
  // Other stores allow more than Amazon does: Google has underscores and longer names, and Backblaze has capitals.
  const [, bucket, path = ''] = /^s3:\/\/([a-zA-Z0-9][\w.-]{1,220}[a-zA-Z0-9])(?:\/([^?#]*))?$/.exec(url) ?? [];
  if (bucket === undefined) throw new TypeError(`expected ${expected}; for other S3-compatible stores, also set AWS_ENDPOINT_URL`);
  // Proxies and some stores resolve such segments in the path of an object, but not in the prefix of a listing.
  if (/(^|\/)\.\.?(\/|$)/.test(path)) throw new TypeError('the prefix of an s3:// URL must not have "." or ".." as a segment');
  configuredEndpoint(context);
  const prefix = path.replace(/^\/+|\/+$/g, '');
  const target = { ...context, bucket, prefix };
  const root = prefix === '' ? '' : `${prefix}/`;

  let opening: Promise<S3Bucket> | undefined;
  /** A failure is not cached, so the operator can fix a configuration file while the server runs. */
  const open = (): Promise<S3Bucket> =>
    (opening ??= import('./s3-bucket.ts')
      .then(({ S3Bucket }) => S3Bucket.open(target))
      .catch((error: unknown) => {
        opening = undefined;
        throw error;
      }));

  async function* scan(directory: string, { after, signal }: ScanOptions): AsyncGenerator<readonly StoredObject[]> {
    const query = { prefix: root + directory, after: after === undefined ? undefined : root + after };
    for await (const page of (await open()).list(query, signal)) {
      // Web consoles create an empty object with a trailing slash for each "folder".
      const objects = page.filter(({ key }) => !key.endsWith('/'));
      if (objects.length > 0) yield objects.map(({ key, bytes }) => ({ name: key.slice(root.length), bytes }));
    }
  }

  return {
    title: `s3://${bucket}/${prefix}`,
    put: async (name, bytes, signal) => (await open()).put(root + name, bytes, signal),
    get: async (name, signal) => (await open()).get(root + name, signal),
    remove: async (name, signal) => (await open()).remove(root + name, signal),
    scan,
    async list(directory) {
      const objects: StoredObject[] = [];
      for await (const page of scan(directory, {})) for (const object of page) objects.push(object);
      return objects;
    },
    async directories(signal) {
      const names: string[] = [];
      for await (const page of (await open()).list({ prefix: root, delimiter: '/' }, signal))
        for (const { key } of page) if (key.endsWith('/')) names.push(key.slice(root.length, -1));
      return names.filter((name) => name !== '');
    },
  };
}
