// Replaces the advice in a server's error that makes no sense with `--data-dir`, where there is no server to pass a flag to.

const whileShared = (option: string): string =>
  `run the command while the application has the store open with { shared: true } and a higher ${option}`;

const replacements: readonly (readonly [RegExp, string])[] = [
  [/raise --max-request-bytes on the servers to allow larger requests/, `write less at once, or ${whileShared('maxRequestBytes')}`],
  [/raise the server's --max-request-bytes/, whileShared('maxRequestBytes')],
  [/unless the server has a higher --max-request-bytes/, `unless you ${whileShared('maxRequestBytes')}`],
  [/, which must listen for peer connections/, ': start the cluster, and use --endpoints instead of --data-dir'],
  [/too many operations in txn request(?![:\w])/, `$&: split it, or ${whileShared('maxTxnOps')}`],
  [
    /this member must remain able to run an older version: restart it without --hold-feature-level first/,
    'this would raise the feature level of the store: stop any other command that has it open, such as dashboard or watch, ' +
      'or do it while the application has the store open with { shared: true }',
  ],
  [/this member's --memory-limit/, 'the memoryLimit of the store'],
  [/then run "distrokv compact"/, '$& and "distrokv alarm disarm", each with --data-dir'],
  [/: start a server with "distrokv server", or specify one with --endpoints HOST:PORT/, ''],
  [/: check the server and the network, and try again/, ': the store has changed hands, so try again'],
];

export function adviseForStore(message: string): string {
  return replacements.reduce((text, [advice, replacement]) => text.replace(advice, replacement), message);
}
