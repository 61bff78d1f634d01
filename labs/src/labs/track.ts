// A track: one blank file, whose design is the reader's, and the stages that check it.
import type { Figure } from '../checks/property.ts';
import type { WriteLab } from './lab.ts';

export interface Track {
  /** Has the track's name, its blank file and its rules. It has no functions to remove, so the reader gets the file as it is. */
  readonly lab: WriteLab;
  /** All stages check the same file. */
  readonly stages: readonly WriteLab[];
  readonly chapter: string;
  /** The source file with the interface, which is part of the task. */
  readonly interfaceFile: string;
  /** The real code with which to compare a finished design. */
  readonly realFile: string;
  readonly costs?: Costs;
}

/** What is measured of a file that has passed all stages. */
export interface Costs {
  /** Its one property yields the figures, and its task describes the workload. */
  readonly lab: WriteLab;
  /** Returns the same figures for the model, in the same order. */
  readonly ofModel: () => Promise<readonly Figure[]>;
}
