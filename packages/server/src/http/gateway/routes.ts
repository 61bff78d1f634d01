// The routes of etcd's JSON gateway and the gRPC methods behind them.
import { policies } from '../../api/pipeline/methods.ts';
import { methodSchema } from './schema.ts';

/** Maps a gateway path such as "/v3/kv/put" to a gRPC path such as "/etcdserverpb.KV/Put". */
export const routes: ReadonlyMap<string, string> = new Map(
  [...policies].flatMap(([path, policy]) => policy.routes.map((route) => [`/v3/${route}`, path])),
);

/** These streams end by themselves once the client has sent its requests. */
const FINITE_STREAMS = ['/v3/lease/keepalive', '/v3/maintenance/snapshot'].map((route) => routes.get(route));

/** Whether the call of this gRPC path can last indefinitely, as a watch or the wait for a lock can. */
export function canLastIndefinitely(method: string): boolean {
  return (!methodSchema(method).isUnary || policies.get(method)?.throughout !== undefined) && !FINITE_STREAMS.includes(method);
}
