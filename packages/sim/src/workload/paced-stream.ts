// A long-lived stream whose client reads at its own pace, so that a slow client causes backpressure.
import type { CallOptions, ClientStream, GrpcError } from '@distrokv/grpc';
import type { Method } from '@distrokv/proto';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { failureOf } from './call-member.ts';

export type StreamMethod<Q, A> = Method<Q, A, 'bidi-stream' | 'server-stream'>;

export interface PacedStreamOptions<Q, A> {
  readonly world: World;
  readonly machine: Machine;
  readonly method: StreamMethod<Q, A>;
  /** By default, the stream has a new token of the workload's user. */
  readonly call?: CallOptions;
  /** Returns the time that the client takes to read the next response. */
  readonly readMs: () => number;
  readonly onResponse: (response: A) => void;
  /** Called when the stream breaks, or without an error when the member closes it. */
  readonly onEnd: (error: GrpcError | undefined) => void;
}

/** The constructor logs in if necessary, opens the stream, and keeps reading it in the background until it ends or is closed. */
export class PacedStream<Q, A> {
  readonly #options: PacedStreamOptions<Q, A>;
  /** The requests that wait for the login. */
  readonly #unsent: Q[] = [];
  #stream: ClientStream<Q, A> | undefined;
  #isClosed = false;

  constructor(options: PacedStreamOptions<Q, A>) {
    this.#options = options;
    options.world.spawn(async () => {
      const error = await this.#read().catch((failure: unknown) => failureOf(failure).error);
      if (!this.#isClosed) options.onEnd(error);
    });
  }

  send(request: Q): void {
    if (!this.#stream) return void this.#unsent.push(request);
    this.#stream.send(request);
    if (this.#options.method.kind === 'server-stream') this.#stream.finish();
  }

  /** Closes the stream from the client's side, without calling `onEnd`. */
  close(): void {
    this.#isClosed = true;
    this.#stream?.cancel();
  }

  async #read(): Promise<undefined> {
    const { world, machine, method, call, readMs, onResponse } = this.#options;
    const options = call ?? (await world.user.streamOptions(machine));
    if (this.#isClosed) return;
    this.#stream = machine.channel.stream(method, options);
    for (const request of this.#unsent.splice(0)) this.send(request);
    for await (const response of this.#stream.responses) {
      await world.sleep(readMs());
      if (this.#isClosed) return;
      onResponse(response);
    }
  }
}
