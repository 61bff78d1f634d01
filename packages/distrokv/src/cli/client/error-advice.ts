// Formats a ClientError as one line for the terminal and, for well-known failures, appends what the user can do about
// it.
import { ClientError } from '@distrokv/client';
import { messageLine } from '../output/terminal.ts';

/** Remedies for server errors, keyed by a fragment of the server's message. The first match wins. */
const remedies: readonly (readonly [fragment: string, remedy: string])[] = [
  ['database space exceeded', 'check "distrokv status", delete keys with "distrokv del", then run "distrokv compact"'],
  ['request is too large', 'raise --max-request-bytes on the servers to allow larger requests'],
  ['received message larger than max', 'raise --max-request-bytes on the servers to allow larger requests'],
  ['user name is empty', 'authentication is enabled: log in with --user NAME'],
  ['root user does not exist', 'create it first with "distrokv user add root"'],
  ['invalid auth management', 'the root user must exist and keep the root role while authentication is enabled'],
  ['unknown service etcdserverpb.KV', 'this is a peer port or a different kind of server; the client port is usually 2379'],
  ['unhealthy cluster', 'the members must have been connected for 5 s: check "distrokv status --cluster" and retry'],
  ['not enough started members', 'a majority of the members must be started: check "distrokv member list"'],
  ['given member URLs are invalid', 'each URL must be http://HOST:PORT or https://HOST:PORT'],
];

/** A member completes no handshake until it has caught up, and a restart would only make that start over. */
export const NO_HANDSHAKE_ADVICE =
  'it is catching up, is hung or is a different kind of server: to see which, run "distrokv status --cluster" with --endpoints of another member';

/** Returns the error's message on a single line. */
export function formatError(error: ClientError): string {
  return messageLine(error.message);
}

/** Appends the remedy to a server's error message, if one is known. */
export function withRemedy(text: string): string {
  // If the server's message names a specific limit, that limit is not --max-request-bytes.
  if (text.includes('request is too large: ')) return text;
  const remedy = remedies.find(([fragment]) => text.includes(fragment))?.[1];
  return remedy === undefined ? text : `${text}: ${remedy}`;
}

/** Formats the error that ends a command. Unlike `withRemedy`, this also covers timeouts and connection failures. */
export function formatErrorWithRemedy(error: ClientError, commandName?: string): string {
  const message = formatError(error);
  const messageWithRemedy = withRemedy(message);
  if (messageWithRemedy !== message) return messageWithRemedy;
  const { reasons } = error;
  if (reasons.includes('response-timeout')) return `${formatError(error)} (increase --command-timeout if the server is busy)`;
  if (error.code === 'no-answer') return `${formatError(error)}: check the server and the network, and try again`;
  if (error.code !== 'unreachable') return formatError(error);
  // The message already says what is wrong with the certificate or file, so a hint about flags would not help.
  if (reasons.includes('invalid-certificate')) return `cannot reach ${formatError(error)}`;
  if (reasons.includes('not-tls'))
    return `cannot reach ${formatError(error)}: the endpoint does not use TLS: specify it as http://HOST:PORT`;
  if (reasons.includes('tls')) return `cannot reach ${formatError(error)}: check --cacert, --cert and --key`;
  if (commandName === 'migrate') return `cannot reach ${formatError(error)}: check that etcd runs at the endpoints of --from`;
  if (reasons.includes('handshake-timeout')) return `cannot reach ${formatError(error)}: ${NO_HANDSHAKE_ADVICE}`;
  return `cannot reach ${formatError(error)}: start a server with "distrokv server", or specify one with --endpoints HOST:PORT`;
}

/**
 * Converts a ClientError to an Error without the leading endpoint, which the caller prints anyway. Any other error is a
 * bug and is rethrown.
 */
export function endpointError(error: unknown, endpoint: string): Error {
  if (!(error instanceof ClientError)) throw error;
  const [text, name] = [formatError(error), `${endpoint.replace(/^https?:\/\//, '')}: `];
  return new Error(text.startsWith(name) ? text.slice(name.length) : text, { cause: error });
}
