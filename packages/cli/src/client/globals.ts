// The global flags of the client commands, which match etcdctl's. The command line takes precedence over DISTROKV_*
// environment variables, and those over ETCDCTL_*.
import { readFile } from 'node:fs/promises';
import { hasUrlCredentials, messageOf, withoutFileMarks } from '@distrokv/base';
import { type Client, type ClientOptions, createClient, type TlsOptions } from '@distrokv/client';
import type { Command } from 'commander';
import { namedStore } from '../data-dir/flag.ts';
import { usage } from '../errors.ts';
import { tryParseDuration, parseDuration } from '../duration.ts';
import type { Host } from '../host.ts';
import { parseBooleanFlag } from '../boolean.ts';
import type { GlobalVariable } from './variables.ts';
import { type FormatName, loadFormat, parseFormatName } from '../output/format.ts';
import type { Format } from '../output/formatter.ts';

export interface Globals {
  /** Set with `--data-dir`. It opens that store, and replaces all flags that concern the connection. */
  readonly openStore?: (() => Promise<Connection>) | undefined;
  readonly endpoints: readonly string[];
  /** Undefined if no format was requested, so that each command can choose its default. */
  readonly format: FormatName | undefined;
  readonly hex: boolean;
  /** The maximum width of a table, in characters. */
  readonly columns?: number | undefined;
  readonly requestTimeoutMs: number;
  /** Undefined if no flag asks for TLS. */
  readonly tls: TlsFlags | undefined;
  /** Undefined without `--user`. */
  readonly login: LoginFlags | undefined;
  /** An auth token, used instead of `login`. */
  readonly token?: string;
  /** Set by the commands that must authenticate even without a quorum. */
  readonly isDiagnostic?: boolean;
  /** The environment, whose variables may select the system's CA certificates. */
  readonly env: Host['env'];
}

export interface LoginFlags {
  readonly username: string;
  /** Returns the password. If none was given, prompts for it on the first call. */
  readonly password: () => Promise<string>;
}

/** The TLS flags. `ca`, `cert` and `key` are file paths. */
export interface TlsFlags {
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly insecureSkipVerify: boolean;
}

interface GlobalValues {
  readonly endpoints?: string;
  readonly writeOut?: string;
  readonly hex?: boolean;
  readonly commandTimeout?: string;
  readonly dialTimeout?: string;
  readonly user?: string;
  /** A boolean comes from `user add --no-password`, which refers to the new user and not to the login. */
  readonly password?: string | boolean;
  readonly passwordFile?: string;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly insecureSkipTlsVerify?: boolean;
  readonly insecureTransport?: string;
  readonly authJwtToken?: string;
}

/** Reads the global flags of a parsed command. Throws CommandError `usage`. */
export function readGlobals(command: Command, host: Host): Globals {
  const flags: GlobalValues = command.optsWithGlobals();
  const fromEnv = (name: GlobalVariable): { text: string; source: string } | undefined => {
    const source = [`DISTROKV_${name}`, `ETCDCTL_${name}`].find((item) => withoutFileMarks(host.env[item] ?? ''));
    return source === undefined ? undefined : { text: withoutFileMarks(host.env[source] ?? ''), source };
  };
  const flagOrEnv = (flag: string | undefined, flagName: string, name: GlobalVariable) =>
    flag === undefined ? fromEnv(name) : { text: flag, source: flagName };
  const format = flagOrEnv(flags.writeOut, '--write-out', 'WRITE_OUT');
  const requestTimeout = flagOrEnv(flags.commandTimeout, '--command-timeout', 'COMMAND_TIMEOUT');
  const dialTimeout = flagOrEnv(flags.dialTimeout, '--dial-timeout', 'DIAL_TIMEOUT');
  const tls = {
    ca: flagOrEnv(flags.cacert, '--cacert', 'CACERT')?.text,
    cert: flagOrEnv(flags.cert, '--cert', 'CERT')?.text,
    key: flagOrEnv(flags.key, '--key', 'KEY')?.text,
    insecureSkipVerify: flags.insecureSkipTlsVerify ?? booleanOf(fromEnv('INSECURE_SKIP_TLS_VERIFY')) ?? false,
  };
  if ((tls.cert === undefined) !== (tls.key === undefined)) throw usage('--cert and --key must be specified together');
  const isSecure = booleanOf(flagOrEnv(flags.insecureTransport, '--insecure-transport', 'INSECURE_TRANSPORT')) === false;
  const password = typeof flags.password === 'string' ? flags.password : undefined;
  const login = parseLogin(
    host,
    flagOrEnv(flags.user, '--user', 'USER')?.text,
    flagOrEnv(password, '--password', 'PASSWORD')?.text,
    flagOrEnv(flags.passwordFile, '--password-file', 'PASSWORD_FILE')?.text,
  );
  const token = flagOrEnv(flags.authJwtToken, '--auth-jwt-token', 'AUTH_JWT_TOKEN')?.text;
  if (login && token !== undefined) throw usage('--auth-jwt-token and --user are mutually exclusive');
  // The dial timeout is validated and then ignored, because the request timeout also covers connecting. A value of 0
  // (no dial timeout) is accepted.
  if (dialTimeout && tryParseDuration(dialTimeout.text) !== 0) parseDuration(dialTimeout.text, dialTimeout.source);
  const endpoints = flagOrEnv(flags.endpoints, '--endpoints', 'ENDPOINTS');
  if (endpoints && hasUrlCredentials(endpoints.text))
    throw usage(`${endpoints.source}: an endpoint must not contain a user name or password: pass them with --user`);
  const requestTimeoutMs = requestTimeout ? parseDuration(requestTimeout.text, requestTimeout.source) : 5000;
  const store = namedStore(command, host);
  // As in an application, only the disk can be slow, so calls to a store have no timeout unless the flag asks for one.
  const storeTimeoutMs = flags.commandTimeout === undefined ? Infinity : requestTimeoutMs;
  return {
    ...(store && { openStore: async () => (await store.visit()).open(storeTimeoutMs) }),
    endpoints: store ? [store.path] : (endpoints?.text ?? '127.0.0.1:2379').split(',').filter((item) => item.trim() !== ''),
    format: format && parseFormatName(format.text, format.source),
    hex: flags.hex ?? booleanOf(fromEnv('HEX')) ?? false,
    columns: host.stdout.columns,
    requestTimeoutMs,
    tls: isSecure || tls.ca !== undefined || tls.cert !== undefined || tls.insecureSkipVerify ? tls : undefined,
    login,
    ...(token !== undefined && { token }),
    env: host.env,
  };
}

function booleanOf(setting: { readonly text: string; readonly source: string } | undefined): boolean | undefined {
  return setting && parseBooleanFlag(setting.text, setting.source);
}

/**
 * Parses NAME or NAME:PASSWORD. As in etcdctl, the name may contain a colon if the password is given separately.
 * `passwordFile` is read only if there is no other password.
 */
export function parseLogin(
  host: Host,
  user: string | undefined,
  password: string | undefined,
  passwordFile?: string,
): LoginFlags | undefined {
  if (user === undefined || user === '') return undefined;
  const colon = password === undefined ? user.indexOf(':') : -1;
  const username = withoutFileMarks(colon < 0 ? user : user.slice(0, colon));
  const knownPassword = colon < 0 ? password : user.slice(colon + 1);
  let reading: Promise<string> | undefined;
  const read = async (): Promise<string> => {
    if (knownPassword !== undefined) return knownPassword;
    const { promptPassword, readPasswordFile } = await import('../auth/password.ts');
    return passwordFile === undefined ? promptPassword(host, username) : readPasswordFile(passwordFile);
  };
  return { username, password: () => (reading ??= read()) };
}

/** Runs `work` with a client and the requested output format (or `fallback`), and closes the client afterwards. */
export async function withClient<T>(
  globals: Globals,
  fallback: FormatName,
  work: (client: Client, format: Format) => Promise<T>,
): Promise<T> {
  const format = await loadFormat(globals.format ?? fallback, globals);
  await using client = createClient({ ...(await readConnection(globals)), sharesBuffers: true });
  return await work(client, format);
}

export type Connection = Pick<
  ClientOptions,
  'endpoints' | 'tls' | 'username' | 'password' | 'token' | 'isDiagnostic' | 'requestTimeoutMs' | 'env' | 'localServer'
>;

/**
 * Builds the client's connection options: reads the TLS files and prompts for a missing password, or opens the store
 * of `--data-dir`. Throws CommandError.
 */
export async function readConnection(globals: Globals): Promise<Connection> {
  if (globals.openStore !== undefined) return globals.openStore();
  const { login, token, isDiagnostic, requestTimeoutMs } = globals;
  const connection = {
    ...(await readAddresses(globals)),
    requestTimeoutMs,
    ...(token !== undefined && { token }),
    ...(isDiagnostic === true && { isDiagnostic }),
  };
  if (login === undefined) return connection;
  return { ...connection, username: login.username, password: await login.password() };
}

async function readAddresses({ endpoints, tls: flags, env }: Globals): Promise<Connection> {
  if (!flags && !endpoints.some((endpoint) => /^\s*(https|unixs):/.test(endpoint))) return { endpoints };
  const tls = flags ? await readTls(flags) : {};
  const ca = tls.ca ?? (tls.insecureSkipVerify ? undefined : await (await import('./system-ca.ts')).loadSystemCas(env));
  return {
    // Without a TLS flag, an endpoint that has no scheme stays http, even if other endpoints are https.
    endpoints: flags
      ? endpoints
      : endpoints.map((endpoint) => (/:\/\/|^\s*unixs?:/.test(endpoint) ? endpoint : `http://${endpoint.trim()}`)),
    tls: { ...tls, ...(ca && { ca }) },
  };
}

async function readTls({ ca, cert, key, insecureSkipVerify }: TlsFlags): Promise<TlsOptions> {
  const file = async (path: string, flag: string): Promise<Uint8Array> => {
    try {
      return await readFile(path);
    } catch (error) {
      throw usage(`${flag}: ${messageOf(error)}`);
    }
  };
  return {
    ...(ca !== undefined && { ca: await file(ca, '--cacert') }),
    ...(cert !== undefined && { cert: await file(cert, '--cert') }),
    ...(key !== undefined && { key: await file(key, '--key') }),
    insecureSkipVerify,
  };
}
