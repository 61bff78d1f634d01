// A client for etcd's Auth service: users, roles and permissions (RBAC), and turning authentication on and off.
import { authpb, etcdserverpb as pb } from '@distrokv/proto';
import { Pool, type PoolOptions } from './pool.ts';
import { type BytesLike, type KeySelection, keyRange } from './key-range.ts';

/** The kind of access that a role has to a key range. */
export type Access = 'read' | 'write' | 'readwrite';

const accesses: Readonly<Record<Access, number>> = {
  read: authpb.PermissionType.READ,
  write: authpb.PermissionType.WRITE,
  readwrite: authpb.PermissionType.READWRITE,
};

/**
 * Manages users, roles and permissions. Create one with {@link createAuthClient}.
 *
 * While authentication is enabled, nearly every method requires a user with the `root` role. Every method rejects with
 * a {@link ClientError} on failure; a server-side error has the code `refused`.
 */
export interface AuthClient extends AsyncDisposable {
  /** Enables authentication. A user named `root` with the `root` role must already exist. */
  enable(): Promise<pb.AuthEnableResponse>;
  /** Disables authentication. */
  disable(): Promise<pb.AuthDisableResponse>;
  /** Reports whether authentication is enabled, and the current auth revision. */
  status(): Promise<pb.AuthStatusResponse>;
  /** Creates a user. A user without a password authenticates with a client certificate whose common name is `name`. */
  addUser(name: string, password?: string): Promise<pb.AuthUserAddResponse>;
  /** Returns the roles of a user. */
  user(name: string): Promise<pb.AuthUserGetResponse>;
  /** Lists the names of all users. */
  users(): Promise<pb.AuthUserListResponse>;
  /** Deletes a user. */
  deleteUser(name: string): Promise<pb.AuthUserDeleteResponse>;
  /** Sets a new password for a user. */
  changePassword(name: string, password: string): Promise<pb.AuthUserChangePasswordResponse>;
  /** Grants a role to a user. */
  grantRole(user: string, role: string): Promise<pb.AuthUserGrantRoleResponse>;
  /** Revokes a role from a user. */
  revokeRole(user: string, role: string): Promise<pb.AuthUserRevokeRoleResponse>;
  /** Creates a role with no permissions. */
  addRole(name: string): Promise<pb.AuthRoleAddResponse>;
  /** Returns the permissions of a role. */
  role(name: string): Promise<pb.AuthRoleGetResponse>;
  /** Lists the names of all roles. */
  roles(): Promise<pb.AuthRoleListResponse>;
  /** Deletes a role. */
  deleteRole(name: string): Promise<pb.AuthRoleDeleteResponse>;
  /**
   * Grants a role access to a key, or to the range that `selection` describes. A second grant for the same range
   * replaces the first.
   */
  grant(role: string, access: Access, key: BytesLike, selection?: KeySelection): Promise<pb.AuthRoleGrantPermissionResponse>;
  /** Revokes a permission. The key and selection must match those of the grant exactly. */
  revoke(role: string, key: BytesLike, selection?: KeySelection): Promise<pb.AuthRoleRevokePermissionResponse>;
  /** Closes the connections. Calls in flight reject with `closed`. */
  close(): Promise<void>;
}

/** Creates a client that manages users and roles. */
export function createAuthClient(options: PoolOptions): AuthClient {
  const pool = new Pool(options);
  const { methods: auth } = pb.Auth;
  const close = async (): Promise<void> => pool.close();
  return {
    enable: () => pool.call(auth.authEnable, {}, 'write'),
    disable: () => pool.call(auth.authDisable, {}, 'write'),
    status: () => pool.call(auth.authStatus, {}, 'read'),
    addUser: (name, password) =>
      pool.call(
        auth.userAdd,
        { name, password: password ?? '', hashedPassword: '', options: { noPassword: password === undefined } },
        'write',
      ),
    user: (name) => pool.call(auth.userGet, { name }, 'read'),
    users: () => pool.call(auth.userList, {}, 'read'),
    deleteUser: (name) => pool.call(auth.userDelete, { name }, 'write'),
    changePassword: (name, password) => pool.call(auth.userChangePassword, { name, password, hashedPassword: '' }, 'write'),
    grantRole: (user, role) => pool.call(auth.userGrantRole, { user, role }, 'write'),
    revokeRole: (name, role) => pool.call(auth.userRevokeRole, { name, role }, 'write'),
    addRole: (name) => pool.call(auth.roleAdd, { name }, 'write'),
    role: (role) => pool.call(auth.roleGet, { role }, 'read'),
    roles: () => pool.call(auth.roleList, {}, 'read'),
    deleteRole: (role) => pool.call(auth.roleDelete, { role }, 'write'),
    grant: (name, access, key, selection = {}) =>
      pool.call(auth.roleGrantPermission, { name, perm: { permType: accesses[access], ...keyRange(key, selection) } }, 'write'),
    revoke: (role, key, selection = {}) => pool.call(auth.roleRevokePermission, { role, ...keyRange(key, selection) }, 'write'),
    close,
    [Symbol.asyncDispose]: close,
  };
}
