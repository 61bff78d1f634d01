// The description of an S3 target and the validation of its endpoint. s3.ts needs both before the AWS SDK is loaded, so
// this file must not import the SDK.
import type { Env } from '@distrokv/env';

/** The environment variables. */
export type Variables = Readonly<Record<string, string | undefined>>;

/** Options for {@link s3Target}. Each takes the place of the `AWS_*` variables and the AWS profile. */
export interface S3Options {
  /**
   * The URL of an S3-compatible store, such as `'https://minio.example.com:9000'`.
   *
   * @defaultValue `AWS_ENDPOINT_URL_S3`, or else Amazon S3
   */
  readonly endpoint?: string | undefined;
  /**
   * The region of the bucket.
   *
   * @defaultValue `AWS_REGION`, or else `'us-east-1'`
   */
  readonly region?: string | undefined;
  /**
   * The access key, which then is the only one that is tried.
   *
   * @defaultValue the `AWS_*` variables, the profile, or the role of the machine
   */
  readonly credentials?:
    | { readonly accessKeyId: string; readonly secretAccessKey: string; readonly sessionToken?: string | undefined }
    | undefined;
}

export interface S3Target {
  readonly env: Env;
  readonly bucket: string;
  /** The key prefix, without leading or trailing slashes. May be empty. */
  readonly prefix: string;
  readonly variables: Variables;
  readonly options?: S3Options;
}

/** Returns the endpoint that the options or the environment set, if any. Throws if it is malformed. */
export function configuredEndpoint({ variables, options }: Pick<S3Target, 'variables' | 'options'>): string | undefined {
  if (options?.endpoint !== undefined) return checkedEndpoint(options.endpoint, 'endpoint');
  const name = variables['AWS_ENDPOINT_URL_S3'] ? 'AWS_ENDPOINT_URL_S3' : 'AWS_ENDPOINT_URL';
  return checkedEndpoint(variables[name], name);
}

/**
 * Validates an endpoint URL and strips trailing slashes. The error names `source` and omits the URL, which may contain
 * a password.
 */
export function checkedEndpoint(url: string | undefined, source: string): string | undefined {
  if (!url) return undefined;
  if (!/^https?:\/\/[^/@\s]+(\/[^@\s]*)?$/.test(url) || !URL.canParse(url))
    throw new TypeError(`${source} is not of the form https://HOST`);
  return url.replace(/\/+$/, '');
}
