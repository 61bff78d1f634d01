// Resolves the region, endpoint and CA bundle of an S3 target: from its options first, then from environment variables,
// and then from the AWS profile.
import { loadSharedConfigFiles } from '@smithy/core/config';
import { devNull } from 'node:os';
import { type S3Options, type Variables, checkedEndpoint, configuredEndpoint } from './s3-target.ts';

/** Any region will do for the first request, because S3 responds with the bucket's region. */
const DEFAULT_REGION = 'us-east-1';

type Section = Readonly<Record<string, string | undefined>>;

export interface Profile {
  readonly name: string;
  /** Undefined if neither the config file nor the credentials file has this profile. */
  readonly values: Section | undefined;
  /** The `services` section that the profile refers to. */
  readonly services: Section | undefined;
}

export interface S3Settings {
  readonly region: string;
  /** Undefined for Amazon S3, whose endpoint follows from the region. */
  readonly endpoint: string | undefined;
  /** Whether the bucket goes in the path of a request rather than in its host name. */
  readonly forcePathStyle: boolean;
  readonly caBundle: string | undefined;
}

/**
 * Whether `variables` is `process.env`, which is the only environment that the SDK can read. If it is not, the target
 * must not use the process's home directory or cloud role. This keeps a test with a fake Host from reaching a metadata
 * service.
 */
export function isProcessEnvironment(variables: Variables): boolean {
  return variables === process.env;
}

/**
 * Reads the selected AWS profile, rereading the files on every call. An unreadable file counts as empty, as it does for
 * the SDK.
 */
export async function readProfile(variables: Variables): Promise<Profile> {
  const fileOf = (variable: string, name: string): string =>
    variables[variable] || (isProcessEnvironment(variables) ? `~/.aws/${name}` : devNull);
  const { configFile, credentialsFile } = await loadSharedConfigFiles({
    filepath: fileOf('AWS_SHARED_CREDENTIALS_FILE', 'credentials'),
    configFilepath: fileOf('AWS_CONFIG_FILE', 'config'),
    ignoreCache: true,
  });
  const name = variables['AWS_PROFILE'] || 'default';
  const values = (configFile[name] ?? credentialsFile[name]) && { ...configFile[name], ...credentialsFile[name] };
  return { name, values, services: configFile[`services.${values?.['services']}`] };
}

export async function resolveSettings(bucket: string, variables: Variables, options: S3Options = {}): Promise<S3Settings> {
  const { name, values = {}, services } = await readProfile(variables);
  const endpoint =
    configuredEndpoint({ variables, options }) ??
    checkedEndpoint(services?.['s3.endpoint_url'] ?? values['endpoint_url'], `endpoint_url of the AWS profile ${name}`);
  const style = values['s3.addressing_style'];
  return {
    region: options.region || variables['AWS_REGION'] || variables['AWS_DEFAULT_REGION'] || values['region'] || DEFAULT_REGION,
    endpoint,
    // A wildcard certificate does not cover a bucket name that contains a dot, and most S3-compatible stores have no
    // per-bucket DNS names.
    forcePathStyle: style === 'path' || bucket.includes('.') || (endpoint !== undefined && style !== 'virtual'),
    caBundle: variables['AWS_CA_BUNDLE'] || values['ca_bundle'],
  };
}
