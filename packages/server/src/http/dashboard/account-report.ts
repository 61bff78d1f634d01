// Describes the signed-in user to the dashboard, which then offers only what that user may do.
import type { Account } from '@distrokv/pictures';
import { authpb } from '@distrokv/proto';
import type { Principal } from '../../api/auth/principal.ts';
import type { ServiceContext } from '../../api/handlers/context.ts';

const { READ, WRITE } = authpb.PermissionType;

export function accountReport({ store: { auth } }: ServiceContext, { name, isRoot }: Principal): Account {
  const permissions = isRoot ? [] : (auth.user(name)?.roles ?? []).flatMap((role) => auth.role(role)?.keyPermission ?? []);
  const grants = permissions.map(({ permType, key, rangeEnd }) => ({
    key: Buffer.from(key).toString('base64'),
    rangeEnd: Buffer.from(rangeEnd).toString('base64'),
    canRead: permType !== WRITE,
    canWrite: permType !== READ,
  }));
  return { name, isRoot, grants };
}
