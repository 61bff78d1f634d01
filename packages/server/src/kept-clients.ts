// The client transport of a server, which stays open while a Raft snapshot replaces the `Member` behind it. As on etcd,
// clients keep their connections, streams and logins. `api/pipeline/handover.ts` passes their calls on.
import type { Socket, Timers } from '@distrokv/env';
import type { Channel } from '@distrokv/grpc';
import type { IssuedTokens } from './api/auth/tokens.ts';
import { Handover } from './api/pipeline/handover.ts';
import { text } from './common/network/http-responses.ts';
import type { HttpHandler, HttpRequest, HttpResponse } from './common/network/http-types.ts';
import type { ClientTransport } from './consensus/peers/transport.ts';

export class KeptClients {
  readonly handover: Handover;
  /** The tokens that the previous member has left to the next. */
  tokens: IssuedTokens | undefined;
  readonly #transport: ClientTransport;
  #addresses: string[] | undefined;
  #closing: Promise<void> | undefined;
  #http: { readonly handler: HttpHandler; readonly forMonitors: boolean }[] = [];
  /** Set between two members. */
  #isPaused = false;

  constructor(timers: Timers, transport: ClientTransport) {
    this.handover = new Handover(timers);
    this.#transport = transport;
    transport.addHttp?.((request) => this.#serveHttp(request, false));
    transport.addHttp?.((request) => this.#serveHttp(request, true), { forMonitors: true });
  }

  /** Returns the transport as a new member sees it. Only the first member opens the ports, and only the last closes them. */
  forMember(): ClientTransport {
    const transport = this.#transport;
    this.#http = [];
    return {
      ...transport,
      // Those of the first member go through `handover`, and so reach every later one.
      addService: (service, handlers) => void (this.isOpen || transport.addService(service, handlers)),
      ...(transport.addHttp && {
        addHttp: (handler, { forMonitors } = { forMonitors: false }) => void this.#http.push({ handler, forMonitors }),
      }),
      listen: async () => {
        this.#addresses ??= await transport.listen();
        this.#isPaused = false;
        return this.#addresses;
      },
      close: async ({ graceMs }) => await (this.#isPaused ? undefined : this.close(graceMs)),
    };
  }

  /** Keeps the transport open when the current member stops. Another member must follow, or else `close`. */
  pause(): void {
    this.#isPaused = true;
    this.handover.replace();
  }

  /** Whether the first member has started. */
  get isOpen(): boolean {
    return this.#addresses !== undefined;
  }

  close(graceMs: number): Promise<void> {
    this.handover.close();
    return (this.#closing ??= this.#transport.close({ graceMs }));
  }

  /** See `ClientTransport.connectLocally`. */
  connect(target: string): Channel | undefined {
    return this.#transport.connectLocally?.(target);
  }

  /** See `OwnServer.accept`. */
  accept(socket: Socket): void {
    if (!this.isOpen || this.#transport.accept === undefined) socket.destroy();
    else this.#transport.accept(socket);
  }

  async #serveHttp(request: HttpRequest, isMonitor: boolean): Promise<HttpResponse | undefined> {
    if (this.#isPaused) return request.path === '/livez' ? text(200, 'ok') : text(503, 'this member is installing a snapshot: retry');
    for (const { handler, forMonitors } of this.#http) {
      const response = isMonitor && !forMonitors ? undefined : await handler(request);
      if (response !== undefined) return response;
    }
    return undefined;
  }
}
