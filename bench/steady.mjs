#!/usr/bin/env node
// A week of a small cluster in short: a member does as many requests as some controllers send in that time, and its memory must not grow. They put values of
// 1 to 10 KiB on a thousand keys, renew leases, list, and watch; every five minutes of their time the history is compacted.
//
//   node bench/steady.mjs [--requests 3_000_000] [--minutes 60] [--rate 500] [--nodes 3] [--command 'node … server --memory-limit 128MiB'] [--dir DIRECTORY]
//
// `--rate`: requests a second (default: as many as it takes). Ends with the first of requests and minutes, and prints the resident memory of a member as a curve. Needs `npm run build` at the root, and Linux.
import fs from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { createChannel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { sleep, start } from './api/servers.mjs';
import { openWatchers } from './api/watchers.mjs';

const WEEK_SECONDS = 7 * 24 * 3600;
const COMPACTION_SECONDS = 300;
/** Each kind of objects has a watcher, as Kubernetes' API server has. */
const KINDS = 50;
const KEYS_PER_KIND = 20;
const LEASES = 50;
const CLIENTS = 10;
const AT_ONCE = 10;
const SAMPLE_MS = 5000;
const POINTS = 20;
const member = fileURLToPath(new URL('../packages/distrokv/bin/distrokv.mjs', import.meta.url));
const { values } = parseArgs({
  options: {
    requests: { type: 'string', default: '3_000_000' },
    rate: { type: 'string', default: 'Infinity' },
    nodes: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '60' },
    command: { type: 'string', default: `${process.execPath} ${member} server --memory-limit 128MiB` },
    dir: { type: 'string', default: os.tmpdir() },
  },
});
const requests = Number(values.requests.replaceAll('_', ''));
const nodes = Number(values.nodes);
const perCompaction = Math.ceil((requests * COMPACTION_SECONDS) / WEEK_SECONDS);

const { put, range, compact } = pb.KV.methods;
const { leaseGrant, leaseKeepAlive } = pb.Lease.methods;
const bytes = Buffer.from(Array.from({ length: 10 << 10 }, (_, i) => 33 + ((i * 7919 + (i >> 3) * 104729) % 90)));
const keyAt = (i) => Buffer.from(`registry/${i % KINDS}/${String(Math.floor(i / KINDS) % KEYS_PER_KIND).padStart(30, 'object-')}`);
const allOf = (i) => ({ key: Buffer.from(`registry/${i % KINDS}/`), rangeEnd: Buffer.from(`registry/${i % KINDS}0`) });

/** Of a hundred requests 60 put, 20 renew a lease, 18 read a key and 2 list its kind. */
async function request(channel, renewals, i) {
  const kind = i % 100;
  const key = keyAt(i * 7919 + Math.floor(i / 100));
  if (kind < 60) {
    const value = bytes.subarray(0, 1024 + ((i * 104729) % (9 << 10)));
    return channel.unary(put, pb.PutRequest.create({ key, value, lease: kind < 10 ? BigInt(1 + (i % LEASES)) : 0n }));
  }
  // Each in its turn: one that is left out ends after an hour.
  if (kind < 80) return renewals.renew(BigInt(1 + ((i + Math.floor(i / 100)) % LEASES)));
  if (kind < 98) return channel.unary(range, pb.RangeRequest.create({ key }));
  return channel.unary(range, pb.RangeRequest.create(allOf(Math.floor(i / 100))));
}

/** Two compactions may overtake each other. */
function unlessDone(error) {
  if (error.code !== 'out-of-range') throw error;
}

/** One stream of renewals, as a client has it. */
function renewalsOn(channel) {
  const stream = channel.stream(leaseKeepAlive);
  const answers = stream.responses[Symbol.asyncIterator]();
  return {
    async renew(id) {
      stream.send({ id });
      await answers.next();
    },
    end: () => stream.finish(),
  };
}

const dir = fs.mkdtempSync(join(values.dir, 'distrokv-steady-'));
const server = await start(values.command, { dir, nodes });
const curve = [];
let watchers;
try {
  const [target] = server.targets;
  const admin = createChannel(target);
  for (let id = 1n; id <= LEASES; id++) await admin.unary(leaseGrant, pb.LeaseGrantRequest.create({ id, ttl: 3600 }));
  watchers = await openWatchers(
    target,
    Array.from({ length: KINDS }, (_, i) => allOf(i)),
  );
  const began = performance.now();
  const endMs = began + Number(values.minutes) * 60_000;
  let done = 0;
  let next = 0;
  const work = async (channel) => {
    const renewals = renewalsOn(channel);
    while (next < requests && performance.now() < endMs) {
      const i = next++;
      const earlyMs = began + (1000 * i) / Number(values.rate) - performance.now();
      if (earlyMs > 0) await sleep(earlyMs);
      await request(channel, renewals, i);
      if (++done % perCompaction > 0) continue;
      const { header } = await admin.unary(range, pb.RangeRequest.create({ key: keyAt(0) }));
      await admin.unary(compact, pb.CompactionRequest.create({ revision: header.revision })).catch(unlessDone);
    }
    renewals.end();
  };
  const sample = () => curve.push({ done, rss: server.rssMiB() / nodes, anon: server.anonMiB() / nodes });
  const sampling = setInterval(sample, SAMPLE_MS);
  const channels = Array.from({ length: CLIENTS }, (_, i) => createChannel(server.targets[i % nodes]));
  await Promise.all(channels.flatMap((channel) => Array.from({ length: AT_ONCE }, () => work(channel))));
  clearInterval(sampling);
  sample();
  const minutes = (performance.now() - began) / 60_000;
  watchers.close();
  for (const channel of [admin, ...channels]) channel.close();
  await sleep(30_000);
  process.stdout.write(`${done.toLocaleString('en')} requests in ${minutes.toFixed(1)} minutes, ${watchers.state.events} events\n`);
  show(server.rssMiB() / nodes);
} finally {
  // Or the end of their server would be told, and not what went wrong before.
  watchers?.close();
  await server.stop();
  fs.rmSync(dir, { recursive: true, force: true });
}

/** The highest of each part of the time: what lies between two points is not to be missed. */
function show(restMiB) {
  const most = Math.max(...curve.map(({ rss }) => rss));
  const step = curve.length / Math.min(POINTS, curve.length);
  process.stdout.write('   requests  resident, without pages of files (MiB)\n');
  for (let at = 0; at < curve.length - 0.5; at += step) {
    const part = curve.slice(Math.floor(at), Math.floor(at + step));
    const [done, rss, anon] = ['done', 'rss', 'anon'].map((field) => Math.max(...part.map((one) => one[field])));
    const bar = '█'.repeat(Math.round((40 * rss) / most));
    process.stdout.write(`${String(done).padStart(11)}  ${rss.toFixed(0).padStart(5)} ${anon.toFixed(0).padStart(5)}  ${bar}\n`);
  }
  process.stdout.write(`half a minute later: ${restMiB.toFixed(0)} MiB\n`);
}
