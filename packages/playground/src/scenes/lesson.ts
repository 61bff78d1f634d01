// A lesson is a built-in scene together with a question, its answer and playback settings. What its text says about
// the run needs a check in test-support/claims.ts.
import type { Scene } from '../scene.ts';

/** The text at the top of the page. */
export interface Heading {
  /** The URL fragment that links to the lesson. Changing it breaks shared links. */
  readonly name: string;
  readonly title: string;
  readonly question: string;
  /** Describes what is on screen and what to try. */
  readonly description: string;
  readonly answer?: string;
  /** Whether the storage engine panel starts expanded. */
  readonly showsStorage?: boolean;
}

/** An event that fills the whole timeline. Playback slows down for it, and pauses at its end. */
export interface CloseUp {
  readonly title: string;
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Lesson extends Heading {
  readonly answer: string;
  readonly scene: Scene;
  /** The initial position of the playhead. */
  readonly fromMs: number;
  /** In order of time. */
  readonly closeUps: readonly CloseUp[];
  /** The playback speed outside the close-ups, in simulated seconds per real second. */
  readonly speed: number;
}
