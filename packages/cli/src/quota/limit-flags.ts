// Parses the flags that set limits. Each parser returns undefined for an omitted flag, and 0 for "unlimited".
import type { quotapb } from '@distrokv/client';
import { parseByteSize } from 'distrokv/internal/byte-size';
import { parseDuration } from '../duration.ts';
import { usage } from '../errors.ts';
import { decimalArgument } from '../kv/kv.ts';

export interface UserLimitFlags {
  readonly leases?: string;
  readonly leaseTtl?: string;
  readonly watches?: string;
  readonly writeRate?: string;
}

/** On the wire, 0 means no limit. A user who types it probably expects the opposite, so it is rejected. */
export function positive(text: string, name: string): number {
  const n = decimalArgument(text, name);
  if (n === 0) throw usage(`${name} must be at least 1`);
  return n;
}

function positiveSize(text: string, name: string): number {
  const bytes = parseByteSize(text);
  if (!bytes) throw usage(`${name}: invalid value ${JSON.stringify(text)}: expected a size of at least 1 byte, such as 512MiB`);
  return bytes;
}

type Parser = (text: string | undefined, name: string) => number | undefined;

function limit(parse: (text: string, name: string) => number): Parser {
  return (text, name) => (text === undefined ? undefined : text === 'unlimited' ? 0 : parse(text, name));
}

export const countLimit: Parser = limit(positive);
export const sizeLimit: Parser = limit(positiveSize);
const secondsLimit = limit((text, name) => Math.ceil(parseDuration(text, name, Number.MAX_SAFE_INTEGER) / 1000));

/** Returns only the limits that the flags name. */
export function userLimitsOf({ leases, leaseTtl, watches, writeRate }: UserLimitFlags): Partial<quotapb.UserLimits> {
  const limits = {
    maxLeases: countLimit(leases, '--leases'),
    maxLeaseTtl: secondsLimit(leaseTtl, '--lease-ttl'),
    maxWatches: countLimit(watches, '--watches'),
    maxWriteRate: sizeLimit(writeRate, '--write-rate'),
  };
  return Object.fromEntries(Object.entries(limits).filter(([, value]) => value !== undefined));
}
