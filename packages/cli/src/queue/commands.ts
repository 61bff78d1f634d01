// Defines the `queue` commands. Handlers are imported on demand.
import { Argument, type Command } from 'commander';
import type { Host } from '../host.ts';
import type * as handlers from './handlers.ts';
import { STATES } from './states.ts';

const NAME = ['<queue>', 'name of the queue, as the application passes it to kv.queue'] as const;
const GROUP = ['--group <name>', 'only the jobs of this group; this reads the keys of all grouped and all dead jobs'] as const;
const ALLOW_EMPTY = ['--allow-empty', 'accept a name that has no keys, as an empty queue has none'] as const;

const examples = `
The output is a table on a terminal, and separated by tabs in a pipe. With -w json, it is one JSON object.

Examples:
  distrokv queue list
  distrokv queue jobs queues/mails dead --group account/7
  distrokv queue retry queues/mails --all
`;

export function addQueueCommands(program: Command, host: Host): void {
  const queue = program.command('queue').description('inspect and operate job queues').addHelpText('after', examples);
  const add = (name: string, description: string, select: (all: typeof handlers) => handlers.Handler): Command => {
    const command = queue.command(name).description(description);
    return command.action(async () => {
      const [all, { readGlobals }] = await Promise.all([import('./handlers.ts'), import('../client/globals.ts')]);
      await all.runHandler(select(all), host, readGlobals(command, host), command.args, command.opts());
    });
  };
  add('list', 'find the queues, and count their jobs', (all) => all.listQueues).argument(
    '[folder]',
    'search only this folder, such as queues/',
  );
  add('show', 'count the jobs of a queue, and show how long the oldest has waited', (all) => all.showQueue)
    .argument(...NAME)
    .option(...GROUP);
  add('jobs', 'list the jobs of a queue', (all) => all.listJobs)
    .argument(...NAME)
    .addArgument(new Argument('[state]', 'only the jobs in this state').choices(STATES))
    .option(...GROUP)
    .option('--contains <text>', 'only the jobs whose values contain this text, in any case; this reads all jobs')
    .option('--limit <n>', 'the most jobs of each state (default: 20)')
    .option('--cursor <text>', 'continue where an earlier page of the same state ended');
  add('job', "show a job's state, value, steps and last error", (all) => all.showJob)
    .argument(...NAME)
    .argument('<id>', 'ID of the job');
  add('retry', 'enqueue dead jobs again', (all) => all.retryJobs)
    .argument(...NAME)
    .argument('[id...]', 'IDs of dead jobs, in the order in which to enqueue them')
    .option('--all', 'retry every dead job, and keep the order of each group')
    .option(...ALLOW_EMPTY);
  add('run-now', 'make delayed jobs due, which also ends a sleep or the wait for a message', (all) => all.runJobsNow)
    .argument(...NAME)
    .argument('<id...>', 'IDs of delayed jobs');
  add('cancel', 'delete waiting, delayed, running or dead jobs', (all) => all.cancelJobs)
    .argument(...NAME)
    .argument('<id...>', 'IDs of the jobs');
  add('pause', 'stop all workers from starting jobs', (all) => all.pauseQueue)
    .argument(...NAME)
    .option(...ALLOW_EMPTY);
  add('resume', 'let the workers start jobs again', (all) => all.resumeQueue)
    .argument(...NAME)
    .option(...ALLOW_EMPTY);
}
