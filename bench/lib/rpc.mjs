// Shorthands for the etcd API calls that several benchmarks make. They use bare gRPC channels, which do not retry or
// fail over, so a measurement is of exactly one request to one member.
import { createChannel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';

/** Opens a channel that closes on disposal. */
export function openChannel(endpoint, options) {
  const channel = createChannel(endpoint, options);
  return Object.assign(channel, { [Symbol.dispose]: () => channel.close() });
}

export const put = (channel, fields, options) => channel.unary(pb.KV.methods.put, pb.PutRequest.create(fields), options);

export const range = (channel, fields, options) => channel.unary(pb.KV.methods.range, pb.RangeRequest.create(fields), options);

export const compact = (channel, fields) => channel.unary(pb.KV.methods.compact, pb.CompactionRequest.create(fields));

export const status = (channel) => channel.unary(pb.Maintenance.methods.status, {});

export const moveLeader = (channel, targetID) => channel.unary(pb.Maintenance.methods.moveLeader, { targetID });

/** Runs the operations in one unconditional transaction. */
export const txn = (channel, operations) => channel.unary(pb.KV.methods.txn, pb.TxnRequest.create({ success: operations }));

export const putOperation = (fields) => ({ request: { case: 'requestPut', value: pb.PutRequest.create(fields) } });

/** Returns the value of a metric without labels. Throws if the member does not export it. */
export async function readMetric(endpoint, name) {
  const text = await (await fetch(`http://${endpoint}/metrics`)).text();
  const value = new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1];
  if (value === undefined) throw new Error(`${endpoint} has no metric ${name}`);
  return Number(value);
}
