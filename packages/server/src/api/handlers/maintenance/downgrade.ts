// Maintenance.Downgrade. In etcd, this call prepares a cluster for members of the previous version. DistroKV has
// nothing to prepare: a cluster accepts older members for as long as they support its feature level
// (`consensus/replica/feature-levels.ts`), and etcd cannot read a member's files. The target version is validated as in etcd, and
// an attempt to enable a downgrade fails with an error that explains how to go back.
import { GrpcError } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { etcdError } from '../../../consensus/replica/errors.ts';

const ERROR_OPTIONS = { isAnswer: true };

/**
 * Returns the major and minor parts of `clusterVersion`, which has the form "3.7.4". Throws GrpcError if the target
 * version is invalid or the action is ENABLE.
 */
export function downgrade({ action, version }: pb.DowngradeRequest, clusterVersion: string): string {
  const [major = 0, minor = 0] = clusterVersion.split('.').map(Number);
  if (action !== pb.DowngradeAction.CANCEL) {
    const target = /^(\d+)\.(\d+)(?:\.\d+)?$/.exec(version);
    if (!target) throw etcdError('bad-downgrade-format', ERROR_OPTIONS);
    if (Number(target[1]) !== major || Number(target[2]) !== minor - 1) throw etcdError('bad-downgrade-target', ERROR_OPTIONS);
    if (action === pb.DowngradeAction.VALIDATE) return `${major}.${minor}`;
    const hint = 'older DistroKV members need no preparation; to return to etcd, run "snapshot save" and restore the snapshot there';
    throw new GrpcError('failed-precondition', `this cluster has nothing to downgrade: ${hint}`, ERROR_OPTIONS);
  }
  return `${major}.${minor}`;
}
