// The auth store: users, roles and whether authentication is enabled. This state is replicated like the keys but is not
// part of their history. It has its own counter, the auth revision, which increases with each change. A permission
// check made at some auth revision stays valid for as long as that revision is current.
//
// The rules and errors follow etcd's server/auth/store.go.
import { compareBytes, crc32Pure, equalBytes, fromUtf8, utf8 } from '@distrokv/base';
import { authpb, type etcdserverpb as pb } from '@distrokv/proto';
import { ApiError } from '../api-errors.ts';
import { mix } from '../hash/mix.ts';
import type { StoreKeyspaces } from '../storage/keyspaces.ts';
import type { AuthChange } from './commands.ts';
import { checkAuthChange } from './limits.ts';
import {
  type AuthRecords,
  FIRST_AUTH_REVISION,
  ROOT,
  deleteRole,
  deleteUser,
  readAuthRecords,
  writeAuthState,
  writeRole,
  writeUser,
} from './records.ts';
import { UserPermissions } from './permissions.ts';
import { roleBytes, userBytes } from './sizes.ts';

/** Notifications of changes. Each is called while its command is being applied, and must not throw. */
export interface AuthListener {
  /** Called when authentication is enabled or disabled. */
  onSwitch(): void;
  /** Called when a user is deleted or the user's password changes. */
  onUserChanged(name: string): void;
  /** Called with the users who have been deleted, or whose permissions may have changed. */
  onRightsChanged(names: readonly string[]): void;
  /** Called on every member when a user has authenticated with one of them, so that the token is valid cluster-wide. */
  onToken(name: string, token: string): void;
}

export class Auth {
  readonly #spaces: StoreKeyspaces;
  readonly #users: Map<string, authpb.User>;
  readonly #roles: Map<string, authpb.Role>;
  /** Caches each user's merged permissions. An entry is dropped when they may have changed. */
  readonly #permissions = new Map<string, UserPermissions>();
  #enabled: boolean;
  #revision: number;
  #byteLength = 0;
  #recordsSum = 0;
  /** Caches the checksum of each record, because a role with thousands of permissions is costly to encode. */
  readonly #checksums = new WeakMap<authpb.User | authpb.Role, number>();
  readonly #listeners: Partial<AuthListener>[] = [];

  /** Loads the auth state from the storage engine. */
  constructor(spaces: StoreKeyspaces) {
    const { enabled, revision, users, roles } = readAuthRecords(spaces.meta);
    this.#spaces = spaces;
    this.#users = new Map(users.map((user) => [fromUtf8(user.name), user]));
    this.#roles = new Map(roles.map((role) => [fromUtf8(role.name), role]));
    this.#enabled = enabled;
    this.#revision = revision;
    for (const record of [...users, ...roles]) this.#count(record, 1);
  }

  /** A checksum of the auth state. Unlike `hash`, it is kept up to date. */
  get sum(): number {
    return mix(mix(this.#recordsSum, this.#revision - FIRST_AUTH_REVISION), Number(this.#enabled));
  }

  /** The total size of all users and roles, as computed in sizes.ts. */
  get byteLength(): number {
    return this.#byteLength;
  }

  get isOn(): boolean {
    return this.#enabled;
  }

  get revision(): number {
    return this.#revision;
  }

  /** Returns the whole auth state in the form that etcd stores it. */
  records(): AuthRecords {
    const byName = (a: { readonly name: Uint8Array }, b: { readonly name: Uint8Array }): number => compareBytes(a.name, b.name);
    const [users, roles] = [[...this.#users.values()].sort(byName), [...this.#roles.values()].sort(byName)];
    return { enabled: this.#enabled, revision: this.#revision, users, roles };
  }

  /**
   * Returns a checksum of the auth state, continuing from `start`. Members with the same state return the same value.
   */
  hash(start: number): number {
    const { enabled, revision, users, roles } = this.records();
    if (revision === FIRST_AUTH_REVISION) return start;
    const records = [...users.map((user) => authpb.User.encode(user)), ...roles.map((role) => authpb.Role.encode(role))];
    return records.reduce((sum, record) => crc32Pure(record, sum), crc32Pure(utf8(`${enabled} ${revision}`), start));
  }

  user(name: string): authpb.User | undefined {
    return this.#users.get(name);
  }

  role(name: string): authpb.Role | undefined {
    return this.#roles.get(name);
  }

  /** Returns the user's merged permissions, or undefined if the user does not exist. */
  rightsOf(name: string): UserPermissions | undefined {
    const cached = this.#permissions.get(name);
    if (cached !== undefined) return cached;
    const user = this.#users.get(name);
    if (!user) return undefined;
    const permissions = user.roles.flatMap((role) => this.#roles.get(role)?.keyPermission ?? []);
    const userPermissions = new UserPermissions(user.roles.includes(ROOT), permissions);
    this.#permissions.set(name, userPermissions);
    return userPermissions;
  }

  /** Throws `ApiError` unless the user has the root role or authentication is disabled. */
  checkRoot(name: string | undefined): void {
    if (!this.#enabled) return;
    if (name === undefined || name === '') throw new ApiError('user-empty');
    const userPermissions = this.rightsOf(name);
    if (userPermissions === undefined) throw new ApiError('user-not-found');
    if (!userPermissions.isRoot) throw new ApiError('permission-denied');
  }

  /** Checks a change against the size limits before it is proposed; see `checkAuthChange`. */
  checkChange(change: AuthChange, pendingBytes: number): number {
    return checkAuthChange(this, change, pendingBytes);
  }

  listen(listener: Partial<AuthListener>): void {
    this.#listeners.push(listener);
  }

  // --- Commands from the log. A rejected command changes nothing. ---

  /** Announces the token of a user whose password has been verified. Throws `ApiError` if the user cannot log in. */
  giveToken(name: string, token: string): void {
    if (!this.#enabled) throw new ApiError('auth-not-enabled');
    const user = this.#users.get(name);
    if (!user || user.options?.noPassword === true) throw new ApiError('auth-failed');
    for (const listener of this.#listeners) listener.onToken?.(name, token);
  }

  /** Applies a change. Throws `ApiError` if it is rejected. */
  apply(change: AuthChange): void {
    switch (change.method) {
      case 'authEnable':
        return this.#enable();
      case 'authDisable':
        return this.#disable();
      case 'userAdd':
        return this.#addUser(change.request);
      case 'userDelete':
        return this.#deleteUser(change.request);
      case 'userChangePassword':
        return this.#changePassword(change.request);
      case 'userGrantRole':
        return this.#grantRole(change.request);
      case 'userRevokeRole':
        return this.#revokeRole(change.request);
      case 'roleAdd':
        return this.#addRole(change.request);
      case 'roleDelete':
        return this.#deleteRole(change.request);
      case 'roleGrantPermission':
        return this.#grantPermission(change.request);
      case 'roleRevokePermission':
        return this.#revokePermission(change.request);
    }
  }

  /** As in etcd, enabling authentication does not increment the auth revision. */
  #enable(): void {
    if (this.#enabled) return;
    const root = this.#users.get(ROOT);
    if (!root) throw new ApiError('root-user-missing');
    if (!root.roles.includes(ROOT)) throw new ApiError('root-role-missing');
    this.#enabled = true;
    this.#write();
    for (const listener of this.#listeners) listener.onSwitch?.();
  }

  #disable(): void {
    if (!this.#enabled) return;
    this.#enabled = false;
    this.#changed();
    for (const listener of this.#listeners) listener.onSwitch?.();
  }

  #addUser({ name, hashedPassword, options }: pb.AuthUserAddRequest): void {
    if (name === '') throw new ApiError('user-empty');
    if (this.#users.has(name)) throw new ApiError('user-exists');
    const noPassword = options?.noPassword ?? false;
    const password = Buffer.from(noPassword ? '' : hashedPassword, 'base64');
    this.#putUser(name, { name: utf8(name), password, roles: [], options: { noPassword } });
    this.#changed();
  }

  #deleteUser({ name }: pb.AuthUserDeleteRequest): void {
    if (this.#enabled && name === ROOT) throw new ApiError('invalid-auth-management');
    this.#count(this.#requireUser(name), -1);
    this.#users.delete(name);
    deleteUser(this.#spaces.writer, this.#spaces.meta, name);
    this.#changed([name]);
    for (const listener of this.#listeners) listener.onUserChanged?.(name);
  }

  #changePassword({ name, hashedPassword }: pb.AuthUserChangePasswordRequest): void {
    const user = this.#requireUser(name);
    const password = Buffer.from(user.options?.noPassword === true ? '' : hashedPassword, 'base64');
    this.#putUser(name, { ...user, password });
    this.#changed();
    for (const listener of this.#listeners) listener.onUserChanged?.(name);
  }

  #grantRole({ user: name, role }: pb.AuthUserGrantRoleRequest): void {
    const user = this.#requireUser(name);
    // The `root` role can be granted without having been created.
    if (role !== ROOT) this.#requireRole(role);
    if (user.roles.includes(role)) return;
    const roles = [...user.roles, role].sort((a, b) => compareBytes(utf8(a), utf8(b)));
    this.#putUser(name, { ...user, roles });
    this.#changed([name]);
  }

  #revokeRole({ name, role }: pb.AuthUserRevokeRoleRequest): void {
    if (this.#enabled && name === ROOT && role === ROOT) throw new ApiError('invalid-auth-management');
    const user = this.#requireUser(name);
    if (!user.roles.includes(role)) throw new ApiError('role-not-granted');
    this.#putUser(name, withoutRole(user, role));
    this.#changed([name]);
  }

  #addRole({ name }: pb.AuthRoleAddRequest): void {
    if (name === '') throw new ApiError('role-empty');
    if (this.#roles.has(name)) throw new ApiError('role-exists');
    this.#putRole(name, { name: utf8(name), keyPermission: [] });
    this.#changed();
  }

  #deleteRole({ role }: pb.AuthRoleDeleteRequest): void {
    if (this.#enabled && role === ROOT) throw new ApiError('invalid-auth-management');
    this.#count(this.#requireRole(role), -1);
    this.#roles.delete(role);
    deleteRole(this.#spaces.writer, this.#spaces.meta, role);
    const holders = this.#holdersOf(role);
    for (const name of holders) this.#putUser(name, withoutRole(this.#requireUser(name), role));
    this.#changed(holders);
  }

  #grantPermission({ name, perm }: pb.AuthRoleGrantPermissionRequest): void {
    if (!perm) throw new ApiError('permission-not-given');
    if (!isPermissionRange(perm)) throw new ApiError('invalid-auth-management');
    const role = this.#requireRole(name);
    const others = role.keyPermission.filter((existing) => !isSameRange(existing, perm));
    const keyPermission = [...others, perm].sort((a, b) => compareBytes(a.key, b.key) || compareBytes(a.rangeEnd, b.rangeEnd));
    this.#putRole(name, { ...role, keyPermission });
    this.#changed(this.#holdersOf(name));
  }

  #revokePermission({ role: name, ...range }: pb.AuthRoleRevokePermissionRequest): void {
    const role = this.#requireRole(name);
    const keyPermission = role.keyPermission.filter((existing) => !isSameRange(existing, range));
    if (keyPermission.length === role.keyPermission.length) throw new ApiError('permission-not-granted');
    this.#putRole(name, { ...role, keyPermission });
    this.#changed(this.#holdersOf(name));
  }

  #holdersOf(role: string): string[] {
    return [...this.#users].filter(([, { roles }]) => roles.includes(role)).map(([name]) => name);
  }

  #requireUser(name: string): authpb.User {
    const user = this.#users.get(name);
    if (!user) throw new ApiError('user-not-found');
    return user;
  }

  #requireRole(name: string): authpb.Role {
    const role = this.#roles.get(name);
    if (!role) throw new ApiError('role-not-found');
    return role;
  }

  /**
   * Writes to the engine before updating memory, as `#putRole` does. The write may reject the record, and a rejected
   * command must change nothing.
   */
  #putUser(name: string, user: authpb.User): void {
    writeUser(this.#spaces.writer, this.#spaces.meta, user);
    this.#count(this.#users.get(name), -1);
    this.#count(user, 1);
    this.#users.set(name, user);
  }

  #putRole(name: string, role: authpb.Role): void {
    const encoded = writeRole(this.#spaces.writer, this.#spaces.meta, role);
    this.#count(this.#roles.get(name), -1);
    this.#count(role, 1, encoded);
    this.#roles.set(name, role);
  }

  /** Adds a record to the total size and checksum, or with a `sign` of -1 subtracts it. `encoded` saves encoding the record again. */
  #count(record: authpb.User | authpb.Role | undefined, sign: 1 | -1, encoded?: Uint8Array): void {
    if (record === undefined) return;
    const isUser = 'roles' in record;
    this.#byteLength += sign * (isUser ? userBytes(record) : roleBytes(record));
    const checksum =
      this.#checksums.get(record) ?? crc32Pure(encoded ?? (isUser ? authpb.User.encode(record) : authpb.Role.encode(record)));
    this.#checksums.set(record, checksum);
    this.#recordsSum = (this.#recordsSum + sign * checksum) | 0;
  }

  /** `affected` are the users whose permissions may have changed. */
  #changed(affected: readonly string[] = []): void {
    this.#revision++;
    for (const name of affected) this.#permissions.delete(name);
    this.#write();
    if (affected.length > 0) for (const listener of this.#listeners) listener.onRightsChanged?.(affected);
  }

  #write(): void {
    writeAuthState(this.#spaces.writer, this.#spaces.meta, this.#enabled, this.#revision);
  }
}

function withoutRole(user: authpb.User, role: string): authpb.User {
  return { ...user, roles: user.roles.filter((each) => each !== role) };
}

type Range = Pick<authpb.Permission, 'key' | 'rangeEnd'>;

function isSameRange(a: Range, b: Range): boolean {
  return equalBytes(a.key, b.key) && equalBytes(a.rangeEnd, b.rangeEnd);
}

/** Returns whether the range is a single key, is open-ended, or ends after it starts. */
function isPermissionRange({ key, rangeEnd }: Range): boolean {
  if (key.length === 0) return false;
  return rangeEnd.length === 0 || compareBytes(key, rangeEnd) < 0 || (rangeEnd.length === 1 && rangeEnd[0] === 0);
}
