// Formats a ClientError as one line for the terminal and, for well-known failures, appends what the user can do about
// it.
import { ClientError, findRefusal } from '@distrokv/client';
import { type RefusalCode } from '@distrokv/proto';
import { messageLine } from '../output/terminal.ts';
import { raiseWhileShared } from '../data-dir/advice.ts';

const RAISE_THE_LIMIT = 'raise --max-request-bytes on the servers to allow larger requests';
const FREE_SPACE = 'check "distrokv status", delete keys with "distrokv del", then run "distrokv compact"';

type Remedies = Partial<Record<RefusalCode, string>>;

const REMEDIES: Remedies = {
  'no-space': FREE_SPACE,
  'request-too-large': RAISE_THE_LIMIT,
  'received-too-large': RAISE_THE_LIMIT,
  'user-empty': 'authentication is enabled: log in with --user NAME',
  'root-user-missing': 'create it first with "distrokv user add root"',
  'invalid-auth-management': 'the root user must exist and keep the root role while authentication is enabled',
  'no-kv-service': 'this is a peer port or a different kind of server; the client port is usually 2379',
  unhealthy: 'the members must have been connected for 5 s: check "distrokv status --cluster" and retry',
  'not-enough-started-members': 'a majority of the members must be started: check "distrokv member list"',
  'bad-member-urls': 'each URL must be http://HOST:PORT or https://HOST:PORT',
};

/** With `--data-dir`, there is no server to pass a flag to. */
const STORE_REMEDIES: Remedies = {
  ...REMEDIES,
  'no-space': `${FREE_SPACE} and "distrokv alarm disarm", each with --data-dir`,
  'request-too-large': `write less at once, or ${raiseWhileShared('maxRequestBytes')}`,
  'received-too-large': `write less at once, or ${raiseWhileShared('maxRequestBytes')}`,
  'too-many-operations': `split it, or ${raiseWhileShared('maxTxnOps')}`,
};

/** A member completes no handshake until it has caught up. The advice does not suggest a restart, which would make it start over. */
export const NO_HANDSHAKE_ADVICE =
  'it is catching up, is hung or is a different kind of server: to see which, run "distrokv status --cluster" with --endpoints of another member';

/** Returns the error's message on a single line. */
export function formatError(error: ClientError): string {
  return messageLine(error.message);
}

/** Appends the remedy for a server's refusal to `text`, if one is known. */
export function withRemedy(text: string, error: unknown, remedies: Remedies = REMEDIES): string {
  // A server that names a specific limit does not mean the one that a setting raises.
  if (findRefusal(error, 'request-too-large', 'too-many-operations')?.detail) return text;
  const refusal = findRefusal(error, ...(Object.keys(remedies) as RefusalCode[]));
  return refusal === undefined ? text : `${text}: ${remedies[refusal.code]}`;
}

/** Formats the error that ends a command. Unlike `withRemedy`, this also covers timeouts and connection failures. */
export function formatErrorWithRemedy(error: ClientError, commandName?: string, hasDataDir = false): string {
  const message = formatError(error);
  const messageWithRemedy = withRemedy(message, error, hasDataDir ? STORE_REMEDIES : REMEDIES);
  if (messageWithRemedy !== message) return messageWithRemedy;
  const { reasons } = error;
  if (reasons.includes('response-timeout')) return `${formatError(error)} (increase --command-timeout if the server is busy)`;
  if (error.code === 'no-answer')
    return `${message}: ${hasDataDir ? 'the store has changed hands, so' : 'check the server and the network, and'} try again`;
  if (error.code !== 'unreachable') return formatError(error);
  // The message already says what is wrong with the certificate or file, so a hint about flags would not help.
  if (reasons.includes('invalid-certificate')) return `cannot reach ${formatError(error)}`;
  if (reasons.includes('not-tls'))
    return `cannot reach ${formatError(error)}: the endpoint does not use TLS: specify it as http://HOST:PORT`;
  if (reasons.includes('tls')) return `cannot reach ${formatError(error)}: check --cacert, --cert and --key`;
  if (commandName === 'migrate') return `cannot reach ${formatError(error)}: check that etcd runs at the endpoints of --from`;
  if (reasons.includes('handshake-timeout')) return `cannot reach ${formatError(error)}: ${NO_HANDSHAKE_ADVICE}`;
  if (hasDataDir) return `cannot reach ${message}`;
  return `cannot reach ${formatError(error)}: start a server with "distrokv server", or specify one with --endpoints HOST:PORT`;
}

/**
 * Converts a ClientError to an Error without the leading endpoint, which the caller prints anyway. Any other error is a
 * bug and is rethrown.
 */
export function endpointError(error: unknown, endpoint: string): Error {
  if (!(error instanceof ClientError)) throw error;
  const text = formatError(error);
  const name = `${endpoint.replace(/^https?:\/\//, '')}: `;
  return new Error(text.startsWith(name) ? text.slice(name.length) : text, { cause: error });
}
