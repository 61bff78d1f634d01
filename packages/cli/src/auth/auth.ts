// Handlers of the `auth`, `user` and `role` commands. Their output matches etcdctl's.
import { fromUtf8, prefixEnd } from '@distrokv/base';
import { type Access, type AuthClient, type KeySelection, authpb, createAuthClient, etcdserverpb as pb, isRefusal } from '@distrokv/client';
import { textToBytes } from '../byte-text.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { loadFormat } from '../output/format.ts';
import type { RecordField, OutputRecord } from '../output/record.ts';
import { type Globals, readConnection } from '../client/globals.ts';
import { type NewPasswordFlags, readPasswordLine, isInteractive, readNewPassword } from './password.ts';

export interface UserAddFlags extends NewPasswordFlags {
  readonly newUserPassword?: string;
  /** False with `--no-password`: commander stores a negated flag under its positive name. */
  readonly password?: boolean;
}

export interface RangeFlags {
  readonly prefix?: true;
  readonly fromKey?: true;
}

interface AuthResponse {
  readonly header: pb.ResponseHeader | undefined;
}

/** Runs `request` with a new auth client and prints the result. */
async function run(host: Host, globals: Globals, request: (client: AuthClient) => Promise<OutputRecord>): Promise<void> {
  const format = await loadFormat(globals.format ?? 'simple', globals);
  await using client = createAuthClient(await readConnection(globals));
  host.stdout.write(format.record(await request(client)));
}

/** Builds the output of an auth command. `encode` is needed only if the response has more than a header. */
function authRecord({ header }: AuthResponse, text: string, fields: readonly RecordField[] = [], encode?: () => Uint8Array): OutputRecord {
  return { header, text: `${text}\n`, fields, encode: encode ?? (() => pb.AuthEnableResponse.encode({ header })) };
}

export const runAuthEnable = (host: Host, globals: Globals): Promise<void> =>
  run(host, globals, async (client) => {
    try {
      return authRecord(await client.enable(), 'Authentication Enabled');
    } catch (error) {
      if (!isRefusal(error, 'root-role-missing')) throw error;
      await client.addRole('root').catch((addError: unknown) => {
        if (!isRefusal(addError, 'role-exists')) throw addError;
      });
      await client.grantRole('root', 'root');
      return authRecord(await client.enable(), 'Authentication Enabled');
    }
  });

export const runAuthDisable = (host: Host, globals: Globals): Promise<void> =>
  run(host, globals, async (client) => authRecord(await client.disable(), 'Authentication Disabled'));

export const runAuthStatus = (host: Host, globals: Globals): Promise<void> =>
  run(host, globals, async (client) => {
    const response = await client.status();
    const fields = [
      { name: 'Enabled', json: 'enabled', value: response.enabled },
      { name: 'AuthRevision', json: 'authRevision', value: response.authRevision },
    ];
    const text = `Authentication Status: ${response.enabled}\nAuthRevision: ${response.authRevision}`;
    return authRecord(response, text, fields, () => pb.AuthStatusResponse.encode(response));
  });

/** Parses NAME or NAME:PASSWORD. If a flag decides the password, a colon is a part of the name. */
export function splitNewUser(argument: string, flags: UserAddFlags): { name: string; inlinePassword: string | undefined } {
  const colon = flags.newUserPassword === undefined && flags.password !== false ? argument.indexOf(':') : -1;
  return colon < 0
    ? { name: argument, inlinePassword: flags.newUserPassword }
    : { name: argument.slice(0, colon), inlinePassword: argument.slice(colon + 1) };
}

export async function runUserAdd(host: Host, globals: Globals, [argument = '']: readonly string[], flags: UserAddFlags): Promise<void> {
  const { name, inlinePassword } = splitNewUser(argument, flags);
  if (name === '') throw usage('missing user name: use "distrokv user add NAME"');
  const password = flags.password === false ? undefined : (inlinePassword ?? (await passwordOf(host, name, flags)));
  await run(host, globals, async (client) => authRecord(await client.addUser(name, password), `User ${name} created`));
}

/** With `--interactive=false`, an empty line means no password. Scripts add certificate-only users this way. */
export async function passwordOf(host: Host, name: string, flags: UserAddFlags): Promise<string | undefined> {
  return isInteractive(flags) ? readNewPassword(host, name, flags) : (await readPasswordLine(host, name)) || undefined;
}

export const runUserDelete = (host: Host, globals: Globals, [name = '']: readonly string[]): Promise<void> =>
  run(host, globals, async (client) => authRecord(await client.deleteUser(name), `User ${name} deleted`));

export const runUserGet = (host: Host, globals: Globals, [name = '']: readonly string[], { detail }: { detail?: true }): Promise<void> =>
  run(host, globals, async (client) => {
    const response = await client.user(name);
    const fields = [{ name: 'Roles', json: 'roles', value: response.roles }];
    const encode = (): Uint8Array => pb.AuthUserGetResponse.encode(response);
    if (detail !== true)
      return authRecord(response, `User: ${name}\nRoles:${response.roles.map((role) => ` ${role}`).join('')}`, fields, encode);
    const roles = [];
    for (const role of response.roles) roles.push(`\n${describeRole(role, (await client.role(role)).perm)}`);
    return authRecord(response, [`User: ${name}`, ...roles].join('\n'), fields, encode);
  });

export const runUserList = (host: Host, globals: Globals): Promise<void> =>
  run(host, globals, async (client) => {
    const response = await client.users();
    const fields = [{ name: 'Users', json: 'users', value: response.users }];
    return { ...authRecord(response, '', fields, () => pb.AuthUserListResponse.encode(response)), text: onePerLine(response.users) };
  });

export async function runUserPasswd(host: Host, globals: Globals, [name = '']: readonly string[], flags: NewPasswordFlags): Promise<void> {
  const password = await readNewPassword(host, name, flags);
  await run(host, globals, async (client) => authRecord(await client.changePassword(name, password), 'Password updated'));
}

export const runUserGrantRole = (host: Host, globals: Globals, [user = '', role = '']: readonly string[]): Promise<void> =>
  run(host, globals, async (client) => authRecord(await client.grantRole(user, role), `Role ${role} is granted to user ${user}`));

export const runUserRevokeRole = (host: Host, globals: Globals, [user = '', role = '']: readonly string[]): Promise<void> =>
  run(host, globals, async (client) => authRecord(await client.revokeRole(user, role), `Role ${role} is revoked from user ${user}`));

export const runRoleAdd = (host: Host, globals: Globals, [role = '']: readonly string[]): Promise<void> =>
  run(host, globals, async (client) => authRecord(await client.addRole(role), `Role ${role} created`));

export const runRoleDelete = (host: Host, globals: Globals, [role = '']: readonly string[]): Promise<void> =>
  run(host, globals, async (client) => authRecord(await client.deleteRole(role), `Role ${role} deleted`));

/** Indexed by the value of `authpb.PermissionType`. */
const permissionNames = ['READ', 'WRITE', 'READWRITE'] as const;

export const runRoleGet = (host: Host, globals: Globals, [role = '']: readonly string[]): Promise<void> =>
  run(host, globals, async (client) => {
    const response = await client.role(role);
    const rows = response.perm.map(({ permType, key, rangeEnd }) => [
      { name: 'PermType', json: 'permType', value: permType, enumName: permissionNames[permType] ?? '?' },
      { name: 'Key', json: 'key', value: key },
      { name: 'RangeEnd', json: 'range_end', value: rangeEnd },
    ]);
    return authRecord(response, describeRole(role, response.perm), [{ name: 'Permissions', json: 'perm', value: { rows } }], () =>
      pb.AuthRoleGetResponse.encode(response),
    );
  });

export const runRoleList = (host: Host, globals: Globals): Promise<void> =>
  run(host, globals, async (client) => {
    const response = await client.roles();
    const fields = [{ name: 'Roles', json: 'roles', value: response.roles }];
    return { ...authRecord(response, '', fields, () => pb.AuthRoleListResponse.encode(response)), text: onePerLine(response.roles) };
  });

export async function runRoleGrant(host: Host, globals: Globals, words: readonly string[], flags: RangeFlags): Promise<void> {
  const [role = '', kind = '', ...range] = words;
  const access = (['read', 'write', 'readwrite'] as const).find((each) => each === kind.toLowerCase()) satisfies Access | undefined;
  if (access === undefined) throw usage(`invalid permission type ${JSON.stringify(kind)}: expected read, write or readwrite`);
  const { key, selection } = rangeOf(range, flags);
  await run(host, globals, async (client) => authRecord(await client.grant(role, access, key, selection), `Role ${role} updated`));
}

export async function runRoleRevoke(host: Host, globals: Globals, words: readonly string[], flags: RangeFlags): Promise<void> {
  const [role = '', ...range] = words;
  const { key, selection } = rangeOf(range, flags);
  const end = selection.prefix ? prefixEnd(key) : selection.fromKey ? ZERO : selection.rangeEnd;
  const keyArgument = textToBytes(range[0] ?? '');
  const description = end === undefined ? `key ${fromUtf8(keyArgument)}` : `range ${rangeText(keyArgument, end as Uint8Array)}`;
  await run(host, globals, async (client) =>
    authRecord(await client.revoke(role, key, selection), `Permission of ${description} is revoked from role ${role}`),
  );
}

const ZERO = Uint8Array.of(0);

/**
 * Parses the key range of a permission. The empty key is not valid in the API, so it is sent as "\0", the smallest key.
 * With --prefix or --from-key it selects all keys.
 */
function rangeOf([first, end]: readonly string[], { prefix, fromKey }: RangeFlags): { key: Uint8Array; selection: KeySelection } {
  if (first === undefined) throw usage('missing key for the permission');
  if (prefix && fromKey) throw usage('--from-key and --prefix flags are mutually exclusive');
  if (end !== undefined && (prefix || fromKey)) throw usage(`unexpected endkey argument with --${prefix ? 'prefix' : 'from-key'} flag`);
  const key = first === '' ? ZERO : textToBytes(first);
  if (prefix || fromKey) return { key, selection: prefix && first !== '' ? { prefix: true } : { fromKey: true } };
  return { key, selection: end === undefined ? {} : { rangeEnd: textToBytes(end) } };
}

function onePerLine(names: readonly string[]): string {
  return names.map((name) => `${name}\n`).join('');
}

const { READ, WRITE, READWRITE } = authpb.PermissionType;

function describeRole(role: string, permissions: readonly authpb.Permission[]): string {
  const section = (title: string, kind: number): string[] => [
    title,
    ...permissions.filter(({ permType }) => permType === kind || permType === READWRITE).map((each) => `\t${permissionText(each)}`),
  ];
  return [`Role ${role}`, ...section('KV Read:', READ), ...section('KV Write:', WRITE)].join('\n');
}

function permissionText({ key, rangeEnd }: authpb.Permission): string {
  if (rangeEnd.length === 0) return fromUtf8(key);
  const end = prefixEnd(key);
  const isPrefix = end !== undefined && Buffer.compare(end, rangeEnd) === 0;
  return `${rangeText(key, rangeEnd)}${isPrefix ? ` (prefix ${fromUtf8(key)})` : ''}`;
}

function rangeText(key: Uint8Array, end: Uint8Array): string {
  return Buffer.compare(end, ZERO) === 0 ? `[${fromUtf8(key)}, <open ended>` : `[${fromUtf8(key)}, ${fromUtf8(end)})`;
}
