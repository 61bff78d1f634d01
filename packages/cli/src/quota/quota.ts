// Handlers of the `quota` and `rate-limit` commands.
import { equalBytes, utf8 } from '@distrokv/base';
import type { Client, quotapb } from '@distrokv/client';
import { defaultFormat } from '../admin/endpoints.ts';
import { textToBytes } from '../byte-text.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { escapeBytes, goQuote } from '../output/escape.ts';
import type { OutputRecord, RecordField } from '../output/record.ts';
import { type UserLimitFlags, countLimit, positive, sizeLimit, userLimitsOf } from './limit-flags.ts';

export interface QuotaFlags {
  readonly bytes?: string;
  readonly keys?: string;
}

export interface RateLimitFlags extends UserLimitFlags {
  readonly burst?: string;
}

type Words = readonly string[];

export async function runQuotaSet(host: Host, globals: Globals, [prefix = '']: Words, { bytes, keys }: QuotaFlags): Promise<void> {
  if (bytes === undefined && keys === undefined) throw usage('quota set needs --bytes, --keys or both');
  const named = { maxBytes: sizeLimit(bytes, '--bytes'), maxKeys: countLimit(keys, '--keys') };
  await change(host, globals, async (client) => {
    const { header, quota } = await setQuota(client, textToBytes(prefix), named);
    return { header, text: quota ? quotaLine(quota) : '', fields: quota ? quotaFields(quota) : [] };
  });
}

/** Sets the limits that are defined, and keeps the others. */
export async function setQuota(
  client: Client,
  prefix: Uint8Array,
  { maxBytes, maxKeys }: Readonly<Record<'maxBytes' | 'maxKeys', number | undefined>>,
): Promise<quotapb.SetQuotaResponse> {
  const old = (await client.listQuotas()).quotas.find((each) => equalBytes(each.prefix, prefix));
  return client.setQuota(prefix, { maxBytes: maxBytes ?? old?.maxBytes ?? 0, maxKeys: maxKeys ?? old?.maxKeys ?? 0 });
}

export const runQuotaRemove = (host: Host, globals: Globals, [text = '']: Words): Promise<void> =>
  change(host, globals, async (client) => {
    const prefix = textToBytes(text);
    return { ...(await client.removeQuota(prefix)), text: `Quota of ${goQuote(prefix)} removed\n`, fields: [] };
  });

export async function runRateLimitSet(host: Host, globals: Globals, [user = '', rate = '']: Words, flags: RateLimitFlags): Promise<void> {
  const requestsPerSecond = positive(rate, 'RATE');
  const burst = flags.burst === undefined ? undefined : positive(flags.burst, '--burst');
  const named = userLimitsOf(flags);
  await change(host, globals, async (client) => {
    const { header, limit } = await setRateLimit(client, user, { requestsPerSecond, burst }, named);
    return { header, text: rateLimitLine(limit), fields: rateLimitFields(limit) };
  });
}

/** Sets the limits that are defined, keeps the user's others, and returns the result. */
export async function setRateLimit(
  client: Client,
  user: string,
  { requestsPerSecond, burst }: Readonly<Record<'requestsPerSecond' | 'burst', number | undefined>>,
  named: Partial<quotapb.UserLimits>,
): Promise<quotapb.QuotaChangeResponse & { readonly limit: quotapb.RateLimit }> {
  const read = async (): Promise<quotapb.RateLimit | undefined> =>
    (await client.listQuotas()).rateLimits.find((each) => each.user === user);
  const old = await read();
  // A burst that equals the rate is the default, and follows the rate.
  const ownBurst = old?.burst === old?.requestsPerSecond ? undefined : old?.burst;
  const rate = { requestsPerSecond: requestsPerSecond ?? old?.requestsPerSecond ?? 0, burst: burst ?? ownBurst ?? 0 };
  // Without `limits`, the request needs no new feature level.
  const limits = Object.keys(named).length === 0 ? undefined : { ...old?.limits, ...named };
  const { header } = await client.setRateLimit(user, { ...rate, ...(limits && { limits }) });
  const limit = (await read()) ?? { user, ...rate, limits: undefined };
  if (limit.limits === undefined && Object.values(named).some((max) => max > 0))
    throw new CommandError(
      'failed',
      'the member runs an older version, and ignored every limit but the request rate: upgrade it, and set them again',
    );
  return { header, limit };
}

export const runRateLimitRemove = (host: Host, globals: Globals, [user = '']: Words): Promise<void> =>
  change(host, globals, async (client) => ({
    ...(await client.removeRateLimit(user)),
    text: `Rate limit of ${userName(user)} removed\n`,
    fields: [],
  }));

export const runQuotaList = (host: Host, globals: Globals): Promise<void> =>
  list(host, globals, ({ header, quotas }) => ({
    record: { header, text: quotas.map(quotaLine).join(''), fields: [rowsField('Quotas', 'quotas', quotas.map(quotaFields))] },
    head: ['PREFIX', 'BYTES', 'KEYS'],
    rows: quotas.map((quota) => [goQuote(quota.prefix), bytesUse(quota), keysUse(quota) + countingNote(quota)]),
  }));

export const runRateLimitList = (host: Host, globals: Globals): Promise<void> =>
  list(host, globals, ({ header, rateLimits }) => ({
    record: {
      header,
      text: rateLimits.map(rateLimitLine).join(''),
      fields: [rowsField('RateLimits', 'rate_limits', rateLimits.map(rateLimitFields))],
    },
    head: ['USER', 'REQUESTS PER SECOND', 'BURST', 'OTHER LIMITS'],
    rows: rateLimits.map(({ user, requestsPerSecond, burst, limits }) => [
      userName(user),
      requestsPerSecond,
      burst,
      otherLimits(limits).join(', '),
    ]),
  }));

function change(host: Host, globals: Globals, request: (client: Client) => Promise<OutputRecord>): Promise<void> {
  return withClient(globals, 'simple', async (client, format) => host.stdout.write(format.record(await request(client))));
}

/** A list as a table, and for the other formats. */
interface Listing {
  readonly record: OutputRecord;
  readonly head: string[];
  readonly rows: (string | number)[][];
}

function list(host: Host, globals: Globals, listingOf: (response: quotapb.ListQuotasResponse) => Listing): Promise<void> {
  const name = globals.format ?? defaultFormat(host);
  return withClient(globals, name, async (client, format) => {
    const { record, head, rows } = listingOf(await client.listQuotas());
    host.stdout.write(name === 'table' ? (await import('../output/table.ts')).renderTable(head, rows) : format.record(record));
  });
}

const rowsField = (name: string, json: string, rows: RecordField[][]): RecordField => ({ name, json, value: { rows } });

function quotaFields({ prefix, maxBytes, maxKeys, usedBytes, usedKeys, counting }: quotapb.Quota): RecordField[] {
  return [
    { name: 'Prefix', json: 'prefix', value: prefix },
    { name: 'MaxBytes', json: 'max_bytes', value: maxBytes },
    { name: 'MaxKeys', json: 'max_keys', value: maxKeys },
    { name: 'UsedBytes', json: 'used_bytes', value: usedBytes },
    { name: 'UsedKeys', json: 'used_keys', value: usedKeys },
    { name: 'Counting', json: 'counting', value: counting },
  ];
}

function rateLimitFields({ user, requestsPerSecond, burst, limits }: quotapb.RateLimit): RecordField[] {
  return [
    { name: 'User', json: 'user', value: user },
    { name: 'RequestsPerSecond', json: 'requests_per_second', value: requestsPerSecond },
    { name: 'Burst', json: 'burst', value: burst },
    { name: 'MaxLeases', json: 'max_leases', value: limits?.maxLeases ?? 0 },
    { name: 'MaxLeaseTTL', json: 'max_lease_ttl', value: limits?.maxLeaseTtl ?? 0 },
    { name: 'MaxWatches', json: 'max_watches', value: limits?.maxWatches ?? 0 },
    { name: 'MaxWriteRate', json: 'max_write_rate', value: limits?.maxWriteRate ?? 0 },
  ];
}

const quotaLine = (quota: quotapb.Quota): string =>
  `${goQuote(quota.prefix)}: size ${bytesUse(quota)}, keys ${keysUse(quota)}${countingNote(quota)}\n`;

const rateLimitLine = ({ user, requestsPerSecond, burst, limits }: quotapb.RateLimit): string =>
  `${userName(user)}: ${requestsPerSecond} requests per second on each member, ${[`burst ${burst}`, ...otherLimits(limits)].join(', ')}\n`;

function otherLimits(limits: quotapb.UserLimits | undefined): string[] {
  const { maxLeases = 0, maxLeaseTtl = 0, maxWatches = 0, maxWriteRate = 0 } = limits ?? {};
  return [
    ...(maxLeases > 0 ? [`leases ${maxLeases}`] : []),
    ...(maxLeaseTtl > 0 ? [`lease TTL ${ttlText(maxLeaseTtl)}`] : []),
    ...(maxWatches > 0 ? [`watches ${maxWatches}`] : []),
    ...(maxWriteRate > 0 ? [`write rate ${byteRateText(maxWriteRate)}`] : []),
  ];
}

export const ttlText = (seconds: number): string => (seconds % 3600 === 0 ? `${seconds / 3600}h` : `${seconds}s`);

const userName = (user: string): string => escapeBytes(utf8(user));
const countingNote = ({ counting }: quotapb.Quota): string => (counting ? ', still counting' : '');
const bytesUse = ({ usedBytes, maxBytes }: quotapb.Quota): string => sizeUse(usedBytes, maxBytes);
export const sizeUse = (used: number, max: number): string => use(used, max, binarySize);
export const byteRateText = (bytesPerSecond: number): string => `${binarySize(bytesPerSecond)}/s`;
const keysUse = ({ usedKeys, maxKeys }: quotapb.Quota): string => use(usedKeys, maxKeys);

export function use(used: number, max: number, format: (n: number) => string = String): string {
  return max === 0 ? `${format(used)} (no limit)` : `${format(used)} of ${format(max)} (${Math.floor((100 * used) / max)}%)`;
}

/** Uses the units of `--bytes`, so that a limit reads as it was typed. */
function binarySize(bytes: number): string {
  const unit = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${Number((bytes / 1024 ** unit).toFixed(1))} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit]}`;
}
