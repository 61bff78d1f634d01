// `put --ttl` and `increment`, which use DistroKV's Keys service because the etcd API cannot express them.
import { quote } from '@distrokv/base';
import { type Client, ClientError, etcdserverpb as pb, keyspb } from '@distrokv/client';
import { textToBytes } from '../byte-text.ts';
import type { Globals } from '../client/globals.ts';
import { parseDuration } from '../duration.ts';
import { CommandError, usage } from '../errors.ts';
import type { Host } from '../host.ts';
import type { IndexFlags } from '../indexes/flag.ts';
import { withGate } from '../indexes/index-gate.ts';

const { PUT, INCREMENT, TOUCH } = keyspb.KeyChangeKind;

/** A bare number means seconds, as in `lease grant` and `lock --ttl`. Returns milliseconds. */
export function parseTtl(text: string): number {
  const ms = parseDuration(/^\d+$/.test(text) && Number(text) > 0 ? `${text}s` : text, '--ttl', Infinity);
  if (!Number.isSafeInteger(ms)) throw usage(`--ttl: ${text} is too long: omit the flag for a key that never expires`);
  return ms;
}

/** Sets the value and the TTL of a key, or only the TTL if `value` is undefined. */
export async function putWithTtl(
  client: Client,
  key: Uint8Array,
  value: Uint8Array | undefined,
  { ttlMs, prevKv }: { readonly ttlMs: number; readonly prevKv: boolean },
): Promise<pb.PutResponse> {
  const change = keyspb.KeyChange.create({
    ...(value === undefined ? { kind: TOUCH } : { kind: PUT, value }),
    key,
    ttlMs,
    wallClock: true,
  });
  const read = pb.TxnRequest.create({ success: [{ request: { case: 'requestRange', value: pb.RangeRequest.create({ key }) } }] });
  const { header, responses, results } = await client
    .write({ changes: [change], txn: prevKv ? read : undefined })
    .catch(explainUnsupported('put --ttl', 'use "distrokv lease grant" and put --lease'));
  if (value === undefined && results[0]?.found !== true) throw new CommandError('failed', `the key ${quote(key)} does not exist`);
  const previous = responses[0]?.response;
  return { header, prevKv: previous?.case === 'responseRange' ? previous.value.kvs[0] : undefined };
}

export async function runIncrement(
  host: Host,
  globals: Globals,
  key: string,
  amount: string,
  flags: { ttl?: string } & IndexFlags,
): Promise<void> {
  const { ttl } = flags;
  const by = /^[+-]?\d+$/.test(amount) ? Number(amount) : NaN;
  if (!Number.isSafeInteger(by)) throw usage(`invalid amount ${JSON.stringify(amount)}: expected an integer within ±(2^53 - 1)`);
  if (globals.format === 'protobuf') throw usage('this command does not support -w protobuf');
  const change = keyspb.KeyChange.create({
    kind: INCREMENT,
    key: textToBytes(key),
    by,
    ...(ttl !== undefined && { ttlMs: parseTtl(ttl), wallClock: true }),
  });
  await withGate(host, globals, flags, async (client, format) => {
    const { header, results } = await client
      .write({ changes: [change] })
      .catch(explainUnsupported('increment', 'compare and put the value with "distrokv txn"'));
    const value = results[0]?.value ?? 0;
    host.stdout.write(format.record({ text: `${value}\n`, header, fields: [{ name: 'Value', json: 'value', value }] }));
  });
}

function explainUnsupported(what: string, alternative: string): (error: unknown) => never {
  return (cause) => {
    if (!(cause instanceof ClientError) || cause.status !== 'unimplemented') throw cause;
    const message = `the server does not support ${what}, because it is etcd or an older version of DistroKV: ${alternative}`;
    throw new CommandError('failed', message, { cause });
  };
}
