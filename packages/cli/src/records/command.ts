// Defines the command `records`. Its handler is imported on demand.
import { type Command, Option } from 'commander';
import { globalsOf } from '../client/commands.ts';
import type { Host } from '../host.ts';

const examples = `
A bound is JSON. A part of it can also be {"date":"2030-01-31T00:00Z"},
{"bigint":"5"} or {"base64":"AQI="}.

Examples:
  distrokv records invoices/ | jq 'select(.value.cents > 50000)'
  distrokv records invoices/ --index month --prefix '["north"]' --limit 20
`;

export function addRecordsCommand(program: Command, host: Host): void {
  const records = program
    .command('records')
    .description('print the records of a space or of an index as JSON Lines')
    .argument('<prefix>', 'prefix of the space, such as users/')
    .option('--index <name>', 'select and sort by the keys of this index')
    .option('--prefix <json>', 'only keys that start with these parts, or with this string')
    .option('--gte <json>', 'only keys from this one on')
    .option('--lt <json>', 'only keys before this one')
    .option('--limit <number>', 'stop after this many records')
    .option('--reverse', 'list in descending order')
    .addOption(new Option('--codec <name>', 'format of the values').choices(['json', 'cbor', 'text', 'bytes']).default('json'))
    .addHelpText('after', examples);
  records.action(async (prefix: string) =>
    (await import('./handler.ts')).runRecords(host, await globalsOf(records, host), prefix, records.opts()),
  );
}
