// Maps method paths to their handlers.
import type { Method, Service } from '@distrokv/proto';
import { GrpcError } from '../status.ts';
import { type MethodCounts, ServerCounts } from './counts.ts';
import type { BidiStreamHandler, ClientStreamHandler, RequestReader, ServerStreamHandler, UnaryHandler } from '../types/handler.ts';

export type AnyMethod = Method<unknown, unknown>;

export type Route = { readonly counts: MethodCounts } & (
  | { readonly kind: 'unary'; readonly method: AnyMethod; readonly handler: UnaryHandler<unknown, unknown> }
  | { readonly kind: 'server-stream'; readonly method: AnyMethod; readonly handler: ServerStreamHandler<unknown, unknown> }
  | { readonly kind: 'client-stream'; readonly method: AnyMethod; readonly handler: ClientStreamHandler<unknown, unknown> }
  | { readonly kind: 'bidi-stream'; readonly method: AnyMethod; readonly handler: BidiStreamHandler<unknown, unknown> }
);

export class Router {
  readonly #routes = new Map<string, Route>();
  readonly #services = new Set<string>();
  readonly counts: ServerCounts;

  constructor(options: ConstructorParameters<typeof ServerCounts>[0] = {}) {
    this.counts = new ServerCounts(options);
  }

  get services(): readonly string[] {
    return [...this.#services].sort();
  }

  /**
   * `handlers` is keyed by method name. The signature of `Server.addService` guarantees that each handler matches its
   * method's kind.
   */
  add(service: Service, handlers: Readonly<Record<string, unknown>>): void {
    this.#services.add(service.typeName);
    for (const [name, method] of Object.entries(service.methods)) {
      const handler = handlers[name];
      if (handler === undefined) continue;
      const counts = this.counts.method(method.path, method.kind);
      const { read: decode } = handler as RequestReader<unknown>;
      const request = decode === undefined ? method.request : { ...method.request, decode };
      this.#routes.set(method.path, { kind: method.kind, method: { ...method, request }, handler, counts } as Route);
    }
  }

  find(path: string): Route | undefined {
    return this.#routes.get(path);
  }

  /** Returns the error for a path that has no handler, with the same message as grpc-go. */
  unimplementedError(path: string): GrpcError {
    const slash = path.lastIndexOf('/');
    if (slash <= 0) return new GrpcError('unimplemented', `malformed method name: ${JSON.stringify(path)}`);
    const service = path.slice(path.startsWith('/') ? 1 : 0, slash);
    const method = path.slice(slash + 1);
    if (!this.#services.has(service)) return new GrpcError('unimplemented', `unknown service ${service}`);
    return new GrpcError('unimplemented', `unknown method ${method} for service ${service}`);
  }
}
