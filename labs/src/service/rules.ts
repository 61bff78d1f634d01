// The rules that a service, or the Raft under it, can break.
import { messageOf } from '@distrokv/base';
import { Broken } from '../checks/property.ts';

/** What each rule demands, for the headline of a report. */
const RULES = {
  Linearizability: 'every call takes effect at one moment between its start and its response',
  'Exactly Once': 'a write that is sent again takes effect once, and gets its first result',
  Progress: 'the leader of a connected majority responds to every call in time',
  'Data in the Store': 'every member keeps its keys and values in its store',
  'Bounded State': 'the log, the snapshots and the store do not grow with the number of calls',
  'Bounded Traffic': 'a service proposes only a few commands for each call',
  Determinism: 'a service depends only on its own inputs',
  'No Exceptions': 'no method of a service throws',
  Interface: 'a service has the methods that the stage needs, and passes what the interface says',
  Raft: 'it must keep the rules of chapter 14. This failure is in the Raft, and not in your service',
} as const;

export type Rule = keyof typeof RULES;

export class Violation extends Broken {
  readonly rule: Rule;
  readonly demand: string;

  constructor(rule: Rule, problem: string, options?: ErrorOptions) {
    super(`${rule}: ${problem}`, options);
    this.rule = rule;
    this.demand = RULES[rule];
  }
}

/**
 * Keeps the first violation of a run. A violation is thrown through the reader's code, which may catch it or turn it
 * into another error, and an error of the Raft passes through the service.
 */
export class Referee {
  #first: Violation | undefined;

  fail(rule: Rule, problem: string, options?: ErrorOptions): never {
    throw (this.#first ??= new Violation(rule, problem, options));
  }

  /** Calls the reader's code. If that throws, it has broken `rule`. */
  call<T>(rule: Rule, who: string, work: () => T): T {
    let result: T;
    try {
      result = work();
    } catch (cause) {
      if (cause instanceof Crash) throw cause;
      this.fail(rule, `${who} threw ${cause instanceof Error ? cause.name : 'the value'}: ${messageOf(cause)}`, { cause });
    }
    if (this.#first !== undefined) throw this.#first;
    return result;
  }
}

/** Unwinds the stack of a member that crashes in the middle of a method. */
export class Crash extends Error {}
