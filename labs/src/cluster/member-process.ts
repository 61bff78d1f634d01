// The process of one member. It gives the three files what the checks only simulate: a clock, files and a network.
import { writeSync } from 'node:fs';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { inspect } from 'node:util';
import { Worker } from 'node:worker_threads';
import { GrpcError, type Handlers, createChannel, createServer } from '@distrokv/grpc';
import { copy } from '../design/data.ts';
import { replaceModules } from '../runner/module-hooks.ts';
import { Replica } from '../service/replica.ts';
import { addClientApi } from './api.ts';
import { openDisk, replaceFile } from './file-disk.ts';
import { Gateway } from './gateway.ts';
import { HOST, IDS, type Layout, addressOf, directoryOf, lockMember, portOf } from './layout.ts';
import { PEER, deserialize, serialize } from './peer-protocol.ts';
import type { WatchdogData } from './watchdog.ts';

/** Arrives on standard input. */
export interface MemberSettings {
  readonly id: number;
  readonly layout: Layout;
  /** The code of the three files, by the URLs of the blank ones. */
  readonly modules: Readonly<Record<string, string>>;
  readonly parentPid: number;
}

const TICK_MS = 10;
const SNAPSHOT_INTERVAL = 100;
/** Messages to a peer that hangs are dropped after this time. */
const SEND_TIMEOUT_MS = 5000;
const RECONNECT_MS = 100;
/** A snapshot is one message. */
const MAX_MESSAGE_BYTES = 2 ** 30;
const STATE_FILE = 'state';

const { id, layout, modules, parentPid } = (await json(process.stdin)) as MemberSettings;

/** Ends the process, and prints the error with the frames that are in the three files, if it has any. */
function fail(error: unknown): never {
  const lines = ((error instanceof Error && error.stack) || `the code threw ${inspect(error)}`).split('\n');
  const isInPart = (line: string): boolean => Object.keys(modules).some((url) => line.includes(url));
  const shown = lines.some(isInPart) ? lines.filter((line) => isInPart(line) || !line.startsWith('    at ')) : lines;
  writeSync(2, `${shown.join('\n')}\n`);
  process.exit(1);
}

process.on('uncaughtException', fail);
// Ctrl-C reaches the command too, which then ends its members.
process.on('SIGINT', () => {});
const workerData: WatchdogData = { parentPid, steps: new Int32Array(new SharedArrayBuffer(4)) };
new Worker(new URL('./watchdog.js', import.meta.url), { workerData }).unref();

await lockMember(layout, id);
replaceModules(modules);
const channels = new Map(IDS.map((each) => [each, createChannel(addressOf(layout, each), { maxReconnectMs: RECONNECT_MS })]));
const raftDisk = openDisk(join(directoryOf(layout, id), 'raft'));
const replica = new Replica({
  createMember: (await import('../design/raft.ts')).createMember,
  createService: (await import('../service/service.ts')).createService,
  store: (await import('../engine/engine.ts')).openEngine(openDisk(join(directoryOf(layout, id), 'engine'))),
  id,
  peers: IDS.filter((each) => each !== id),
  snapshotInterval: SNAPSHOT_INTERVAL,
  random: Math.random,
  saved: raftDisk.list().includes(STATE_FILE) ? deserialize(raftDisk.read(STATE_FILE, 0, raftDisk.size(STATE_FILE))) : undefined,
  save: (state) => replaceFile(raftDisk, STATE_FILE, serialize(copy(state))),
  send(to, message) {
    const channel = channels.get(to);
    if (channel === undefined) throw new Error(`host.send: there is no member ${inspect(to)}`);
    // Raft expects messages to be lost.
    channel.unary(PEER.methods.send, { from: id, message: copy(message) }, { timeoutMs: SEND_TIMEOUT_MS }).catch(() => {});
  },
});

let ledTerm: number | undefined;

/** Calls the replica. The gRPC server would turn an exception into a status, and go on with a broken member. */
function step<T>(work: () => T): T {
  Atomics.add(workerData.steps, 0, 1);
  try {
    const result = work();
    const { term, isLeader } = replica.status();
    if (isLeader && term !== ledTerm) {
      ledTerm = term;
      process.stdout.write(`LEADER of term ${term}, process ${process.pid}\n`);
    }
    return result;
  } catch (error) {
    return fail(error);
  }
}

let lastTurn = Promise.resolve();
const peerHandlers: Handlers<typeof PEER> = {
  send({ from, message }) {
    step(() => replica.receive(from, message));
    return {};
  },
  async call(call) {
    // Each call blocks on the disk, so a burst of them in one turn of the event loop would hold up the heartbeats.
    await (lastTurn = lastTurn.then(() => nextTurn()));
    const result = await new Promise<string | null>((respond) => {
      if (!step(() => replica.request(call, respond))) throw new GrpcError('unavailable', `n${id} does not lead`);
    });
    return { result };
  },
};

const server = createServer({ maxReceiveBytes: MAX_MESSAGE_BYTES });
server.addService(PEER, peerHandlers);
addClientApi(server, new Gateway([...channels.values()]));
await server.listen({ host: HOST, port: portOf(layout, id) });
setInterval(() => step(() => replica.tick()), TICK_MS);
process.stdout.write(`serves ${addressOf(layout, id)}, process ${process.pid}\n`);
process.send?.('ready');
