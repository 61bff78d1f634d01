// The `client` command, for the legacy KVService API: `distrokv client -addr localhost:50051 -op put -key K -val V`. It
// keeps the output of the original client, including its check marks and colors.
import { fromUtf8 } from '@distrokv/base';
import { ClientError, createKvServiceClient, type KvServiceClient } from '@distrokv/client';
import { CommandError, usage } from '../errors.ts';
import { type Host, usesColor } from '../host.ts';
import { createColors } from '../output/colors.ts';
import { formatErrorWithRemedy } from './error-advice.ts';
import { STYLED, forTerminal } from '../output/terminal.ts';

export interface LegacyClientFlags {
  readonly addr: string;
  readonly op?: string;
  readonly key?: string;
  readonly val?: string;
}

type Operation = 'put' | 'get' | 'delete';

export async function runLegacyClient(host: Host, flags: LegacyClientFlags): Promise<void> {
  const operation = (['put', 'get', 'delete'] as const).find((name) => name === flags.op);
  if (!operation)
    throw usage(
      `-op: ${flags.op === undefined ? 'missing operation' : `invalid value ${JSON.stringify(flags.op)}`}: expected put, get or delete`,
    );
  if (!flags.key) throw usage('-key is required');
  const useColor = usesColor(host.stdout, host.env);
  await using client = createKvServiceClient({ endpoints: [flags.addr] });
  try {
    host.stdout.write(`${await perform(client, operation, flags.key, flags.val ?? '', useColor)}\n`, STYLED);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    throw new CommandError('failed', `${operation.toUpperCase()} failed: ${formatErrorWithRemedy(error)}`, { cause: error });
  }
}

async function perform(client: KvServiceClient, operation: Operation, key: string, value: string, useColor: boolean): Promise<string> {
  const colors = createColors(useColor);
  const checkMark = colors.green('✓');
  const shown = useColor ? forTerminal(key) : key;
  switch (operation) {
    case 'put':
      await client.put(key, value);
      return `${checkMark} PUT ${shown} = ${JSON.stringify(value)}`;
    case 'get': {
      const found = await client.get(key);
      if (found === undefined) return `${colors.red('✗')} GET ${shown} → not found`;
      return `${checkMark} GET ${shown} → ${JSON.stringify(fromUtf8(found))}`;
    }
    case 'delete':
      await client.delete(key);
      return `${checkMark} DELETE ${shown}`;
  }
}
