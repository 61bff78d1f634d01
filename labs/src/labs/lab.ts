// What a lab consists of. labs/README.md explains how to add one.
import type { Property } from '../checks/property.ts';

interface Exercise {
  /** The argument of `npm run lab`. It also names the reader's directory, so it must not change. */
  readonly name: string;
  readonly title: string;
  /** The contract of a "write it" lab, or the symptom of a bug. It is plain text of at most 100 columns. */
  readonly task: string;
  /** From a nudge to nearly the answer. */
  readonly hints: readonly string[];
  /** Loads the checks, simplest first. They import the code under test, so only the check's own process calls this. */
  readonly properties: () => Promise<readonly Property[]>;
}

/** The reader writes the bodies of functions. */
export interface WriteLab extends Exercise {
  readonly kind: 'write';
  readonly file: string;
  readonly functions: readonly string[];
  /** The first function keeps its lines before the one that contains this text. */
  readonly from?: string;
}

export type Replacement = readonly [find: string, replace: string];

/** Replacements within one function. Each text to find must occur there exactly once, with any whitespace. */
export interface Patch {
  readonly file: string;
  readonly function: string;
  readonly edits: readonly Replacement[];
  /** Replacements in the rest of the file. They remove what would point at a bug, such as a method that it leaves unused. */
  readonly elsewhere?: readonly Replacement[];
}

/** The reader finds and repairs a bug. */
export interface BugLab extends Exercise {
  readonly kind: 'bug';
  /** The files to search, which belong to one package. */
  readonly files: readonly string[];
  readonly bug: Patch;
  /** Shown with the solution. */
  readonly explanation: string;
}

export type Lab = WriteLab | BugLab;

/** Maps the paths of source files to their text. */
export type Sources = ReadonlyMap<string, string>;

export function filesOf(lab: Lab): readonly string[] {
  return lab.kind === 'write' ? [lab.file] : lab.files;
}
