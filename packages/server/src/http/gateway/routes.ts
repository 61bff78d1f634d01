// The routes of etcd's JSON gateway and the gRPC methods behind them.
import { policies } from '../../api/pipeline/methods.ts';

/** Maps a gateway path such as "/v3/kv/put" to a gRPC path such as "/etcdserverpb.KV/Put". */
export const routes: ReadonlyMap<string, string> = new Map(
  [...policies].flatMap(([path, policy]) => policy.routes.map((route) => [`/v3/${route}`, path])),
);

/** The gRPC paths of the calls that can last indefinitely, such as the wait for a lock. */
export const longCalls: ReadonlySet<string> = new Set([...policies].flatMap(([path, { throughout }]) => (throughout ? [path] : [])));
