// The storage format of users and roles. The records are etcd's own protobuf messages, so they can be copied to and
// from etcd snapshots unchanged.
import { EMPTY, VarintReader, fromUtf8, utf8, varints } from '@distrokv/base';
import type { Keyspace, UnloggedWriter } from '@distrokv/lsm';
import { authpb } from '@distrokv/proto';
import { requestTooLarge } from '../api-errors.ts';
import { StoreError } from '../errors.ts';
import type { StoreKeyspaces } from '../storage/keyspaces.ts';
import { scan } from '../storage/scan.ts';

/** The contents of etcd's `auth`, `authUsers` and `authRoles` buckets. */
export interface AuthRecords {
  readonly enabled: boolean;
  /** The auth revision, which counts changes to users, roles and `enabled`. It starts at 1. */
  readonly revision: number;
  /** Sorted by name. */
  readonly users: readonly authpb.User[];
  /** Sorted by name. */
  readonly roles: readonly authpb.Role[];
}

/** The auth revision of a store whose auth state has never changed. */
export const FIRST_AUTH_REVISION = 1;
export const NO_AUTH: AuthRecords = { enabled: false, revision: FIRST_AUTH_REVISION, users: [], roles: [] };

/** The name of both the superuser and the role that grants every permission. */
export const ROOT = 'root';
/**
 * What `lockAuth` adds to the auth revision. It exceeds any number of changes that a repair may have lost, so that no token from before
 * the lock is current again.
 */
const LOCK_REVISION_BUMP = 1_000_000_000;

const STATE_KEY = utf8('auth');
const USER_PREFIX = utf8('auth-user/');
const ROLE_PREFIX = utf8('auth-role/');
/**
 * The engine's limits for a key and a value. They decide what a logged command does, so they must stay the same in
 * every version.
 */
const MAX_KEY_BYTES = 1 << 20;
const MAX_VALUE_BYTES = 255 << 20;

/** Loads the auth state. Throws `StoreError` with code `corrupt` if the state record is malformed or missing. */
export function readAuthRecords(meta: Keyspace): AuthRecords {
  const users = Array.from(scan(meta, USER_PREFIX), ({ value }) => authpb.User.decode(Buffer.from(value)));
  const roles = Array.from(scan(meta, ROLE_PREFIX), ({ value }) => authpb.Role.decode(Buffer.from(value)));
  const state = meta.getSync(STATE_KEY);
  if (hasLostAuthRecord(meta))
    throw new StoreError('corrupt', 'the store has users or roles, but the record of whether authentication is enabled is missing');
  if (!state) return NO_AUTH;
  const reader = new VarintReader(state);
  const enabled = reader.varint();
  const revision = reader.varint();
  if (!reader.ok || !reader.done || enabled > 1 || revision < FIRST_AUTH_REVISION)
    throw new StoreError('corrupt', 'failed to decode the stored auth state');
  return { enabled: enabled === 1, revision, users, roles };
}

/** Every change to a user or a role writes the state record, so only a store that never had any may lack it. */
export function hasLostAuthRecord(meta: Keyspace): boolean {
  const hasAny = (prefix: Uint8Array): boolean => meta.count({ prefix }) > 0;
  return meta.getSync(STATE_KEY) === undefined && (hasAny(USER_PREFIX) || hasAny(ROLE_PREFIX));
}

/** Returns whether the auth state has ever been changed, for example by creating a user or a role. */
export function isAuthConfigured({ enabled, revision, users, roles }: AuthRecords): boolean {
  return enabled || revision > FIRST_AUTH_REVISION || users.length > 0 || roles.length > 0;
}

export function hasUser(meta: Keyspace, name: string): boolean {
  return meta.getSync(Buffer.concat([USER_PREFIX, utf8(name)])) !== undefined;
}

/** Writes users and roles into a store that has none. An `Auth` that is already loaded does not see them. */
export function writeAuthRecords({ writer, meta }: StoreKeyspaces, records: AuthRecords): void {
  for (const user of records.users) writeUser(writer, meta, user);
  for (const role of records.roles) writeRole(writer, meta, role);
  if (isAuthConfigured(records)) writeAuthState(writer, meta, records.enabled, records.revision);
}

export function writeAuthState(writer: UnloggedWriter, meta: Keyspace, enabled: boolean, revision: number): void {
  writer.put(meta, STATE_KEY, varints(Number(enabled), revision));
}

/** Disables authentication in a store that is not running, even if its state record is missing. */
export function suspendAuth({ writer, meta }: StoreKeyspaces): void {
  writeAuthState(writer, meta, false, meta.getSync(STATE_KEY) ? readAuthRecords(meta).revision : FIRST_AUTH_REVISION);
}

/**
 * Locks everybody out after a repair: enables authentication, and replaces all users with a `root` that no password matches. No stored
 * user can be trusted, because its record may be outdated, or its deletion may have been lost. The roles stay, because they grant
 * nothing without a user.
 */
export async function lockAuth({ writer, meta }: StoreKeyspaces): Promise<void> {
  const { revision, users } = readAuthRecords(meta);
  writeAuthState(writer, meta, true, revision + LOCK_REVISION_BUMP);
  for (const { name } of users) {
    deleteUser(writer, meta, fromUtf8(name));
    await writer.commit();
  }
  writeUser(writer, meta, { name: utf8(ROOT), password: EMPTY, roles: [ROOT], options: { noPassword: false } });
  await writer.commit();
}

/** Throws `ApiError` if the record is too large; see `writeRecord`. */
export function writeUser(writer: UnloggedWriter, meta: Keyspace, user: authpb.User): void {
  writeRecord(writer, meta, Buffer.concat([USER_PREFIX, user.name]), authpb.User.encode(user));
}

export function deleteUser(writer: UnloggedWriter, meta: Keyspace, name: string): void {
  writer.delete(meta, Buffer.concat([USER_PREFIX, utf8(name)]));
}

/** Returns the encoded record. Throws `ApiError` if it is too large; see `writeRecord`. */
export function writeRole(writer: UnloggedWriter, meta: Keyspace, role: authpb.Role): Uint8Array {
  const record = authpb.Role.encode(role);
  writeRecord(writer, meta, Buffer.concat([ROLE_PREFIX, role.name]), record);
  return record;
}

export function deleteRole(writer: UnloggedWriter, meta: Keyspace, name: string): void {
  writer.delete(meta, Buffer.concat([ROLE_PREFIX, utf8(name)]));
}

/**
 * Throws ApiError `request-too-large`, with nothing written, for a record that the engine cannot store. Version 0.1.0
 * proposes such records without a check and stops when it applies them, so no replica has ever stored one.
 */
function writeRecord(writer: UnloggedWriter, meta: Keyspace, key: Uint8Array, record: Uint8Array): void {
  if (key.length > MAX_KEY_BYTES || record.length > MAX_VALUE_BYTES)
    throw requestTooLarge('the user or role is too large for the storage engine');
  writer.put(meta, key, record);
}
