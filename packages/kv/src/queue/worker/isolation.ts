// Runs a job that may be killing its process while no other job of the same store runs, so that the next crash can be
// attributed to it. It works like a readers-writer lock across all workers of the store, with one difference: both the
// wait and the hold are limited in time. A job may be waiting for another job, and must not block that job forever.
//
// Such a job is called a suspect, and the time for which it holds back the other jobs is its turn. Suspects take their turns in order.
// Repeated restarts make suspects of many jobs at once, so between two turns, other jobs may run for as long as the last turn took.
import { CancelScope } from '../../common/cancel-scope.ts';
import type { Session } from '../../session/session.ts';
import { Wakeup } from './wakeup.ts';

const isolations = new WeakMap<Session, Isolation>();

export class Isolation {
  /** Called when `isActive` becomes false. Each worker has one entry. */
  readonly listeners: Set<() => void> = new Set();
  readonly #session: Session;
  readonly #drained: Wakeup;
  /** The jobs of the store between their claim and their acknowledgement. */
  #inFlight = 0;
  /** The suspects that are waiting for their turn, or having it. */
  #suspects = 0;
  /** The suspects whose turn has begun. */
  #holders = 0;
  /** How long the last turn held back other jobs. */
  #lastTurnMs = 0;
  /** Resolves when the last suspect has had its turn. It is no `Mutex`, because a suspect whose worker stops leaves the line at once. */
  #tail: Promise<void> = Promise.resolve();

  static of(session: Session): Isolation {
    if (!isolations.has(session)) isolations.set(session, new Isolation(session));
    return isolations.get(session) as Isolation;
  }

  private constructor(session: Session) {
    this.#session = session;
    this.#drained = new Wakeup(session.env.timers);
  }

  /** Whether a suspect runs or is about to run. Workers must not take jobs meanwhile. */
  get isActive(): boolean {
    return this.#holders > 0;
  }

  /** A worker calls this before it claims any job, and `leave` after it has acknowledged that job. */
  enter(): void {
    this.#inFlight++;
  }

  leave(): void {
    if (--this.#inFlight === 0) this.#drained.notify();
  }

  /**
   * Waits for earlier suspects, and then for at most `limitMs` until no other job is in flight. The caller must have
   * entered. Other jobs are held back until the result is disposed of, or for another `limitMs`.
   */
  async isolate(limitMs: number, signal: AbortSignal): Promise<Disposable> {
    const { timers, clock } = this.#session.env;
    const turn = new CancelScope(timers);
    const previous = this.#tail;
    const isQueued = this.#suspects++ > 0;
    this.#tail = previous.then(() => turn.whenAborted);
    // A waiting suspect does not count as in flight, or it would wait for itself.
    this.leave();
    using stopping = new CancelScope(timers, signal);
    if (isQueued) {
      await Promise.race([previous, stopping.whenAborted]);
      // No turn is active here, so the workers take other jobs again. Those get their share of time before this turn begins.
      await timers.yield();
      await this.#drain(this.#lastTurnMs, stopping);
    }
    this.#holders++;
    const startedMs = clock.monotonicMs();
    void turn.whenAborted.then(() => this.#endTurn(clock.monotonicMs() - startedMs));
    await this.#drain(limitMs, stopping);
    this.enter();
    turn.abortAfter(limitMs);
    return { [Symbol.dispose]: () => turn.abortAfter(0) };
  }

  /** Waits for at most `limitMs` until no job is in flight. */
  async #drain(limitMs: number, stopping: CancelScope): Promise<void> {
    const { clock } = this.#session.env;
    const deadlineMs = clock.monotonicMs() + limitMs;
    while (this.#inFlight > 0 && !stopping.signal.aborted && clock.monotonicMs() < deadlineMs) {
      await Promise.race([this.#drained.wait(deadlineMs - clock.monotonicMs()), stopping.whenAborted]);
      this.#drained.notify();
    }
  }

  #endTurn(elapsedMs: number): void {
    this.#lastTurnMs = elapsedMs;
    this.#suspects--;
    if (--this.#holders === 0) for (const listener of this.listeners) listener();
  }
}
