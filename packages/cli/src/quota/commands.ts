// Defines the `quota` and `rate-limit` commands. Handlers are imported on demand.
import type { Command } from 'commander';
import type { Globals } from '../client/globals.ts';
import type { Host } from '../host.ts';
import type * as handlers from './quota.ts';

const quotaExamples = `
A key counts with its name and its current value.

Examples:
  distrokv quota set shop/ --bytes 1GiB --keys 1000000
  distrokv quota set shop/carts/ --keys 50000
`;

type HandlerSelector<F> = (all: typeof handlers) => (host: Host, globals: Globals, words: readonly string[], flags: F) => Promise<void>;

export function addQuotaCommands(program: Command, host: Host): void {
  const add = <F = object>(parent: Command, name: string, description: string, selectHandler: HandlerSelector<F>): Command => {
    const command = parent.command(name).description(description);
    return command.action(async () => {
      const [all, { readGlobals }] = await Promise.all([import('./quota.ts'), import('../client/globals.ts')]);
      await selectHandler(all)(host, readGlobals(command, host), command.args, command.opts() as F);
    });
  };
  const quota = program.command('quota').description('limit the bytes and keys under a prefix');
  add<handlers.QuotaFlags>(quota, 'set', 'create the quota of a prefix, or change its limits', (all) => all.runQuotaSet)
    .argument('<prefix>', 'key prefix ("" for all keys)')
    .option('--bytes <size>', 'limit on the live keys and values, such as 512MiB, or "unlimited" (default: unchanged)')
    .option('--keys <n>', 'limit on the number of keys, or "unlimited" (default: unchanged)')
    .addHelpText('after', quotaExamples);
  add(quota, 'remove', 'remove the quota of a prefix', (all) => all.runQuotaRemove).argument('<prefix>', 'key prefix');
  add(quota, 'list', 'list the quotas and their usage', (all) => all.runQuotaList);

  const rateLimit = program.command('rate-limit').description('limit the requests per second of a user');
  add<handlers.RateLimitFlags>(rateLimit, 'set', 'create or change the rate limit of a user', (all) => all.runRateLimitSet)
    .argument('<user>', 'name of an existing user')
    .argument('<rate>', 'requests per second that each member allows')
    .option('--burst <n>', 'requests that may be sent at once after a pause (default: a burst that was set earlier, or RATE)')
    .option('--leases <n>', 'limit on the number of leases, or "unlimited" (default: unchanged)')
    .option('--lease-ttl <time>', 'limit on the TTL of a lease, or "unlimited" (default: unchanged)')
    .option('--watches <n>', 'limit on the watches on each member, or "unlimited" (default: unchanged)')
    .option('--write-rate <size>', 'bytes per second that each member lets the user write, or "unlimited" (default: unchanged)');
  add(rateLimit, 'remove', 'remove all limits of a user', (all) => all.runRateLimitRemove).argument('<user>', 'name of the user');
  add(rateLimit, 'list', 'list the rate limits', (all) => all.runRateLimitList);
}
