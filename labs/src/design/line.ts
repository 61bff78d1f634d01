// One line of the history of a run.

/**
 * A run that stalls has thousands of steps, of which a report shows few, so a line is put into words only on demand.
 */
export class Line {
  readonly describe: () => string;
  readonly kind: 'note' | 'start' | 'time' | 'message' | 'event';
  /** The position of its step in the record, if it describes one. */
  readonly at: number | undefined;
  /** The sender and the receiver of a message. */
  members: readonly number[] = [];
  readonly effects: string[] = [];

  constructor(kind: Line['kind'], describe: () => string, at?: number) {
    this.kind = kind;
    this.describe = describe;
    this.at = at;
  }

  /** Whether it is no fault, and changed no term, leader, log or state machine. */
  get isRoutine(): boolean {
    return this.kind !== 'note' && this.kind !== 'event' && this.effects.length === 0;
  }

  get text(): string {
    return this.effects.length === 0 ? this.describe() : `${this.describe()} => ${this.effects.join(', ')}`;
  }
}
