// The advice of a command with `--data-dir`, where there is no server to pass a flag to.

/** Completes "…, or" with the way to raise a limit. */
export function raiseWhileShared(option: 'maxRequestBytes' | 'maxTxnOps'): string {
  return `run the command while the application has the store open with { shared: true } and a higher ${option}`;
}

/** Stands in for the refusal `feature-level-held`. A command holds the level, so that the application can still open its store. */
export const FEATURE_LEVEL_ADVICE: string =
  'this would raise the feature level of the store: stop any other command that has it open, such as dashboard or watch, ' +
  'or do it while the application has the store open with { shared: true }';
