// Implements `distrokv repair`: reports what can be recovered, asks for confirmation, and performs the repair.
import { resolve } from 'node:path';
import { prepareRepair } from '@distrokv/server';
import { commandEnv, withActivityReports } from '../command-env.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { checkOwner } from './owner.ts';
import { describeCompletion, describePlan, shellQuote } from './report.ts';

/** Throws CommandError if the repair is not confirmed, and ServerError if it is not possible. */
export async function runRepair(host: Host, directory: string, yes: boolean): Promise<void> {
  const path = resolve(directory);
  await checkOwner(host, path);
  const repair = await withActivityReports(host, prepareRepair(commandEnv(host), path));
  try {
    const { plan } = repair;
    if (plan.faults.length === 0) {
      host.stdout.write(`${path}: the store is intact, and the Raft log is intact; nothing was changed\n`);
      return;
    }
    host.stdout.write(describePlan(plan, path));
    if (!yes) await confirm(host, path);
    await repair.carryOut();
    host.stdout.write(describeCompletion(plan));
  } finally {
    await repair.close();
  }
}

async function confirm(host: Host, path: string): Promise<void> {
  const { stdin, stdout } = host;
  if (!stdin.isTerminal || !stdout.isTerminal)
    throw usage(`nothing was changed; to proceed, run "distrokv repair ${shellQuote(path)} --yes"`);
  stdout.write('Proceed? [y/N] ');
  for await (const line of stdin.lines()) {
    if (/^\s*y(es)?\s*$/i.test(line)) return;
    break;
  }
  throw new CommandError('failed', 'nothing was changed');
}
