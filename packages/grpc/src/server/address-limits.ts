// Abuse limits shared by all connections from one address.
//
// A per-connection limit does not stop an attacker who reconnects or opens many connections. Frames that cost the
// server work without making progress (see abuse-limiter.ts in `http2`) are therefore also charged to a token bucket
// for the address. When half of it is spent, the address is throttled: its new connections are admitted at a fixed rate
// and start with few tokens. When it is empty, each such frame costs its connection more.
//
// Well-behaved clients are unaffected, except that one which shares an address with an attacker waits briefly to
// connect.
import type { Socket, SocketEvents, Timer, Timers } from '@distrokv/env';
import type { SharedAbuseLimiter } from '@distrokv/http2';
import type { AddressLimits, ReadThrottle } from '../types/server.ts';

const defaults: Required<AddressLimits> = {
  nuisanceBurst: 10_000,
  nuisancePerSecond: 1000,
  cancellationBurst: 100_000,
  cancellationsPerSecond: 5000,
  connectionsPerSecond: 100,
  maxWaiting: 1000,
};
/**
 * The tokens that a new connection from a throttled address starts with: enough for the handshake and an occasional
 * cancellation.
 */
const THROTTLED_INITIAL_TOKENS = 16;
/** The tokens that a frame costs its connection when the address's bucket is empty. */
const EXHAUSTED_FRAME_COST = 10;
/**
 * The number of unproductive frames that an address may send per event-loop iteration, once it has spent that many
 * tokens. Further input is deferred so that other clients are served in between. Spending the whole bucket at once
 * would block the event loop for 100 ms.
 */
const FRAMES_PER_ITERATION = 500;
/** The maximum number of addresses that are tracked while they have no connections. */
const MAX_IDLE_ADDRESSES = 10_000;

export type Admit = (socket: Socket, address: AddressState) => void;

export class AddressLimiter {
  readonly #limits: Required<AddressLimits>;
  readonly #timers: Timers;
  readonly #admit: Admit;
  readonly #addresses = new Map<string, AddressState>();

  /** `admit` is called for each admitted socket, immediately or after it has waited in the admission queue. */
  constructor(limits: AddressLimits | undefined, timers: Timers, admit: Admit) {
    this.#limits = { ...defaults, ...limits };
    this.#timers = timers;
    this.#admit = admit;
  }

  accept(socket: Socket): void {
    const key = addressOf(socket.remote);
    let address = this.#addresses.get(key);
    if (address === undefined) this.#addresses.set(key, (address = new AddressState(this.#limits, this.#timers, this.#admit)));
    address.accept(socket);
  }

  /** Refills every address's buckets and evicts idle addresses. */
  tick(elapsedMs: number): void {
    let idle = 0;
    for (const [key, address] of this.#addresses) {
      address.refill(elapsedMs);
      if (address.connections > 0) continue;
      // An idle address is tracked until its buckets have refilled. Beyond the limit, the newest are evicted.
      if (address.isFullyRefilled || ++idle > MAX_IDLE_ADDRESSES) this.#addresses.delete(key);
    }
  }

  close(): void {
    for (const address of this.#addresses.values()) address.close();
  }
}

/** The token buckets and the admission queue of one address. */
export class AddressState implements SharedAbuseLimiter, ReadThrottle {
  readonly #limits: Required<AddressLimits>;
  readonly #timers: Timers;
  readonly #admit: Admit;
  #tokens: number;
  /** The remaining allowance for cancelled and refused calls. */
  #cancellations: number;
  /**
   * Set when the bucket drops below half and cleared only when it is full again. The hysteresis keeps a sustained
   * attack throttled.
   */
  #isThrottled = false;
  #framesThisIteration = 0;
  #deferred: (() => void)[] = [];
  #waiting = new Set<WaitingConnection>();
  #admissionTimer: Timer | undefined;
  /** The number of open connections, including those waiting for admission. */
  connections = 0;

  constructor(limits: Required<AddressLimits>, timers: Timers, admit: Admit) {
    this.#limits = limits;
    this.#timers = timers;
    this.#admit = admit;
    this.#tokens = limits.nuisanceBurst;
    this.#cancellations = limits.cancellationBurst;
  }

  /** Whether the state equals that of a new address, so that it can be discarded. */
  get isFullyRefilled(): boolean {
    return this.#tokens === this.#limits.nuisanceBurst && this.#cancellations === this.#limits.cancellationBurst;
  }

  get firstTokens(): number {
    return this.#isThrottled ? THROTTLED_INITIAL_TOKENS : Infinity;
  }

  get mustWait(): boolean {
    if (this.#framesThisIteration < FRAMES_PER_ITERATION) return false;
    const { nuisanceBurst, cancellationBurst } = this.#limits;
    return this.#tokens < nuisanceBurst - FRAMES_PER_ITERATION || this.#cancellations < cancellationBurst - FRAMES_PER_ITERATION;
  }

  defer(run: () => void): void {
    this.#deferred.push(run);
  }

  excuse(): boolean {
    if (this.#isThrottled || this.#cancellations < 1) return false;
    this.#cancellations--;
    this.#countFrame();
    return true;
  }

  take(): number {
    this.#countFrame();
    if (this.#tokens < 1) return EXHAUSTED_FRAME_COST;
    this.#tokens--;
    if (this.#tokens < this.#limits.nuisanceBurst / 2) this.#isThrottled = true;
    return 1;
  }

  earn(tokens: number): void {
    this.#tokens = Math.min(this.#limits.nuisanceBurst, this.#tokens + tokens);
    if (this.#tokens === this.#limits.nuisanceBurst) this.#isThrottled = false;
  }

  #countFrame(): void {
    if (this.#framesThisIteration++ === 0) this.#timers.defer(() => this.#runDeferred());
  }

  #runDeferred(): void {
    this.#framesThisIteration = 0;
    const deferred = this.#deferred;
    this.#deferred = [];
    let at = 0;
    while (at < deferred.length && !this.mustWait) (deferred[at++] as () => void)();
    // Callbacks that were deferred during this loop go behind those that have waited longer.
    if (at < deferred.length) this.#deferred = [...deferred.slice(at), ...this.#deferred];
  }

  refill(elapsedMs: number): void {
    const { nuisancePerSecond, cancellationBurst, cancellationsPerSecond } = this.#limits;
    this.earn((elapsedMs * nuisancePerSecond) / 1000);
    this.#cancellations = Math.min(cancellationBurst, this.#cancellations + (elapsedMs * cancellationsPerSecond) / 1000);
  }

  accept(socket: Socket): void {
    if (!this.#isThrottled && this.#waiting.size === 0) {
      this.connections++;
      this.#admit(socket, this);
    } else if (this.#waiting.size >= this.#limits.maxWaiting) socket.destroy();
    else {
      this.connections++;
      this.#waiting.add(new WaitingConnection(socket, (waiting) => this.#onWaiterClosed(waiting)));
      this.#admissionTimer ??= this.#timers.every(1000 / this.#limits.connectionsPerSecond, () => this.#admitNext());
    }
  }

  /** Records that a connection has closed or is no longer counted. */
  release(): void {
    this.connections--;
  }

  close(): void {
    for (const { socket } of this.#waiting) socket.destroy();
    this.#waiting.clear();
    this.#admissionTimer?.cancel();
  }

  #admitNext(): void {
    for (const waiting of this.#waiting) {
      this.#waiting.delete(waiting);
      this.#admit(waiting.socket, this);
      waiting.socket.resume();
      break;
    }
    if (this.#waiting.size > 0) return;
    this.#admissionTimer?.cancel();
    this.#admissionTimer = undefined;
  }

  #onWaiterClosed(waiting: WaitingConnection): void {
    if (this.#waiting.delete(waiting)) this.release();
  }
}

/** A connection in the admission queue. Its socket stays paused. */
class WaitingConnection implements SocketEvents {
  readonly socket: Socket;
  readonly #onClosed: (waiting: WaitingConnection) => void;

  constructor(socket: Socket, onClosed: (waiting: WaitingConnection) => void) {
    this.socket = socket;
    this.#onClosed = onClosed;
    socket.open(this);
    socket.pause();
  }

  onData(): void {
    // The socket was paused before any data could arrive. If some is delivered anyway, it is lost, so the connection is
    // unusable.
    this.socket.destroy();
  }

  onDrain(): void {
    // Nothing has been written.
  }

  onEnd(): void {
    this.socket.destroy();
  }

  onClose(): void {
    this.#onClosed(this);
  }
}

/**
 * Returns the key that limits are tracked under: the IPv4 address, or the /64 prefix of an IPv6 address, because one
 * host can use any number of addresses within its prefix.
 */
export function addressOf(remote: string): string {
  const ipv6 = /^\[([^\]]*)\]/.exec(remote)?.[1];
  if (ipv6 === undefined) return remote.slice(0, remote.lastIndexOf(':'));
  const [head = '', tail] = ipv6.split('::');
  const front = head === '' ? [] : head.split(':');
  const back = tail === undefined || tail === '' ? [] : tail.split(':');
  const groups = tail === undefined ? front : [...front, ...Array.from({ length: 8 - front.length - back.length }, () => '0'), ...back];
  return `${groups.slice(0, 4).join(':')}::/64`;
}
