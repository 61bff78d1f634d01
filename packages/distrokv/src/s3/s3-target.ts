// The description of an S3 target and the validation of its endpoint. s3.ts needs both before the AWS SDK is loaded, so
// this file must not import the SDK.
import type { Env } from '@distrokv/env';

/** The environment variables. */
export type Variables = Readonly<Record<string, string | undefined>>;

export interface S3Target {
  readonly env: Env;
  readonly bucket: string;
  /** The key prefix, without leading or trailing slashes. May be empty. */
  readonly prefix: string;
  readonly variables: Variables;
}

/** Returns the endpoint set in the environment, if any. Throws if it is malformed. */
export function endpointVariable(variables: Variables): string | undefined {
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
