// Attributes the samples of an event loop's CPU profile to stages of the request path.
import fs from 'node:fs';
import { sum } from '../../lib/statistics.mjs';

const ROOT = new URL('../../../', import.meta.url);
const BUNDLE_URL = new URL('dist/', ROOT).href;

/**
 * A sample belongs to the first stage that matches its innermost frame, either by `modules`, which are paths below
 * packages/, or by `matches(frame, callerFrame)`.
 */
const stages = [
  { name: 'garbage collection', matches: ({ functionName }) => functionName === '(garbage collector)' },
  {
    name: 'socket I/O',
    modules: ['env/dist/node/net.js'],
    matches: ({ functionName, url }, caller) =>
      /^(writev|writeUtf8String)$/.test(functionName) ||
      (functionName === 'writeBuffer' && !caller?.url.startsWith('node:fs')) ||
      /^node:(internal\/stream|net|_stream|stream|tty)/.test(url),
  },
  {
    name: 'file I/O: write, sync',
    matches: ({ functionName, url }) => /^(writeBuffer|fdatasync|fsync|read)$/.test(functionName) && !url.includes('/dist/'),
  },
  { name: 'HTTP/2: frames, HPACK, flow control', modules: ['http2/dist/'] },
  { name: 'gRPC: routing, framing, status', modules: ['grpc/dist/'] },
  { name: 'protobuf', modules: ['proto/dist/'] },
  { name: 'traffic sampling for top', modules: ['server/dist/api/handlers/usage/'] },
  { name: 'services: validation, response headers', modules: ['server/dist/api/handlers/'] },
  { name: 'peer messages', modules: ['server/dist/consensus/peers/'] },
  { name: 'Raft: proposals, read index', modules: ['raft/dist/', 'server/dist/consensus/replica/'] },
  {
    name: 'Raft log: encoding, checksums, appends',
    modules: ['server/dist/consensus/raft-log/', 'log-file/dist/', 'base/dist/checksum.js', 'env/dist/checksum.js'],
    matches: ({ url }) => url === 'node:zlib',
  },
  { name: 'MVCC: revisions, leases, watches', modules: ['mvcc/dist/'] },
  { name: 'storage engine: memtable, reads', modules: ['lsm/dist/'] },
  {
    name: 'promises and timers',
    matches: ({ functionName, url }) =>
      /^node:internal\/(timers|process|async_hooks|promise)/.test(url) || /Microtasks|processTicks/.test(functionName),
  },
  { name: 'other modules, Node and V8', matches: () => true },
];

// After a move, a stale path would silently shift its time to the last stage.
for (const path of stages.flatMap(({ modules = [] }) => modules)) {
  const source = `packages/${path.replace('/dist/', '/src/').replace(/\.js$/, '.ts')}`;
  if (!fs.existsSync(new URL(source, ROOT))) throw new Error(`${source} does not exist; update the stages in ${import.meta.url}`);
}

/** Maps the URL of a bundle file to the module of each of its lines. */
const modulesByLine = new Map();

/** The server runs from a bundle. This replaces the bundle's URL in a frame with the path of the original module. */
function unbundle(frame) {
  const { url, lineNumber } = frame;
  if (!url.startsWith(BUNDLE_URL)) return frame;
  if (!modulesByLine.has(url)) {
    // A comment with the module's path precedes its code.
    let current = url;
    const lines = fs.readFileSync(new URL(url), 'utf8').split('\n');
    const modules = lines.map((line) => (current = /^\/\/ ((?:packages|node_modules)\/.*\.js)$/.exec(line)?.[1] ?? current));
    modulesByLine.set(url, modules);
  }
  return { ...frame, url: modulesByLine.get(url)[lineNumber] ?? url };
}

function stageOf(frame, caller) {
  if (frame.functionName === '(idle)') return undefined;
  const isInModule = (path) => frame.url.includes(`packages/${path}`);
  return stages.find(({ modules, matches }) => modules?.some(isInModule) || matches?.(frame, caller)).name;
}

/** Returns each stage's share of the non-idle time between two readings of the monotonic clock. */
export function stageShares(profile, startUs, endUs) {
  const nodes = profile.nodes.map((node) => ({ ...node, callFrame: unbundle(node.callFrame) }));
  const callers = new Map(nodes.flatMap(({ callFrame, children = [] }) => children.map((child) => [child, callFrame])));
  const stageByNode = new Map(nodes.map(({ id, callFrame }) => [id, stageOf(callFrame, callers.get(id))]));
  const totalsUs = new Map(stages.map(({ name }) => [name, 0]));
  let timeUs = profile.startTime;
  for (const [i, deltaUs] of profile.timeDeltas.entries()) {
    timeUs += deltaUs;
    const stage = stageByNode.get(profile.samples[i]);
    if (stage !== undefined && timeUs >= startUs && timeUs <= endUs) totalsUs.set(stage, totalsUs.get(stage) + deltaUs);
  }
  const busyUs = Math.max(1, sum([...totalsUs.values()]));
  return new Map([...totalsUs].map(([name, us]) => [name, us / busyUs]));
}
