// The advice of a command with `--data-dir`, where there is no server to pass a flag to.

/** Returns how to raise a limit, as the end of a sentence such as "split it, or …". */
export function raiseWhileShared(option: 'maxRequestBytes' | 'maxTxnOps'): string {
  return `run the command while the application has the store open with { shared: true } and a higher ${option}`;
}

/**
 * Replaces the message of the refusal `feature-level-held`. A command that runs the store does not let it adopt newer file formats
 * (raise its feature level), so that the application's release can still open it.
 */
export const FEATURE_LEVEL_ADVICE: string =
  'this would raise the feature level of the store: stop any other command that has it open, such as dashboard or watch, ' +
  'or do it while the application has the store open with { shared: true }';
