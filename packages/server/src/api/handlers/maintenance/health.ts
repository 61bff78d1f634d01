// grpc.health.v1.Health. As in etcd, the service "" stands for the whole server. All services have the same status as
// the server.
import { GrpcError } from '@distrokv/grpc';
import { health } from '@distrokv/proto';
import { Interrupted } from '../../../consensus/replica/errors.ts';
import type { Replica } from '../../../consensus/replica/replica.ts';
import type { ServiceHandlers } from '../../pipeline/chain.ts';
import { clientServices } from '../../pipeline/methods.ts';

const SERVING: health.HealthCheckResponse = { status: health.ServingStatus.SERVING };
const NOT_SERVING: health.HealthCheckResponse = { status: health.ServingStatus.NOT_SERVING };

/** All services are SERVING while the member is ready and fit, and `stopping` has not aborted. */
export function healthHandlers(
  replica: Pick<Replica, 'fitness' | 'isReady' | 'onReadinessChange'>,
  stopping: AbortSignal,
): ServiceHandlers<typeof health.Health> {
  const known = new Set(['', ...clientServices.filter((service) => service !== health.Health).map(({ typeName }) => typeName)]);
  const current = (): health.HealthCheckResponse => (replica.isReady && replica.fitness.problem === undefined ? SERVING : NOT_SERVING);
  const watchers = new Set<{ send(response: health.HealthCheckResponse): unknown }>();
  let announced = current();
  const announce = (): void => {
    if (current() === announced) return;
    announced = current();
    for (const call of watchers) call.send(announced);
  };
  replica.onReadinessChange(announce);
  replica.fitness.onChange(announce);
  return {
    check: ({ service }) => {
      if (!known.has(service)) throw new GrpcError('not-found', `unknown service ${JSON.stringify(service)}`);
      return current();
    },
    list: () => ({ statuses: new Map([...known].map((service) => [service, current()])) }),
    watch: ({ service }, call) => {
      call.send(known.has(service) ? current() : { status: health.ServingStatus.SERVICE_UNKNOWN });
      if (known.has(service)) watchers.add(call);
      const ended = Promise.withResolvers<void>();
      const onCancel = (): void => ended.resolve();
      const onStop = (): void => {
        if (stopping.reason instanceof Interrupted) return ended.reject(stopping.reason);
        call.send(NOT_SERVING);
        ended.resolve();
      };
      call.signal.addEventListener('abort', onCancel);
      stopping.addEventListener('abort', onStop);
      // The deadline can pass between the arrival of the request and the start of this handler.
      if (call.signal.aborted) onCancel();
      return ended.promise.finally(() => {
        watchers.delete(call);
        call.signal.removeEventListener('abort', onCancel);
        stopping.removeEventListener('abort', onStop);
      });
    },
  };
}
