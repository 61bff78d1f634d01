// A proxy that forwards each unary call by itself, as nginx does with `grpc_pass`. A call can pass an earlier one, go to another
// member, and arrive long after its client has given it up.
import { type CallOptions, type CallSequence, type Channel, GrpcError } from '@distrokv/grpc';
import type { Method } from '@distrokv/proto';
import { pick } from '../random-choice.ts';
import type { World } from '../world/world.ts';

/** Returns a channel whose calls each wait for `delayMs`, and then go to one of `upstreams`. */
export function callProxy(world: World, upstreams: readonly Channel[], delayMs: () => number): Channel {
  const unary = <Q, A>(method: Method<Q, A, 'unary'>, request: Q, options: CallOptions & { sequence?: CallSequence } = {}): Promise<A> =>
    new Promise((resolve, reject) => {
      const { metadata = {}, sequence, signal, timeoutMs } = options;
      const cancel = (): void => reject(new GrpcError('cancelled', 'the call was cancelled'));
      const expire = (): void => reject(new GrpcError('deadline-exceeded', 'the deadline has passed'));
      const timer = timeoutMs === undefined ? undefined : world.time.timers.after(timeoutMs, expire);
      signal?.addEventListener('abort', cancel);
      // To the client, the request is sent as soon as the proxy has it.
      sequence?.onSent?.(true);
      // The upstream call gets neither the client's signal nor its timeout, so it goes on after the client has given up.
      world.later(delayMs(), () => {
        void pick(world.random, upstreams)
          .unary(method, request, { metadata, timeoutMs: 20_000 })
          .then(resolve, reject)
          .finally(() => {
            timer?.cancel();
            signal?.removeEventListener('abort', cancel);
          });
      });
    });
  return {
    target: 'proxy',
    isReady: true,
    unary,
    stream: (method, options) => pick(world.random, upstreams).stream(method, options),
    ready: () => Promise.resolve(),
    doubt: () => upstreams.forEach((upstream) => upstream.doubt()),
    close: () => upstreams.forEach((upstream) => upstream.close()),
  };
}
