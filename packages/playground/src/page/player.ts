// Playback state. The player moves the playhead and asks the worker to simulate far enough to stay ahead of it.
//
// The player shows either a *scene*, which the worker simulates only as far as it is asked to, or the *replay* of a recording file,
// which the worker runs to its end. A *lesson* is a built-in scene. It guides the playback by slowing down for its *close-ups*, which
// are short spans such as an election, and by pausing at the end of each.
import type { Fault, CheckResult, RecordingFile } from '@distrokv/sim';
import type { Scene } from '../scene.ts';
import type { FaultPhase, Update, Command } from '../world/protocol.ts';
import { Recording } from '../recording.ts';
import type { CloseUp, Lesson } from '../scenes/lesson.ts';
import { closeUpsOf } from './close-ups.ts';

/**
 * The playback speed ranges from 1 / MAX_SPEED to MAX_SPEED times real time. The maximum means "as fast as possible".
 */
export const MAX_SPEED = 1000;
/** The timeline shows as much simulated time as plays in this many real seconds. */
const WINDOW_SECONDS = 6;
const MIN_WINDOW_MS = 40;
const MAX_WINDOW_MS = 20_000;
/** How far the simulation runs ahead of the playhead, in real time, so that playback is smooth. */
const LOOKAHEAD_MS = 60;
/** The playhead counts as being in the past if it trails the simulation by more than this many lookaheads, and by `MIN_PAST_MS`. */
const PAST_LOOKAHEADS = 3;
const MIN_PAST_MS = 25;
/** A shared scene starts `leadMs` before its last fault or, if it has none, before `defaultMs`. */
const SHARED_SCENE = { leadMs: 200, defaultMs: 2000, speed: 0.1 } as const;
/** `actualSpeed` is a moving average over about this much real time. */
const SPEED_AVERAGE_MS = 500;
/** A step that finds no next event asks for this much more simulated time, and tries again when it has arrived. */
const STEP_SEARCH_MS = 20;

export interface PlayerOptions {
  readonly send: (command: Command) => void;
  readonly onChange: () => void;
}

export class Player {
  readonly recording: Recording = new Recording();
  readonly #options: PlayerOptions;
  /** Undefined during a replay. */
  scene: Scene | undefined;
  checkResult: CheckResult = { violation: undefined, writes: 0, reads: 0 };
  /** The error that stopped the worker, if any. */
  error: string | undefined;
  isPlaying = false;
  /** Simulated seconds per real second. */
  speed = 1;
  /** The measured speed, which is lower than `speed` when the simulation cannot keep up. */
  actualSpeed = 1;
  /** The playhead: the simulated time that the page shows. */
  atMs = 0;
  /** How far the simulation has run. */
  simulatedMs = 0;
  /** The part of a finished replay that accepts faults. */
  #faultPhase: FaultPhase | undefined;
  /** The features that keep the current recording file from running in a browser. */
  #nodeFeatures: readonly string[] | undefined;
  /** Whether the replay is of a lab, which is an exercise of the course that has run the reader's own code. */
  #isLab = false;
  /** Whether a replay has reached its end. */
  isComplete = false;
  /** The simulated time up to which the worker has been asked to run. */
  #requestedMs = 0;
  /** Whether a step is waiting for the simulation to produce the next event. */
  #isStepping = false;
  #lesson: Pick<Lesson, 'fromMs' | 'speed' | 'closeUps'> | undefined;
  /** Whether the lesson sets the speed. That ends when the user chooses one. */
  #isGuided = false;
  /** The time of the user's earliest fault. */
  #changedMs = Infinity;
  #hasOwnFaults = false;
  /** Opens the run again, as it was before the user's faults. */
  #reopen: (() => void) | undefined;
  /**
   * The worker answers each command that changes the run with a `rewind`, which says from when on the recording is void, and later with
   * the events of the changed run. This counts the rewinds that have not arrived yet.
   */
  #awaitedRewinds = 0;
  #isAwaitingChange = false;
  /** Until the worker has begun the run that was opened last, its updates belong to the one before. */
  #isOpening = false;

  constructor(options: PlayerOptions) {
    this.#options = options;
  }

  get windowMs(): number {
    return Math.min(MAX_WINDOW_MS, Math.max(MIN_WINDOW_MS, WINDOW_SECONDS * 1000 * this.speed));
  }

  get closeUps(): readonly CloseUp[] {
    return this.#lesson === undefined ? [] : closeUpsOf(this.#lesson.closeUps, this.recording, this.#changedMs);
  }

  /** The close-up that is playing, or has just ended. */
  get closeUp(): CloseUp | undefined {
    return this.#isGuided ? this.closeUps.find(({ fromMs, toMs }) => this.atMs >= fromMs && this.atMs <= toMs) : undefined;
  }

  get isInPast(): boolean {
    return this.atMs < this.simulatedMs - Math.max(MIN_PAST_MS, PAST_LOOKAHEADS * LOOKAHEAD_MS * this.speed);
  }

  /** Whether the recording still lacks the effect of the latest fault, for which the worker may have to repeat the whole run. */
  get isAwaitingChange(): boolean {
    return this.#isAwaitingChange;
  }

  /** Whether a fault can be injected at the playhead. */
  get isEditable(): boolean {
    return this.scene !== undefined || (this.isComplete && this.readOnlyReason === undefined);
  }

  /** Explains why a finished replay accepts no fault at the playhead. */
  get readOnlyReason(): string | undefined {
    if (!this.isComplete) return undefined;
    if (this.#isLab) return 'Faults cannot be injected, because this is a recording of your code. Edit the code, and run the lab again.';
    if (this.#faultPhase === undefined)
      return `Faults cannot be injected, because a browser cannot run these features: ${this.#nodeFeatures?.join(', ')}. To inject faults, record the seed with --features none.`;
    const { fromMs, toMs } = this.#faultPhase;
    if (this.atMs >= fromMs && Math.ceil(this.atMs) <= toMs) return undefined;
    return `Faults can be injected from ${(fromMs / 1000).toFixed(3)} s to ${(toMs / 1000).toFixed(3)} s, when the simulator starts to heal the cluster.`;
  }

  /** Must be called when the worker is replaced, because the new one answers none of the earlier commands. */
  forgetCommands(): void {
    this.#awaitedRewinds = 0;
    this.#isOpening = false;
  }

  /** Stops playback and discards the recording. */
  close(): void {
    this.recording.truncateAfter(-1);
    this.error = this.scene = this.#lesson = this.#reopen = undefined;
    this.#isGuided = this.#hasOwnFaults = false;
    this.#changedMs = Infinity;
    this.isComplete = false;
    this.simulatedMs = this.atMs = 0;
    this.checkResult = { violation: undefined, writes: 0, reads: 0 };
    this.play(false);
  }

  /** Runs a scene from its beginning and places the playhead at `fromMs`. */
  open(scene: Scene, fromMs: number): void {
    this.close();
    this.scene = scene;
    this.#requestedMs = Math.ceil(fromMs);
    this.atMs = fromMs;
    this.#change({ kind: 'open', scene, toMs: this.#requestedMs });
  }

  openLesson(lesson: Lesson): void {
    this.open(lesson.scene, lesson.fromMs);
    this.#lesson = lesson;
    this.#reopen = () => this.openLesson(lesson);
    this.restart();
    this.play(true);
  }

  /** Plays the scene of a link from just before its last fault, with a close-up of every election. */
  openShared(scene: Scene): void {
    this.open(scene, Math.max(0, (scene.faults.at(-1)?.atMs ?? SHARED_SCENE.defaultMs) - SHARED_SCENE.leadMs));
    this.#lesson = { fromMs: 0, speed: SHARED_SCENE.speed, closeUps: [] };
    this.#changedMs = 0;
    this.#reopen = () => this.openShared(scene);
    this.#guideFrom(this.atMs);
    this.play(true);
  }

  /** Goes back to the beginning, and drops the user's faults. */
  restart(): void {
    if (this.#hasOwnFaults) {
      const { isPlaying } = this;
      this.#reopen?.();
      this.play(isPlaying);
    }
    if (this.#lesson === undefined) this.goTo(0);
    else this.#guideFrom(this.#lesson.fromMs);
  }

  /** Pauses at the end of a close-up, where all of it is on the timeline. */
  show({ toMs }: CloseUp): void {
    this.#guideFrom(toMs);
    this.play(false);
  }

  chooseSpeed(speed: number): void {
    this.#isGuided = false;
    this.speed = speed;
    this.play(this.isPlaying);
  }

  /** Replays a simulator run to its end. The playhead of a lab's run starts at its failure. */
  openRecordingFile(file: RecordingFile): void {
    this.close();
    this.#nodeFeatures = file.run?.nodeFeatures;
    this.#isLab = file.lab !== undefined;
    this.atMs = file.lab?.failedAtMs ?? 0;
    this.#requestedMs = Infinity;
    this.#reopen = () => this.openRecordingFile(file);
    this.#change({ kind: 'replay', file });
  }

  /**
   * Injects a fault at the playhead. If the playhead is in the past, everything after it is discarded and simulated
   * again.
   */
  inject(fault: Fault): void {
    if (!this.isEditable) return;
    const isPausedByCloseUp = this.closeUp?.toMs === this.atMs;
    this.#changedMs = Math.min(this.#changedMs, this.atMs);
    const isNow = this.scene !== undefined && this.isPlaying && !this.isInPast;
    // A fault happens at a whole millisecond, and shows only if the playhead is there too.
    const atMs = (this.atMs = Math.ceil(this.atMs));
    // A replay runs to its end without further commands.
    if (this.scene) this.#requestedMs = atMs;
    this.isComplete = false;
    this.#hasOwnFaults = true;
    this.#change({ kind: isNow ? 'inject-now' : 'inject', fault: { ...fault, atMs } });
    // The user did not ask for the pause at the end of a close-up, and wants to see what the fault does.
    if (isPausedByCloseUp) this.play(true);
  }

  /** Applies an update from the worker. */
  receive(update: Update): void {
    if (update.kind === 'rewind') this.#awaitedRewinds--;
    // A run that has been opened begins with a rewind to -1. Events and other rewinds before that belong to the previous run.
    if (this.#isOpening && (update.kind === 'events' || (update.kind === 'rewind' && update.atMs >= 0))) return;
    if (update.kind === 'error') {
      this.error = update.message;
      this.isPlaying = this.#isAwaitingChange = false;
    } else if (update.kind === 'write-trace') {
      this.recording.add(update.events);
    } else if (update.kind === 'rewind') {
      this.recording.truncateAfter(update.atMs);
      this.#isOpening = false;
      this.scene = update.scene;
      this.simulatedMs = Math.max(0, Math.min(this.simulatedMs, update.atMs));
    } else {
      this.recording.add(update.events);
      if (this.#awaitedRewinds <= 0) this.#isAwaitingChange = false;
      this.simulatedMs = update.nowMs;
      this.checkResult = update.checkResult;
      this.isComplete = update.isEnd === true;
      this.#faultPhase = update.faultPhase;
      if (this.#isStepping) this.step();
    }
    this.#options.onChange();
  }

  /** Advances playback by `elapsedMs` of real time. */
  tick(elapsedMs: number): void {
    if (!this.isPlaying || elapsedMs <= 0) return;
    const before = this.atMs;
    // The simulation has not reached the playhead yet.
    if (this.simulatedMs < Math.floor(before)) return;
    const targetMs = before + elapsedMs * this.speed;
    this.#run(targetMs + LOOKAHEAD_MS * this.speed);
    // The playhead does not pass the simulation, nor the next edge of a close-up: the speed changes at its start, and playback pauses
    // at its end.
    const next = this.#isGuided ? this.closeUps.find(({ toMs }) => toMs > before) : undefined;
    const edgeMs = next === undefined ? Infinity : next.fromMs > before ? next.fromMs : next.toMs;
    this.atMs = Math.max(before, Math.min(targetMs, this.simulatedMs, edgeMs));
    const speed = (this.atMs - before) / elapsedMs;
    this.actualSpeed += (speed - this.actualSpeed) * Math.min(1, elapsedMs / SPEED_AVERAGE_MS);
    if (this.atMs === next?.toMs) this.isPlaying = false;
    this.#pace();
    this.#options.onChange();
  }

  play(isPlaying: boolean): void {
    this.isPlaying = isPlaying;
    this.#isStepping = false;
    this.actualSpeed = this.speed;
    this.#options.onChange();
  }

  goTo(ms: number): void {
    this.atMs = Math.max(0, Math.min(ms, this.simulatedMs));
    this.#options.onChange();
  }

  /** Moves the playhead to the next event that changes the view. */
  step(): void {
    this.isPlaying = false;
    const next = this.recording.nextAfter(this.atMs);
    this.#isStepping = next === undefined;
    if (next === undefined) this.#run(this.simulatedMs + STEP_SEARCH_MS);
    else this.atMs = next;
    this.#options.onChange();
  }

  stepBack(): void {
    this.isPlaying = false;
    this.#isStepping = false;
    this.goTo(this.recording.lastBefore(this.atMs) ?? 0);
  }

  /** Sends a command that opens a run or changes it. */
  #change(command: Command): void {
    this.#awaitedRewinds++;
    this.#isAwaitingChange = true;
    this.#isOpening ||= command.kind === 'open' || command.kind === 'replay';
    this.#options.send(command);
    this.#options.onChange();
  }

  /** Moves the playhead, and lets the lesson set the speed from there on. */
  #guideFrom(ms: number): void {
    this.#isGuided = true;
    this.atMs = ms;
    this.#run(ms);
    this.#pace();
    this.#options.onChange();
  }

  /** Sets the speed of a guided playback. A close-up plays at the speed at which it exactly fills the timeline. */
  #pace(): void {
    if (!this.#isGuided || this.#lesson === undefined) return;
    const { closeUp } = this;
    const speed = closeUp === undefined ? this.#lesson.speed : (closeUp.toMs - closeUp.fromMs) / (WINDOW_SECONDS * 1000);
    if (speed !== this.speed) this.speed = this.actualSpeed = speed;
  }

  /** Asks the worker to simulate up to `toMs`, unless it has already been asked to. */
  #run(toMs: number): void {
    const requestedMs = Math.ceil(toMs);
    if (requestedMs <= this.#requestedMs) return;
    this.#requestedMs = requestedMs;
    this.#options.send({ kind: 'run', toMs: requestedMs });
  }
}
