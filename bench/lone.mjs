#!/usr/bin/env node
// One request at a time, where people wait for each: a put, the renewal of a lease, and with `--apiserver` an update through Kubernetes' API server. Both
// sides run at once and take turns of a fifth of a second, so that a machine whose speed drifts is the same for both.
//
//   node bench/lone.mjs [--nodes 3] [--seconds 10] [--parts 2] [--apiserver kube-apiserver] [--ours CMD] [--theirs CMD]
//
// Each side gets `--seconds` of each kind of request, `--parts` times: the first row of puts is of members that have just started. Needs `npm run build` at
// the root, and Linux.
import fs from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { createChannel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { startApiServer } from './api/kubernetes.mjs';
import { start } from './api/servers.mjs';

const TURN_MS = 200;
const member = fileURLToPath(new URL('../packages/distrokv/bin/distrokv.mjs', import.meta.url));
const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '10' },
    parts: { type: 'string', default: '2' },
    apiserver: { type: 'string' },
    ours: { type: 'string', default: `${process.execPath} ${member} server` },
    theirs: { type: 'string', default: 'etcd' },
  },
});

const dir = fs.mkdtempSync(join(os.tmpdir(), 'distrokv-lone-'));
const ends = [];
try {
  const sides = [];
  for (const name of ['theirs', 'ours']) sides.unshift(await sideOf(name));
  process.stdout.write(`${'ms'.padEnd(26)}${['ours p50', 'p99', 'theirs p50', 'p99', 'ratio p50', 'p99'].map(column).join('')}\n`);
  for (const kind of Object.keys(sides[0]))
    for (let part = 1; part <= Number(values.parts); part++) show(`${kind}, part ${part}`, await inTurns(sides.map((side) => side[kind])));
} finally {
  for (const end of ends.reverse()) await end();
  fs.rmSync(dir, { recursive: true, force: true });
}

/** Its kinds of requests. In a cluster they go to a follower, as most do. */
async function sideOf(name) {
  const server = await start(values[name], { dir: join(dir, name), nodes: Number(values.nodes) });
  const channels = server.targets.map((target) => createChannel(target));
  ends.push(server.stop, () => channels.forEach((channel) => channel.close()));
  const states = await Promise.all(channels.map((channel) => channel.unary(pb.Maintenance.methods.status, {})));
  const follower = states.findIndex(({ header, leader }) => header.memberId !== leader);
  const channel = channels[Math.max(0, follower)];
  if (values.apiserver !== undefined) {
    const { update, stop } = await startApiServer(values.apiserver, server.targets, join(dir, name));
    ends.push(stop);
    return { 'update of an object': update };
  }
  const { id } = await channel.unary(pb.Lease.methods.leaseGrant, pb.LeaseGrantRequest.create({ ttl: 3600 }));
  const renewals = channel.stream(pb.Lease.methods.leaseKeepAlive);
  const answers = renewals.responses[Symbol.asyncIterator]();
  const value = Buffer.alloc(256, 'value');
  let count = 0;
  return {
    put: () => channel.unary(pb.KV.methods.put, pb.PutRequest.create({ key: Buffer.from(`key-${count++ % 100_000}`), value })),
    renewal: () => (renewals.send({ id }), answers.next()),
  };
}

/** For each, the milliseconds that its requests took, in order of size. */
async function inTurns(requests) {
  const times = requests.map(() => []);
  for (let turn = 0; turn < (Number(values.seconds) * 1000) / TURN_MS; turn++)
    for (const [i, request] of requests.entries())
      for (const endMs = performance.now() + TURN_MS; performance.now() < endMs;) {
        const beganMs = performance.now();
        await request();
        times[i].push(performance.now() - beganMs);
      }
  return times.map((all) => all.sort((a, b) => a - b));
}

function show(name, times) {
  const [ours, theirs] = times.map((all) => [0.5, 0.99].map((share) => all[Math.floor(all.length * share)]));
  const figures = [...ours, ...theirs, ours[0] / theirs[0], ours[1] / theirs[1]];
  process.stdout.write(`${name.padEnd(26)}${figures.map((figure) => column(figure.toFixed(2))).join('')}\n`);
}

function column(text) {
  return text.padStart(12);
}
