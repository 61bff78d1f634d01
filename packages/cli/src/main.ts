// The entry point of the CLI, which runs the command line in the real process. `bin/distrokv.mjs` and the repository's
// scripts call `main`.
import { exactArguments } from './byte-text.ts';
import { createProcessHost } from './process-host.ts';
import { runCommandLine } from './program.ts';

/** Runs a command line (without the program name) and exits the process with its exit code. */
export async function main(argv: readonly string[]): Promise<void> {
  const host = createProcessHost();
  let code = 1;
  try {
    code = await runCommandLine(exactArguments(argv), host);
  } catch (error) {
    host.stderr.write(`distrokv: internal error, please report it: ${error instanceof Error ? error.stack : String(error)}\n`);
  }
  await host.exit(code);
}
