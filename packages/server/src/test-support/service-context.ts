// Builds the context and the chain for tests that call a service directly.
import type { Handlers } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { type AdmissionContext, AdmissionController } from '../admission/controller.ts';
import type { ServiceContext } from '../api/handlers/context.ts';
import { kvHandlers } from '../api/handlers/kv.ts';
import { Chain, type InternalCalls, type ServiceHandlers } from '../api/pipeline/chain.ts';
import { Redirector } from '../api/pipeline/redirector.ts';
import { RangePipeline } from '../api/handlers/read/range-pipeline.ts';
import type { Compactor } from '../api/tasks/compactor.ts';

/** `parts` needs only what the service under test uses. */
export function serviceContext(parts: object): ServiceContext {
  return {
    ...parts,
    admission: new AdmissionController(parts as AdmissionContext),
    redirector: new Redirector(parts as ServiceContext),
  } as ServiceContext;
}

/** Returns a chain without an expiry barrier. */
export function chainOf(context: ServiceContext): Chain {
  const { admission = new AdmissionController(context) } = context as Partial<ServiceContext>;
  return new Chain(
    { ...context, admission, redirector: new Redirector(context) },
    { mayLackKeys: false, isBehind: () => false, catchUp: () => Promise.resolve(), catchUpIfOverdue: () => Promise.resolve() },
  );
}

/** The KV service as other services call it, and its `handlers` as a transport calls them. */
export type ServedKv = InternalCalls & { readonly handlers: Required<Handlers<typeof pb.KV>> };

export function servedKv(context: ServiceContext, compactor?: Compactor): ServedKv {
  const [chain, handlers] = [chainOf(context), kvHandlers(context, new RangePipeline(context), compactor as Compactor)];
  return { ...chain.internalCalls(handlers, {} as ServiceHandlers<typeof pb.Lease>), handlers: chain.serve(pb.KV, handlers) };
}
