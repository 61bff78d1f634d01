// An authenticated client session. As in etcd, a member forgets simple tokens when it restarts, so the session
// authenticates again when its token is rejected, as client libraries do. A member must accept a token that it has just
// issued.
import { type CallOptions, GrpcError } from '@distrokv/grpc';
import { type Method, etcdserverpb as pb } from '@distrokv/proto';
import { Violation } from '../violation.ts';
import type { Machine } from './machine.ts';

const DEFAULT_TIMEOUT_MS = 10_000;

export class Session {
  /** Undefined while authentication is disabled. */
  credentials: pb.AuthenticateRequest | undefined;
  #token: string | undefined;
  /** The login in flight on each member, which concurrent calls share. */
  readonly #logins = new Map<Machine, Promise<string>>();

  unary<Request, Response>(
    machine: Machine,
    method: Method<Request, Response, 'unary'>,
    request: Request,
    timeoutMs: number = DEFAULT_TIMEOUT_MS,
  ): Promise<Response> {
    return this.call(machine, timeoutMs, (options) => machine.channel.unary(method, request, options));
  }

  /** Runs `work` with a token. Rejects with the gRPC status of the call or the login, or with a Violation. */
  async call<T>(machine: Machine, timeoutMs: number, work: (options: CallOptions) => Promise<T>): Promise<T> {
    const { credentials } = this;
    if (credentials === undefined) return work({ timeoutMs });
    try {
      if (this.#token !== undefined) return await work({ timeoutMs, metadata: { token: this.#token } });
    } catch (error) {
      if (!isInvalidToken(error)) throw error;
    }
    // There is no valid token, so log in. If that fails, the call itself was never sent, and has definitely not taken effect.
    const running = machine.process?.running;
    const token = await this.#logIn(machine, credentials, timeoutMs).catch((error: unknown) => {
      throw error instanceof GrpcError ? new GrpcError(error.code, error.message, { neverSent: true }) : error;
    });
    return work({ timeoutMs, metadata: { token } }).catch((error: unknown) => {
      if (!isInvalidToken(error)) throw error;
      if (running && machine.process?.running === running)
        throw new Violation('readiness', `${machine.name} rejected token ${token}, which it had just issued`);
      throw new GrpcError('unavailable', 'the member restarted after the login');
    });
  }

  /** Returns the options for a stream. They have a new token, which stays valid for as long as the member runs. */
  async streamOptions(machine: Machine): Promise<CallOptions> {
    return this.credentials ? { metadata: { token: await this.#logIn(machine, this.credentials, DEFAULT_TIMEOUT_MS) } } : {};
  }

  #logIn(machine: Machine, credentials: pb.AuthenticateRequest, timeoutMs: number): Promise<string> {
    let login = this.#logins.get(machine);
    if (login === undefined) {
      const response = machine.channel.unary(pb.Auth.methods.authenticate, credentials, { timeoutMs });
      login = response.then(({ token }) => (this.#token = token)).finally(() => this.#logins.delete(machine));
      this.#logins.set(machine, login);
    }
    return login;
  }
}

/** A `catch` handler for calls whose outcome does not matter. It swallows gRPC errors and rethrows all others. */
export function ignoreStatus(error: unknown): undefined {
  if (!(error instanceof GrpcError)) throw error;
  return undefined;
}

export const isInvalidToken = (error: unknown): boolean => error instanceof GrpcError && error.code === 'unauthenticated';
