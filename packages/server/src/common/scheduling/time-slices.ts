// The time-slice scheduler, which runs long operations cooperatively so that they do not block the event loop.
//
// A member does all of its work on one event loop, including heartbeats. A range over millions of keys that ran to
// completion would delay them and could trigger an election. Long operations are therefore written as generators
// (`Steps`) that yield after each small unit of work, or yield a promise when they have to wait for I/O.
//
// A slice per operation would not be enough, because a hundred concurrent ranges would then block the loop for a
// hundred slices. All operations on one `Env` share a single scheduler instead, which grants three slices per
// event-loop iteration:
//
// 1. One for operations that arrive or finish their I/O between two runs of the scheduler.
// 2. One for those that found the first slice used up. A short read therefore never waits behind long ones.
// 3. One for the operations that have outlasted a slice. Each runs for a turn of `TURN_MS`, over several iterations.
//    Most ranges finish within one turn, so few half-built responses occupy memory at once.
//
// Within a queue, flows (users or connections) are served round-robin, and so are the operations of a flow.
//
// A write needs several iterations to be committed, so the length of a slice adds to its latency several times. A slice
// therefore lasts a fraction of what the rest of the iteration took, within bounds: it is short while other clients are
// quiet, and long operations do not starve on a busy loop.
//
// Encoding a response cannot be interrupted, so `throttleEncoding` limits it by bytes per iteration rather than by
// time. Scheduling is not preemptive: a single long step still blocks the loop.
import { FairQueue, isYieldForced } from '@distrokv/base';
import type { Env } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import type { Steps } from '@distrokv/mvcc';

/** How long a time slice may block the event loop. */
export const SLICE_MS = 5;
const MIN_SLICE_MS = 0.5;
const SLICE_FRACTION = 1 / 3;
const TURN_MS = 10;
/** The flow of the work that no client waits for. */
const BACKGROUND_FLOW = 'background';
/** How many bytes of responses may be encoded in one event-loop iteration. At least one response is always admitted. */
const BYTES_PER_ITERATION = 4 << 20;
/** Smaller responses are never delayed, and do not count toward the limit. */
const LARGE_RESPONSE_BYTES = 64 << 10;

/**
 * The caller that waits for an operation. Only long operations read `signal`, because a call creates its signal lazily.
 */
export interface Cancellable {
  readonly signal: AbortSignal;
}

/** Runs the member's own long operations, which share one flow. A client's go through `AdmissionController`. */
export function runInSlices<T>(env: Env, steps: Steps<T>, caller: Cancellable | undefined): Promise<T> {
  return schedulerOf(env).runAsync(steps, caller, () => BACKGROUND_FLOW);
}

const schedulers = new WeakMap<Env, SliceScheduler>();

export function schedulerOf(env: Env): SliceScheduler {
  let scheduler = schedulers.get(env);
  if (scheduler === undefined) schedulers.set(env, (scheduler = new SliceScheduler(env)));
  return scheduler;
}

/** Returns the flow of a caller. It is called only for work that may have to wait. */
type FlowOf<C> = (caller: C) => string;

/** A flow's turn at running its long operations. */
interface Turn {
  readonly flow: string;
  usedMs: number;
  /** The rest of the operation that was running when the last slice ended. */
  interrupted: (() => void) | undefined;
}

export class SliceScheduler {
  readonly #env: Env;
  readonly #short = new FairQueue<() => void>();
  readonly #long = new FairQueue<() => void>();
  #turn: Turn | undefined;
  #isRunningLong = false;
  #sliceMs = MIN_SLICE_MS;
  /** When the last run of the queue ended, if it left work for the next iteration. */
  #backlogSinceMs: number | undefined;
  /** When the current slice began. Undefined until a long operation has run in it. */
  #sliceStartMs: number | undefined;
  #isSliceExpired = false;
  /** The size of the responses admitted in this iteration. */
  #encodedBytes = 0;
  #isScheduled = false;

  constructor(env: Env) {
    this.#env = env;
  }

  /**
   * Runs `steps` in time slices. Returns or throws synchronously if the operation finishes in its first step. Stops, and
   * rejects with GrpcError `cancelled`, if the caller's signal aborts.
   */
  run<T, C extends Cancellable>(steps: Steps<T>, caller: C | undefined, flowOf: FlowOf<C>): T | Promise<T> {
    const first = this.#isSliceExpired || isYieldForced('admission') ? undefined : steps.next();
    if (first?.done === true) return first.value;
    return this.#runLong(steps, caller, caller === undefined ? BACKGROUND_FLOW : flowOf(caller), first);
  }

  /** Like `run`, but always returns a promise. */
  runAsync<T, C extends Cancellable>(steps: Steps<T>, caller: C | undefined, flowOf: FlowOf<C>): Promise<T> {
    try {
      return Promise.resolve(this.run(steps, caller, flowOf));
    } catch (error) {
      return Promise.reject(error as Error);
    }
  }

  /** Returns a promise to await before encoding a response of `bytes` bytes, or undefined if it may be encoded now. */
  throttleEncoding<C>(bytes: number, caller: C | undefined, flowOf: FlowOf<C>): Promise<void> | undefined {
    if (isYieldForced('admission')) return this.#env.timers.yield();
    if (bytes < LARGE_RESPONSE_BYTES) return undefined;
    this.#schedule();
    if (this.#short.size === 0 && this.#hasBudget) {
      this.#encodedBytes += bytes;
      return undefined;
    }
    return new Promise((resolve) => {
      this.#short.push(caller === undefined ? BACKGROUND_FLOW : flowOf(caller), () => {
        this.#encodedBytes += bytes;
        resolve();
      });
    });
  }

  /** `firstStep` is the result of the first step, if that has already run. */
  #runLong<T>(steps: Steps<T>, caller: Cancellable | undefined, flow: string, firstStep: StepOf<T> | undefined): Promise<T> {
    return new Promise((resolve, reject) => {
      const advance = (next: () => StepOf<T>): void => {
        try {
          let step = next();
          while (step.done !== true && step.value === undefined && this.#hasTimeLeft()) step = steps.next();
          if (step.done === true) resolve(step.value);
          else if (step.value === undefined) this.#interrupt(flow, () => resume(() => steps.next()));
          else
            step.value.then(
              () => this.#runOrEnqueue(flow, () => resume(() => steps.next())),
              // Let the generator handle the failure of the promise that it yielded.
              (error: unknown) => this.#runOrEnqueue(flow, () => resume(() => steps.throw(error))),
            );
        } catch (error) {
          reject(error as Error);
        }
      };
      const resume = (next: () => StepOf<T>): void => {
        if (caller?.signal.aborted !== true) return advance(next);
        steps.return(undefined as never); // Runs the generator's finally blocks.
        reject(new GrpcError('cancelled', 'context canceled', { isAnswer: true }));
      };
      if (firstStep === undefined) this.#enqueue(flow, () => resume(() => steps.next()));
      else advance(() => firstStep);
    });
  }

  #hasTimeLeft(): boolean {
    const nowMs = this.#env.clock.monotonicMs();
    this.#sliceStartMs ??= nowMs;
    this.#isSliceExpired = nowMs - this.#sliceStartMs >= this.#sliceMs || isYieldForced('slice');
    this.#schedule();
    return !this.#isSliceExpired;
  }

  get #hasBudget(): boolean {
    return !this.#isSliceExpired && this.#encodedBytes < BYTES_PER_ITERATION;
  }

  #runOrEnqueue(flow: string, work: () => void): void {
    if (this.#isSliceExpired) this.#enqueue(flow, work);
    else work();
  }

  #enqueue(flow: string, work: () => void): void {
    this.#short.push(flow, work);
    this.#schedule();
  }

  #interrupt(flow: string, rest: () => void): void {
    const turn = this.#isRunningLong ? this.#turn : undefined;
    if (turn?.flow === flow && turn.interrupted === undefined) turn.interrupted = rest;
    else this.#long.push(flow, rest);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#env.timers.defer(() => this.#runIteration());
  }

  #runIteration(): void {
    this.#isScheduled = false;
    const { clock } = this.#env;
    const startMs = clock.monotonicMs();
    const otherWorkMs = startMs - (this.#backlogSinceMs ?? startMs);
    const sliceMs = Math.min(SLICE_MS, Math.max(MIN_SLICE_MS, SLICE_FRACTION * otherWorkMs));
    this.#encodedBytes = 0;
    this.#beginSlice(startMs, sliceMs);
    while (this.#short.size > 0 && this.#hasBudget) {
      this.#short.next()?.();
      this.#hasTimeLeft();
    }
    this.#runTurns(sliceMs);
    this.#beginSlice(undefined, MIN_SLICE_MS);
    const hasBacklog = this.#short.size + this.#long.size > 0 || this.#turn !== undefined;
    this.#backlogSinceMs = hasBacklog ? clock.monotonicMs() : undefined;
    if (hasBacklog) this.#schedule();
  }

  /** Gives one slice to the long operations. */
  #runTurns(sliceMs: number): void {
    const { clock } = this.#env;
    this.#beginSlice(undefined, sliceMs);
    this.#isRunningLong = true;
    while (!this.#isSliceExpired) {
      const flow = this.#turn?.flow ?? this.#long.current;
      if (flow === undefined) break;
      const turn = (this.#turn ??= { flow, usedMs: 0, interrupted: undefined });
      const work = turn.interrupted ?? this.#long.shift(flow);
      const startMs = clock.monotonicMs();
      this.#sliceStartMs ??= startMs;
      turn.interrupted = undefined;
      work?.();
      this.#hasTimeLeft();
      turn.usedMs += clock.monotonicMs() - startMs;
      if (work === undefined || turn.usedMs >= TURN_MS || isYieldForced('slice')) this.#endTurn(turn);
    }
    this.#isRunningLong = false;
  }

  #endTurn({ flow, interrupted }: Turn): void {
    if (interrupted !== undefined) this.#long.push(flow, interrupted);
    this.#long.endTurn(flow);
    this.#turn = undefined;
  }

  #beginSlice(nowMs: number | undefined, sliceMs: number): void {
    this.#sliceMs = sliceMs;
    this.#sliceStartMs = nowMs;
    this.#isSliceExpired = false;
  }
}

type StepOf<T> = ReturnType<Steps<T>['next']>;
