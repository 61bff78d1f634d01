// The client side of etcd's Downgrade call, which prepares a cluster for members of an older version.
import { etcdserverpb as pb } from '@distrokv/proto';
import { Pool, type PoolOptions } from './pool.ts';

/** Options for {@link downgrade}. */
export interface DowngradeOptions extends PoolOptions {
  /** `validate` checks whether the downgrade is possible, `enable` starts it, and `cancel` aborts it. */
  readonly action: 'validate' | 'enable' | 'cancel';
  /** The target version, such as `'3.6.0'`. Omit it for `cancel`. */
  readonly version?: string;
}

const actions = { validate: pb.DowngradeAction.VALIDATE, enable: pb.DowngradeAction.ENABLE, cancel: pb.DowngradeAction.CANCEL } as const;

/** Validates, starts or cancels a cluster downgrade, on a temporary connection. */
export async function downgrade({ action, version = '', ...options }: DowngradeOptions): Promise<pb.DowngradeResponse> {
  using pool = new Pool(options);
  return await pool.call(pb.Maintenance.methods.downgrade, { action: actions[action], version }, 'write');
}
