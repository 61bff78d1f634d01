// HTTP on the private socket of a shared store, through which `distrokv dashboard` reaches the dashboard of whichever process
// runs the member. The code for HTTP is loaded for the first such connection, so that other applications do not pay for it.
import type { Env, Logger, Socket } from '@distrokv/env';
import type { LocalServer } from '@distrokv/grpc';
import type { ClientTransport } from './consensus/peers/transport.ts';
import type { HttpServer } from './http/http-server.ts';

type CreateHandler = Parameters<NonNullable<ClientTransport['serveTrustedHttp']>>[0];

export class TrustedHttp {
  readonly #env: Env;
  readonly #logger: Logger;
  #load: (() => Promise<HttpServer>) | undefined;
  #loading: Promise<HttpServer> | undefined;

  constructor(env: Env, logger: Logger) {
    this.#env = env;
    this.#logger = logger;
  }

  /** See `ClientTransport.serveTrustedHttp`. */
  serve(server: LocalServer, createHandler: CreateHandler): void {
    this.#load = async () => {
      const [{ HttpServer }, { Gateway }] = await Promise.all([import('./http/http-server.ts'), import('./http/gateway/gateway.ts')]);
      const http = new HttpServer(this.#env.timers, this.#logger);
      http.add(await createHandler({ counts: server.counts, gateway: new Gateway(server, this.#env).handler }));
      return http;
    };
  }

  /** Takes ownership of a connection, along with the bytes already received. */
  accept(socket: Socket, received: Uint8Array): void {
    if (socket.isTrusted !== true || this.#load === undefined) return socket.destroy();
    socket.pause();
    (this.#loading ??= this.#load()).then(
      (http) => (this.#load === undefined ? socket.destroy() : http.accept(socket, received)),
      () => socket.destroy(),
    );
  }

  async close(graceMs: number): Promise<void> {
    this.#load = undefined;
    await (await this.#loading?.catch(() => undefined))?.close(graceMs);
  }
}
