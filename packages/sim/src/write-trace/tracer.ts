// Follows one put through a cluster of three, from the client's socket to the LSM compaction that finally drops it.
// The playground presents the result as "Follow one write".
//
// The tracer advances simulated time in small steps until the condition of the next moment holds, and then inspects the
// members while time stands still. No moment depends on a seed or on a fixed time. Their order follows from the
// latencies below: an fsync is faster than a message, and the slow link is slower than a round trip on the other.
import { defined, messageOf, utf8 } from '@distrokv/base';
import type { Channel } from '@distrokv/grpc';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Message } from '@distrokv/raft';
import { History } from '../history.ts';
import { Recorder, type RecordingSink } from '../recording/recorder.ts';
import { call } from '../workload/client.ts';
import type { Operation, OperationResult } from '../workload/operations.ts';
import type { Machine } from '../world/machine.ts';
import { RELIABLE } from '../world/network.ts';
import type { Running } from '../world/process.ts';
import { TableHistory } from './table-history.ts';
import { TappedWorld } from './tapped-world.ts';
import type { EngineState, FileContents, LogState, Moment, Read, TableContents, WriteTrace } from './trace.ts';

const MEMBERS = 3;
const SYNC_MS = [1, 1.5] as const;
const DELAY_MS = [4, 6] as const;
const SLOW_LINK_MS = 15;
const MAX_SOCKET_DELAY_MS = 3;
/** A few puts fill it, so that SSTables are small enough to show. */
const MEMTABLE_BYTES = 3072;

/** The step while the write is being replicated. It is shorter than every latency above. */
const FINE_STEP_MS = 0.1;
const COARSE_STEP_MS = 5;
/** The cluster counts as idle once no log has changed for this long. */
const IDLE_MS = 300;
/** The whole trace takes a few simulated seconds. */
const DEADLINE_MS = 120_000;

const KEY = 'greeting';
const VALUE = 'hello';
const NEWER_VALUE = 'goodbye';
/** The keys of the puts that fill memtables. Each few of them span `KEY`, so that all SSTables overlap. */
const OTHER_KEYS = 'apple kiwi green mango cherry guava fig lemon grape olive date honey garlic peach elder ivy'.split(' ');

export interface TraceWriteOptions {
  readonly seed: number;
  readonly record: RecordingSink;
}

/** Rejects if a checker finds a violation or a moment never comes. On Node.js, await `preloadServer` first. */
export async function traceWrite({ seed, record }: TraceWriteOptions): Promise<WriteTrace> {
  const weather = { ...RELIABLE, delayMs: DELAY_MS };
  const world = new TappedWorld({ seed, usesGrpc: false, weather, socketDelayMs: MAX_SOCKET_DELAY_MS });
  for (let i = 0; i < MEMBERS; i++) world.addMachine(MEMBERS, { memtableBytes: MEMTABLE_BYTES }, {}, { syncMs: SYNC_MS });
  const history = new History();
  const recorder = new Recorder(world, history, record);
  for (const machine of world.machines) machine.start();
  recorder.capture();
  try {
    return await new Tracer(world, history, recorder, await idleLeader(world)).run();
  } finally {
    world.close();
  }
}

/** Advances time in steps of `stepMs` until `find` returns a result. */
async function until<T>(world: TappedWorld, what: string, stepMs: number, find: () => T | false | undefined): Promise<T> {
  for (await world.time.settle(); ; await world.time.advance(stepMs)) {
    if (world.violation) throw world.violation;
    const found = find();
    if (found !== undefined && found !== false) return found;
    if (world.time.monotonicMs() > DEADLINE_MS) throw new Error(`timed out waiting for ${what}`);
  }
}

/** Waits until the members have applied the entries of their start, so that the next entry is the traced write. */
function idleLeader(world: TappedWorld): Promise<Machine> {
  let previous: number | undefined;
  return until(world, 'an idle leader', IDLE_MS, () => {
    const last = world.leader?.process?.running?.member.raft.lastIndex;
    const isIdle = last === previous && world.machines.every(({ process }) => process?.running?.member.raft.applied === last);
    previous = last;
    return isIdle && world.leader;
  });
}

const runningOn = ({ name, process }: Machine): Running => defined(process?.running, `the member on ${name}`);

/** Sends the put to an idle leader, and records each moment of `WriteTrace` in turn: first its replication, and then its storage. */
class Tracer {
  readonly #world: TappedWorld;
  readonly #history: History;
  readonly #recorder: Recorder;
  readonly #leader: Machine;
  readonly #channel: Channel;
  readonly #tables: TableHistory;
  #otherPuts = 0;

  constructor(world: TappedWorld, history: History, recorder: Recorder, leader: Machine) {
    this.#world = world;
    this.#history = history;
    this.#recorder = recorder;
    this.#leader = leader;
    this.#channel = world.connect(leader);
    this.#tables = new TableHistory(runningOn(leader).storage.engine, leader.disk.fs);
    world.time.onQuiescent = () => {
      recorder.capture();
      this.#tables.capture();
    };
  }

  async run(): Promise<WriteTrace> {
    const world = this.#world;
    const [near, far] = world.machines.filter((machine) => machine !== this.#leader) as [Machine, Machine];
    try {
      await this.#await('the connection', this.#channel.ready());
      // Let the rest of the HTTP/2 handshake pass.
      await world.time.advance(IDLE_MS);
      world.network.slow(this.#leader.index, far.index, SLOW_LINK_MS);
      const replication = await this.#traceReplication(near);
      const storage = await this.#traceStorage(replication.apply.revision);
      const members = { leader: this.#leader.index, nearFollower: near.index, farFollower: far.index };
      return { key: KEY, value: VALUE, ...members, ...replication, ...storage };
    } finally {
      this.#channel.close();
    }
  }

  async #traceReplication(
    near: Machine,
  ): Promise<Pick<WriteTrace, 'request' | 'append' | 'leaderSync' | 'followerSync' | 'commit' | 'apply' | 'response' | 'allApplied'>> {
    const { raftMessages, clientWrites, clientReads, machines } = this.#world;
    const { member, storage } = runningOn(this.#leader);
    const nearId = runningOn(near).member.id;
    const before = this.#engineState();
    raftMessages.length = clientWrites.length = clientReads.length = 0;
    const answer = this.#put(KEY, VALUE);
    const isAnswered = hasSettled(answer);

    const request = await this.#moment('the request', () => clientWrites.length > 0 && { bytes: Buffer.concat(clientWrites) });
    const append = await this.#moment('AppendEntries', () => {
      const message = this.#sent('append-entries').find(({ to, entries }) => to === nearId && entries.some(holdsKey));
      return message && { message, entry: defined(message.entries.find(holdsKey), 'the entry') };
    });
    const { index } = append.entry;
    const leaderSync = await this.#moment("the leader's fsync", () => storage.log.lastIndex() >= index && { segment: this.#segment() });
    const followerSync = await this.#moment("the follower's response", () => {
      const responses = this.#sent('append-entries-response');
      const message = responses.find(({ from, success, matchIndex }) => from === nearId && success && matchIndex >= index);
      return message && { message };
    });
    const commit = await this.#moment('the commit', () => member.raft.commit >= index && {});
    const apply = await this.#moment('the entry to be applied', () => {
      const found = member.raft.applied >= index && storage.engine.keyspace('kv').getEntrySync(utf8(KEY));
      return found && { revision: found.version, record: found.value, before, after: this.#engineState() };
    });
    const response = await this.#moment('the response', () => isAnswered() && { bytes: Buffer.concat(clientReads) });
    await answer;
    const allApplied = await this.#moment(
      'the followers',
      () => machines.every((each) => runningOn(each).member.raft.applied >= index) && {},
    );
    return { request, append, leaderSync, followerSync, commit, apply, response, allApplied };
  }

  async #traceStorage(revision: number): Promise<Pick<WriteTrace, 'flush' | 'overwrite' | 'merge' | 'drop'>> {
    const history = this.#tables;
    const holding = (tables: readonly TableContents[], wanted = revision): TableContents | undefined =>
      tables.find(({ entries }) => entries.some((entry) => entry.key === KEY && entry.revision === wanted));

    const table = await this.#putUntil('a flush', () => holding(history.tables));
    const limitBytes = runningOn(this.#leader).storage.engine.tree().memtableLimitBytes;
    const flush = this.#now({ table, puts: this.#otherPuts, limitBytes });

    const { revision: newer } = await this.#await('the overwrite', this.#put(KEY, NEWER_VALUE));
    await this.#putUntil('a second flush', () => holding(history.tables, newer));
    const overwrite = { ...this.#now({ revision: newer, tables: history.tables }), reads: await this.#reads(revision) };

    const merge = this.#now(await this.#putUntil('a merge', () => history.changes.find(({ inputs }) => holding(inputs))));

    const compaction = pb.CompactionRequest.create({ revision: newer });
    await this.#await('the history compaction', this.#channel.unary(pb.KV.methods.compact, compaction));
    const dropping = await this.#putUntil('the write to be dropped', () =>
      history.changes.find(({ inputs, outputs }) => holding(inputs) && !holding(outputs)),
    );
    return { flush, overwrite, merge, drop: { ...this.#now(dropping), revision: newer, reads: await this.#reads(revision) } };
  }

  // --- Waiting ---

  async #moment<T extends object>(what: string, find: () => T | false | undefined): Promise<Moment<T>> {
    return this.#now(await until(this.#world, what, FINE_STEP_MS, find));
  }

  async #await<T>(what: string, work: Promise<T>): Promise<T> {
    await until(this.#world, what, COARSE_STEP_MS, hasSettled(work));
    return await work;
  }

  /** Puts other keys, one at a time, until `find` returns a result. */
  async #putUntil<T>(what: string, find: () => T | undefined): Promise<T> {
    const { engine } = runningOn(this.#leader).storage;
    for (;;) {
      // The tables are decoded only while no flush or LSM compaction is in progress.
      await until(
        this.#world,
        what,
        COARSE_STEP_MS,
        () => engine.stats().frozenMemtables === 0 && engine.tree().mergedPercent === undefined,
      );
      await this.#tables.decode();
      const found = find();
      if (found !== undefined) return found;
      const count = this.#otherPuts++;
      const round = Math.floor(count / OTHER_KEYS.length);
      await this.#await(what, this.#put(`${OTHER_KEYS[count % OTHER_KEYS.length]}${round === 0 ? '' : round}`, String(count)));
    }
  }

  // --- The client ---

  /** Sends a put, which the recording shows on the client's row. */
  async #put(key: string, value: string): Promise<OperationResult> {
    const { time } = this.#world;
    const operation: Operation = { kind: 'step', step: { kind: 'put', key, value, wantsPrevious: false }, serializable: false };
    const entry = this.#history.begin(0, operation, time.monotonicMs(), this.#leader.index);
    this.#recorder.capture();
    const answer = await call(this.#channel, operation, {});
    this.#history.end(entry, { kind: 'answered', answer }, time.monotonicMs());
    return answer;
  }

  /** Reads the key at the latest revision and at `oldRevision`. */
  async #reads(oldRevision: number): Promise<Read[]> {
    const operation: Operation = { kind: 'step', step: { kind: 'range', key: KEY, end: undefined, limit: 0 }, serializable: false };
    const valueOf = ({ steps: [step] }: OperationResult): string => defined(step?.kind === 'range' ? step.keys[0] : undefined, KEY).value;
    const read = async (revision: number): Promise<Read> => ({
      revision,
      result: await call(this.#channel, operation, {}, revision).then(valueOf, messageOf),
    });
    return await this.#await('the reads', Promise.all([read(0), read(oldRevision)]));
  }

  // --- Observations ---

  #now<T extends object>(observed: T): Moment<T> {
    const { match } = runningOn(this.#leader).member.raft;
    const logs = this.#world.machines.map((machine): LogState => {
      const { id, lastIndex: last, durableIndex: durable, commit, applied } = runningOn(machine).member.raft;
      return { last, durable, match: machine === this.#leader ? durable : (match.get(id) ?? 0), commit, applied };
    });
    return { ...observed, atMs: this.#world.time.monotonicMs(), logs };
  }

  #sent<Kind extends Message['kind']>(kind: Kind): Extract<Message, { kind: Kind }>[] {
    return this.#world.raftMessages.filter((message): message is Extract<Message, { kind: Kind }> => message.kind === kind);
  }

  #engineState(): EngineState {
    const { engine, store } = runningOn(this.#leader).storage;
    const { memtableEntries, memtableBytes, tables } = engine.stats();
    return { revision: store.state.revision, memtableEntries, memtableBytes, tables };
  }

  /** The leader's newest log segment, without the preallocated space. */
  #segment(): FileContents {
    const { fs } = this.#leader.disk;
    const paths = fs.files().flatMap(({ path }) => (path.endsWith('.raftlog') ? path : []));
    const path = defined(paths.sort().at(-1), 'a log segment');
    const bytes = new Uint8Array(runningOn(this.#leader).storage.log.newestBytes);
    const file = fs.openSync(path);
    file.readSync(bytes, 0);
    this.#world.spawn(() => file.close());
    return { path, bytes };
  }
}

const holdsKey = ({ data }: { readonly data: Uint8Array }): boolean => Buffer.from(data).includes(KEY);

/** Returns a function that tells whether `promise` has settled. */
function hasSettled(promise: Promise<unknown>): () => boolean {
  let isSettled = false;
  void Promise.allSettled([promise]).then(() => (isSettled = true));
  return () => isSettled;
}
