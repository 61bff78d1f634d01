// Turns the errors of the AWS SDK into messages that name a cause and a remedy.
import { messageOf } from '@distrokv/base';
import type { S3Options } from './s3-target.ts';

/**
 * A failure whose message is ready for an operator. It never has an SDK error as its `cause`: those hold the signed
 * request, session token included, and a logger would print it.
 */
export class S3Error extends Error {}

/** The IAM action that a request needs. */
export type Action = 'GetObject' | 'PutObject' | 'DeleteObject' | 'ListBucket';

/** The properties that the SDK attaches to an error. */
interface SdkError extends Error {
  readonly code?: string;
  /** `Code` and `Region` are elements of the XML error response. */
  readonly Code?: string;
  readonly Region?: string;
  readonly $response?: { readonly statusCode?: number; readonly headers?: Readonly<Record<string, string>> };
}

const MAX_QUOTED_CHARACTERS = 400;
const CHECK_ENDPOINT = 'check that AWS_ENDPOINT_URL names the S3 API of the store';
const CHECK_REGION = "set AWS_REGION to the bucket's region";
const RENEW_TOKEN = 'renew AWS_SESSION_TOKEN, or use a role, whose credentials are renewed automatically';

const remedies: Readonly<Record<string, string>> = {
  NoSuchBucket: 'create the bucket, or correct its name',
  InvalidAccessKeyId: 'the store does not know this access key; check AWS_ACCESS_KEY_ID or the profile, and AWS_ENDPOINT_URL',
  SignatureDoesNotMatch: 'check AWS_SECRET_ACCESS_KEY or the profile',
  ExpiredToken: RENEW_TOKEN,
  InvalidToken: RENEW_TOKEN,
  RequestTimeTooSkewed: 'synchronize the system clock',
  PermanentRedirect: CHECK_REGION,
  AuthorizationHeaderMalformed: CHECK_REGION,
  IllegalLocationConstraintException: CHECK_REGION,
  InvalidObjectState: 'restore the object from its archive storage class, and exclude the backup from lifecycle transitions',
};

/** Whether the store responded that the object does not exist. A missing bucket is a different failure. */
export function isMissingObject(error: unknown): boolean {
  const { $response, Code } = error as SdkError;
  return $response?.statusCode === 404 && Code !== 'NoSuchBucket';
}

/** Returns the bucket's region if the response says that the request was sent to, or signed for, a different one. */
export function redirectedRegion(error: unknown): string | undefined {
  const { $response, Region } = error as SdkError;
  if (![301, 307, 400].includes($response?.statusCode ?? 0)) return undefined;
  const region = $response?.headers?.['x-amz-bucket-region'] ?? Region;
  // Validate the region, because it becomes part of a host name.
  return typeof region === 'string' && /^[a-z0-9-]{1,63}$/i.test(region) ? region : undefined;
}

/**
 * Describes a failed request and its remedy. `store` names the endpoint, and `redact` removes secrets from text that
 * the store sent.
 */
export function explain(error: unknown, action: Action, store: string, redact: (text: string) => string): string {
  if (error instanceof S3Error) return error.message;
  const { $response, Code, message, code, name } = error as SdkError;
  const quote = (text: string): string => redact(text).replace(/\s+/g, ' ').replace(/\.$/, '').slice(0, MAX_QUOTED_CHARACTERS);
  const status = $response?.statusCode;
  if (status === undefined || (status < 300 && code !== undefined))
    return `the request to ${store} failed: ${quote(messageOf(error) || (code ?? name))}; ${networkRemedy(code ?? '')}`;
  if (typeof Code !== 'string' || Code === '')
    return `${store} responded with status ${status} and no S3 ${status < 300 ? 'result' : 'error code'}; ${statusRemedy(status, action)}`;
  // The SDK substitutes a placeholder when the response has no message.
  const detail = /^(Unknown(Error)?)?$/.test(message) ? '' : ` (${quote(message)})`;
  return `${status} ${quote(Code)}${detail}; ${remedies[Code] ?? statusRemedy(status, action)}`;
}

/** A remedy must not name a variable that an option overrides. */
export function inTermsOf({ endpoint, region, credentials }: S3Options, text: string): string {
  const overrides = [
    [endpoint, /AWS_ENDPOINT_URL/g, 'endpoint'],
    [region, /AWS_REGION/g, 'region'],
    [credentials, /AWS_(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)( or the profile)?/g, 'credentials'],
  ] as const;
  return overrides.reduce((rest, [given, variable, name]) => (given ? rest.replace(variable, `the option ${name}`) : rest), text);
}

function statusRemedy(status: number, action: Action): string {
  if (status === 403) return `grant s3:${action} to these credentials, and check the bucket policy`;
  if (status === 429 || status >= 500) return 'the store is overloaded, full or failing; check its health';
  return `${CHECK_ENDPOINT}, and the settings of the bucket`;
}

function networkRemedy(code: string): string {
  if (code === 'EAI_AGAIN') return 'the DNS lookup got no answer: check the resolver, and the name in AWS_ENDPOINT_URL';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return 'use a host name in AWS_ENDPOINT_URL that the certificate covers';
  if (/CERT|UNABLE_TO_VERIFY/.test(code)) return "check the store's certificate; if a private CA issued it, set AWS_CA_BUNDLE";
  if (/^(EPROTO|ERR_SSL_)/.test(code)) return 'check whether AWS_ENDPOINT_URL should begin with http:// or https://';
  return 'check the network, AWS_ENDPOINT_URL, AWS_REGION and HTTPS_PROXY';
}
