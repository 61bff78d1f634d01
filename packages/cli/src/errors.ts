import { CodedError, type CodedErrorOptions } from '@distrokv/base';

/**
 * The reason that a command failed. The error's message is one line for the user, and says what to do.
 * - `usage`: the command line, the environment or a config file is invalid, and nothing was attempted. Exit code 2.
 * - `failed`: the operation was attempted and failed. Exit code 1, or the exit code of the program that the command
 *   ran.
 */
export type CommandErrorCode = 'usage' | 'failed';

export interface CommandErrorOptions extends CodedErrorOptions {
  /** Overrides the default exit code, to pass on that of a child program. */
  readonly exitCode?: number;
}

export class CommandError extends CodedError<CommandErrorCode> {
  readonly exitCode: number;

  constructor(code: CommandErrorCode, message: string, options: CommandErrorOptions = {}) {
    super(code, message, options);
    this.exitCode = options.exitCode ?? exitCodes[code];
  }
}

/** Creates a CommandError for invalid user input. */
export function usage(message: string): CommandError {
  return new CommandError('usage', message);
}

/** `closedPipe` is what a shell reports for a program that SIGPIPE has ended. */
export const exitCodes = { ok: 0, failed: 1, usage: 2, noBackup: 3, closedPipe: 141 } as const;
