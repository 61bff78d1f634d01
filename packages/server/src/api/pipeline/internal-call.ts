// The calls that a service makes on behalf of its own caller, as the legacy API, locks and elections do.
//
// They are classes because V8 allocates the getter of an object literal in its old generation, where it keeps the
// whole call alive until a full collection.
import type { ServerCall } from '@distrokv/grpc';
import type { Credentials } from '../../common/network/credentials.ts';

export type OuterCall = ServerCall & Credentials;

const NEVER_ABORTED = new AbortController().signal;

export class InternalCall implements Credentials {
  readonly metadata: OuterCall['metadata'];
  readonly peer: string;
  readonly peerCommonName: string | undefined;
  readonly isOwnProcess: boolean;
  readonly tracked: Credentials['tracked'];
  protected readonly outer: OuterCall;
  readonly #isCancellable: boolean;

  constructor(outer: OuterCall, isCancellable: boolean) {
    this.metadata = outer.metadata;
    this.peer = outer.peer;
    this.peerCommonName = outer.peerCommonName;
    this.isOwnProcess = outer.isOwnProcess === true;
    this.tracked = outer.tracked;
    this.outer = outer;
    this.#isCancellable = isCancellable;
  }

  get signal(): AbortSignal {
    return this.#isCancellable ? this.outer.signal : NEVER_ABORTED;
  }
}

/** A read whose values the outer call returns, so that they count toward the memory of reads until they have been sent. */
export class ForwardedRead extends InternalCall {
  readonly onRelease: ServerCall['onRelease'];

  constructor(outer: OuterCall) {
    super(outer, true);
    this.onRelease = outer.onRelease?.bind(outer);
  }

  get progress(): number | undefined {
    return this.outer.progress;
  }

  get unsentBytes(): number | undefined {
    return this.outer.unsentBytes;
  }

  reset(): void {
    this.outer.reset?.();
  }
}
