// The calls that only the migration commands make. Each uses a temporary connection.
import { keyspb, etcdserverpb as pb } from '@distrokv/proto';
import { Pool, type PoolOptions } from './pool.ts';

/** Raises an alarm, which {@link Client.disarm} clears. */
export async function raiseAlarm(alarm: pb.AlarmMember, options: PoolOptions): Promise<void> {
  using pool = new Pool(options);
  await pool.call(pb.Maintenance.methods.alarm, { ...alarm, action: pb.AlarmAction.ACTIVATE }, 'write');
}

/** Raises the revision of a DistroKV cluster to at least `revision`. If that changes it, all history is compacted. */
export async function raiseRevision(revision: number, options: PoolOptions): Promise<void> {
  using pool = new Pool(options);
  await pool.call(keyspb.Keys.methods.raiseRevision, { revision, physical: false }, 'write');
}
