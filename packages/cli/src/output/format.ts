// Selects and loads the output format of the client commands (`--write-out`).
import { usage } from '../errors.ts';
import type { Format, FormatOptions } from './formatter.ts';

export { formatSize } from './formatter.ts';

export const formatNames = ['simple', 'json', 'table', 'fields', 'protobuf'] as const;
export type FormatName = (typeof formatNames)[number];

export function parseFormatName(text: string, source: string): FormatName {
  const name = formatNames.find((candidate) => candidate === text);
  if (name === undefined) throw usage(`${source}: invalid value ${JSON.stringify(text)}: expected one of ${formatNames.join(', ')}`);
  return name;
}

/** Imports only the requested format, so that a plain `put` does not load the table library. */
export async function loadFormat(name: FormatName, options: FormatOptions): Promise<Format> {
  switch (name) {
    case 'simple':
      return (await import('./simple.ts')).simpleFormat(options);
    case 'json': {
      const { jsonFormat, hexJsonFormat } = await import('./json.ts');
      return options.hex ? hexJsonFormat : jsonFormat;
    }
    case 'table':
      return (await import('./table.ts')).tableFormat(options);
    case 'fields':
      return (await import('./fields.ts')).fieldsFormat(options);
    case 'protobuf':
      return (await import('./protobuf.ts')).protobufFormat;
  }
}
