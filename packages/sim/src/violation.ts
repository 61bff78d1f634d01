// The error that reports a violated guarantee, and the names of the checkers that can raise it. `held` is the checker
// of client-side locks, semaphores and queues; `line` is the checker of the Lock and Election services.
export type CheckerName =
  | 'access'
  | 'audit'
  | 'backup'
  | 'derived-state'
  | 'durability'
  | 'exactly-once'
  | 'fairness'
  | 'revocation'
  | 'history'
  | 'feature-level'
  | 'rate-limit'
  | 'membership'
  | 'readiness'
  | 'held'
  | 'line'
  | 'raft'
  | 'records'
  | 'repair'
  | 'space'
  | 'sweep'
  | 'roles'
  | 'order'
  | 'watch'
  | 'lease'
  | 'linearizability'
  | 'replicas'
  | 'liveness'
  | 'fail-stop'
  | 'simulator';

/**
 * A violation of a safety or liveness guarantee. `judge` names the checker that detected it, and also prefixes the
 * message.
 */
export class Violation extends Error {
  override readonly name = 'Violation';
  readonly judge: CheckerName;

  constructor(judge: CheckerName, message: string, options?: ErrorOptions) {
    super(`${judge}: ${message}`, options);
    this.judge = judge;
  }
}
