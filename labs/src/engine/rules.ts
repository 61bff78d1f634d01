// The rules that an engine can break. The chapter has a table of them.
import { Broken } from '../checks/property.ts';

export type Rule =
  | 'Latest Value'
  | 'No Resurrection'
  | 'Scan Order'
  | 'Durability'
  | 'Integrity'
  | 'Recovery'
  | 'Bounded Open'
  | 'Bounded Memory'
  | 'Bounded Space'
  | 'Bounded Writes'
  | 'Bounded Reads'
  | 'Determinism'
  | 'Termination'
  | 'No Exceptions'
  | 'Interface';

interface Details extends ErrorOptions {
  /** The key that was read wrongly. */
  readonly key?: string;
  /** The lines that explain a failure which has no short history, such as a broken bound. */
  readonly evidence?: readonly string[];
}

export class Violation extends Broken {
  readonly rule: Rule;
  readonly key: string | undefined;
  readonly evidence: readonly string[] | undefined;

  constructor(rule: Rule, problem: string, details: Details = {}) {
    super(`${rule}: ${problem}`, details);
    this.rule = rule;
    this.key = details.key;
    this.evidence = details.evidence;
  }
}
