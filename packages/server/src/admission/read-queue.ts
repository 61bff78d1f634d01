// Admits reads, and accounts for their memory from the start of a read until its response has left the member.
//
// Each flow has a lane for each kind of read, so that its gets do not wait behind its own lists. A lane may hold as many
// bytes as are still free (Choudhury and Hahne's dynamic threshold), so a busy lane always leaves room for quiet ones. A
// tenant's lane may hold a fifth of that, because a response takes several times its size until its garbage is collected.
//
// - A read starts unless its lane has too many running, or is over its share. Then it waits, round-robin by lane and
//   within a lane by connection. A connection that holds nothing may start a read even in a full lane, so that one
//   client that has stopped reading does not block the other clients of its user. For streams, and beyond a tenant's first
//   few connections, that ends at twice the share. No connection starts its first stream while the whole budget is used.
// - A call whose client has stopped reading is reset if another connection waits for its memory. So is a unary one
//   while the whole budget is used.
// - The size of a response is unknown in advance, so a read reports it as it grows. Beyond the lane's share, the read
//   is streamed if it can be, and otherwise pauses. One paused read at a time may overdraw the budget and finish.
// - Reads that are served from memory need no time slice, so they are limited by their number in each event-loop
//   iteration.
//
// While none of these limits is near, a read that finishes synchronously is only counted, and joins no lane unless
// its response is large.
//
// Invariants:
// 1. No read is refused. A read waits only for running reads, for responses that are being read, for those of its
//    own connection, and for about `MAX_UNREAD_MS` per unread response of another.
// 2. At most one overdrawn read is running, and a lane has at most one overdrawn response.
import { assert, isYieldForced } from '@distrokv/base';
import type { Timer, Timers } from '@distrokv/env';
import { GrpcError, type ServerCall } from '@distrokv/grpc';
import type { RoomCheck } from '@distrokv/mvcc';

/** A get of one key or of a few, any other range, a transaction that may turn out to only read, or a RangeStream. */
export type ReadKind = 'point' | 'scan' | 'txn' | 'stream';

/** A running read's part of the budget. */
export interface ReadMemory {
  /** Sets the bytes that the read holds. The last value is reserved until the response has been sent. */
  hold(bytes: number): void;
  /** Like `hold`, but returns false if the lane is then over its share. */
  tryHold(bytes: number): boolean;
  /** Like `hold`, but returns a promise to wait for if the lane is then over its share. */
  grow(bytes: number): Promise<void> | true;
}

/** Whose read it is. */
export interface Reader {
  readonly flow: string;
  readonly isTenant: boolean;
}

export type Read<Request, Reply> = (request: Request, call: ServerCall, memory: ReadMemory) => Reply | Promise<Reply>;

/** The heap that a key-value pair occupies beyond what the response size limit counts. */
const PAIR_OBJECT_BYTES = 256;

/** Returns the memory of a response in progress, given its size and its number of key-value pairs. */
export function heapBytesOf(bytes: number, count: number): number {
  return bytes + count * PAIR_OBJECT_BYTES;
}

/** Returns the check for a read that cannot be streamed. */
export function growIn(memory: ReadMemory): RoomCheck {
  return (bytes, count) => memory.grow(heapBytesOf(bytes, count));
}

/** The largest typical value, which a get must be assumed to read. */
const VALUE_BYTES = 2 << 20;
/** What a scan may read before it first reports its size. */
const FIRST_SCAN_BYTES = 256 << 10;
const MAX_RUNNING_SCANS = 128;
/** The oldest connection of a lane may have this many streams even if the lane is full, because a client may read several in step. */
const MIN_STREAMS = 16;
/** This many connections of a tenant may have a read even if the lane is full. */
const MIN_CONNECTIONS = 8;
/** A socket takes a smaller response at once. */
const LARGE_RESPONSE_BYTES = 64 << 10;
/** While less than this part of the budget is used, every lane has room. */
const CALM_FRACTION = 1 / 8;
/** The work that one event-loop iteration starts before further reads wait. A read costs 1, plus 1 per 4 KiB. */
const WORK_PER_ITERATION = 512;
/** The work that one iteration takes from the queues, which leaves the rest for new arrivals. */
const QUEUED_WORK_PER_ITERATION = 256;
/** The count of work is reset only once it has reached this, which spares most iterations a callback. */
const RESET_WORK = 128;
/** How long an unread response keeps other reads waiting, and an unread overdrawn response others from overdrawing. */
const MAX_UNREAD_MS = 5000;
const UNREAD_CHECK_MS = 1000;
const TENANT_FRACTION = 1 / 5;

const CANCELLED = new GrpcError('cancelled', 'context canceled', { isAnswer: true });

/** The memory of a caller in this process, which holds the whole response itself. */
const UNLIMITED: ReadMemory = { hold: () => {}, tryHold: () => true, grow: () => true };

class Lane {
  readonly name: string;
  readonly kind: ReadKind;
  readonly isTenant: boolean;
  readonly connections: Map<string, Connection> = new Map();
  /** The connections that have queued reads, in the order of their turns. */
  readonly waiting: Set<Connection> = new Set();
  readonly paused: Set<Ticket> = new Set();
  bytes = 0;
  running = 0;
  /** The connections that have started reads. */
  holders = 0;
  isOverdrawn = false;

  constructor(name: string, kind: ReadKind, isTenant: boolean) {
    this.name = name;
    this.isTenant = isTenant;
    this.kind = kind;
  }
}

/** The reads of one lane on one connection. */
interface Connection {
  readonly lane: Lane;
  readonly queue: Set<Ticket>;
  /** The reads that are running, or whose responses are unsent. */
  started: number;
}

/** The state of one read. */
class Ticket implements ReadMemory {
  readonly kind: ReadKind;
  readonly call: ServerCall;
  /** A `new` read may be running, but has not joined a lane. */
  state: 'new' | 'queued' | 'running' | 'sending' | 'gone' = 'new';
  connection: Connection | undefined = undefined;
  bytes = 0;
  isOverdrawn = false;
  /** Whether the transport has released the call. */
  isReleased = false;
  /** The call's progress at the last check, and for how long that had not changed. */
  progress = -1;
  unreadMs = 0;
  /** Continues a read that is queued or paused. */
  resume: (() => void) | undefined = undefined;
  readonly #queue: ReadQueue;

  constructor(queue: ReadQueue, kind: ReadKind, call: ServerCall) {
    this.#queue = queue;
    this.kind = kind;
    this.call = call;
  }

  hold(bytes: number): void {
    this.#queue.resize(this, bytes);
  }

  tryHold(bytes: number): boolean {
    return this.#queue.tryResize(this, bytes);
  }

  grow(bytes: number): Promise<void> | true {
    return this.tryHold(bytes) || this.isOverdrawn || this.isReleased || this.#queue.pause(this);
  }
}

export class ReadQueue {
  readonly #timers: Timers;
  readonly #budgetBytes: number;
  readonly #readerOf: (call: ServerCall) => Reader;
  /** A lane may run this many gets, and all lanes together twice as many. */
  readonly #maxPointsPerLane: number;
  readonly #lanes = new Map<string, Lane>();
  /** The lanes that have queued reads and those that have paused ones, in the order of their turns. */
  readonly #waiting = new Set<Lane>();
  readonly #paused = new Set<Lane>();
  readonly #sending = new Set<Ticket>();
  /** The bytes of all reads and unsent responses that are not overdrawn. */
  #usedBytes = 0;
  #running = 0;
  #runningPoints = 0;
  #overdraft: Ticket | undefined;
  #overdraftTimer: Timer | undefined;
  #unreadTimer: Timer | undefined;
  #work = 0;
  #isScheduled = false;

  constructor(timers: Timers, budgetBytes: number, readerOf: (call: ServerCall) => Reader) {
    this.#timers = timers;
    this.#budgetBytes = budgetBytes;
    this.#readerOf = readerOf;
    this.#maxPointsPerLane = Math.max(2, Math.floor(budgetBytes / VALUE_BYTES / 2));
  }

  /** The bytes of all reads and unsent responses, except for those that have overdrawn the budget. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Returns whether a scan would wait for large ones of its own flow. */
  isBehindLargeScans(call: ServerCall): boolean {
    const lane = this.#lanes.size === 0 ? undefined : this.#lanes.get(`scan ${this.#readerOf(call).flow}`);
    return lane !== undefined && lane.bytes > lane.running * FIRST_SCAN_BYTES && !(this.#hasSlot(lane) && this.#hasRoom(lane));
  }

  /**
   * Calls `read` now if the limits allow it, and otherwise `readLater` when the read's turn has come. A read whose keys are
   * being deleted awaits `deleted` first, so that it keeps no other read from running.
   */
  admit<Request, Reply>(
    kind: ReadKind,
    request: Request,
    call: ServerCall,
    read: Read<Request, Reply>,
    readLater: Read<Request, Reply>,
    deleted?: Promise<unknown>,
  ): Reply | Promise<Reply> {
    if (deleted !== undefined) return deleted.then(() => this.admit(kind, request, call, readLater, readLater));
    if (call.isOwnProcess === true && call.isOnConnection !== true) return read(request, call, UNLIMITED);
    const ticket = new Ticket(this, kind, call);
    const isForced = isYieldForced('admission');
    const isCalm =
      this.#usedBytes < CALM_FRACTION * this.#budgetBytes &&
      this.#waiting.size === 0 &&
      this.#running < this.#maxPointsPerLane &&
      this.#work < WORK_PER_ITERATION;
    if (!isCalm || isForced || kind === 'stream' || call.isBacklogged === true) {
      const connection = this.#join(ticket);
      const isNext = connection.queue.size === 0 && this.#work < WORK_PER_ITERATION && !isForced;
      // The first connection in a lane's queue may be blocked by its own responses, but otherwise has precedence.
      if (!isNext || !this.#mayStart(connection) || this.#nextOf(connection.lane) !== undefined)
        return this.#enqueue(ticket, connection).then(() => this.#run(ticket, request, readLater));
      this.#start(ticket, connection);
    }
    this.#spend(1);
    return this.#run(ticket, request, read);
  }

  /** See `ReadMemory.hold`. */
  resize(ticket: Ticket, bytes: number): void {
    if (ticket.state === 'running' || ticket.state === 'sending') {
      const added = bytes - ticket.bytes;
      laneOf(ticket).bytes += added;
      if (!ticket.isOverdrawn) this.#usedBytes += added;
    }
    ticket.bytes = bytes;
  }

  /** See `ReadMemory.tryHold`. */
  tryResize(ticket: Ticket, bytes: number): boolean {
    if (ticket.state === 'new') this.#start(ticket, this.#join(ticket));
    this.resize(ticket, bytes);
    return this.#hasRoom(laneOf(ticket)) && !isYieldForced('admission');
  }

  /** Resolves when the read's lane has room, the read may overdraw, or its call has ended. */
  pause(ticket: Ticket): Promise<void> {
    const lane = laneOf(ticket);
    lane.paused.add(ticket);
    this.#paused.add(lane);
    this.#schedule();
    return new Promise((resolve) => (ticket.resume = resolve));
  }

  /** Runs periodically for as long as memory is short. */
  #resetUnread(): void {
    this.#unreadTimer = undefined;
    if (!this.#isShort || this.#sending.size === 0) return;
    this.#unreadTimer = this.#timers.after(UNREAD_CHECK_MS, () => this.#resetUnread());
    for (const ticket of this.#sending) {
      const { progress = 0, unsentBytes = 0 } = ticket.call;
      ticket.unreadMs = progress === ticket.progress && unsentBytes > 0 ? ticket.unreadMs + UNREAD_CHECK_MS : 0;
      ticket.progress = progress;
    }
    const unread = [...this.#sending].filter((ticket) => ticket.unreadMs >= MAX_UNREAD_MS && this.#isInTheWay(ticket));
    for (const { call } of unread) call.reset?.();
  }

  #isInTheWay(ticket: Ticket): boolean {
    const own = connectionOf(ticket);
    const isFull = this.#usedBytes >= this.#budgetBytes;
    if (isFull && ticket.kind !== 'stream') return true;
    for (const { connection } of own.lane.paused) if (connection !== own) return true;
    for (const lane of this.#waiting)
      if (lane === own.lane ? !this.#hasRoom(lane) || isFull : lane.kind === 'stream' && isFull)
        for (const other of lane.waiting) if (other !== own && other.started < MIN_STREAMS) return true;
    return false;
  }

  #run<Request, Reply>(ticket: Ticket, request: Request, read: Read<Request, Reply>): Reply | Promise<Reply> {
    let reply: Reply | Promise<Reply>;
    try {
      if (ticket.isReleased) throw CANCELLED;
      reply = read(request, ticket.call, ticket);
    } catch (error) {
      this.#fail(ticket);
      throw error;
    }
    if (!(reply instanceof Promise)) {
      this.#finish(ticket);
      return reply;
    }
    if (ticket.state === 'new') this.#start(ticket, this.#join(ticket));
    reply.then(
      () => this.#finish(ticket),
      () => this.#fail(ticket),
    );
    return reply;
  }

  /** The call may be attempted again, and the release that ends it would then be reported only to the new ticket. */
  #fail(ticket: Ticket): void {
    this.resize(ticket, 0);
    this.#finish(ticket);
  }

  #join(ticket: Ticket): Connection {
    const { call, kind } = ticket;
    const { flow, isTenant } = this.#readerOf(call);
    const name = `${kind} ${flow}`;
    let lane = this.#lanes.get(name);
    if (lane === undefined) this.#lanes.set(name, (lane = new Lane(name, kind, isTenant)));
    let connection = lane.connections.get(call.peer);
    if (connection === undefined) lane.connections.set(call.peer, (connection = { lane, queue: new Set(), started: 0 }));
    ticket.connection = connection;
    call.onRelease?.(() => this.#onRelease(ticket));
    return connection;
  }

  #shareOf({ isTenant }: Lane): number {
    return Math.max((this.#budgetBytes - this.#usedBytes) * (isTenant ? TENANT_FRACTION : 1), this.#budgetBytes / 128);
  }

  #hasRoom(lane: Lane): boolean {
    return lane.bytes < this.#shareOf(lane);
  }

  #hasSlot({ isTenant, kind, running }: Lane): boolean {
    const fraction = isTenant ? TENANT_FRACTION : 1;
    if (kind !== 'point') return running < fraction * MAX_RUNNING_SCANS;
    return running < fraction * this.#maxPointsPerLane && this.#runningPoints < 2 * this.#maxPointsPerLane;
  }

  #mayStart(connection: Connection): boolean {
    const { lane, started } = connection;
    if (!this.#hasSlot(lane)) return false;
    const limitBytes = 2 * this.#shareOf(lane);
    if (lane.kind !== 'stream')
      return started > 0 ? this.#hasRoom(lane) : !lane.isTenant || lane.holders < MIN_CONNECTIONS || lane.bytes < limitBytes;
    if (started > 0 && started < MIN_STREAMS && lane.connections.values().next().value === connection) return true;
    return this.#usedBytes < this.#budgetBytes && (started < MIN_STREAMS ? lane.bytes < limitBytes : this.#hasRoom(lane));
  }

  /** Returns the first of the lane's waiting connections that may start a read. */
  #nextOf(lane: Lane): Connection | undefined {
    if (this.#hasSlot(lane)) for (const connection of lane.waiting) if (this.#mayStart(connection)) return connection;
    return undefined;
  }

  #enqueue(ticket: Ticket, connection: Connection): Promise<void> {
    ticket.state = 'queued';
    connection.queue.add(ticket);
    connection.lane.waiting.add(connection);
    this.#waiting.add(connection.lane);
    this.#schedule();
    return new Promise((resolve) => (ticket.resume = resolve));
  }

  #dequeue(ticket: Ticket, connection: Connection): void {
    const { lane, queue } = connection;
    queue.delete(ticket);
    if (queue.size === 0) lane.waiting.delete(connection);
    if (lane.waiting.size === 0) this.#waiting.delete(lane);
    ticket.resume?.();
  }

  #start(ticket: Ticket, connection: Connection): void {
    const bytes = Math.max(ticket.bytes, ticket.kind === 'point' ? 0 : FIRST_SCAN_BYTES);
    ticket.state = 'running';
    ticket.bytes = 0;
    if (connection.started++ === 0) connection.lane.holders++;
    this.#countRunning(ticket, 1);
    this.resize(ticket, bytes);
  }

  #countRunning(ticket: Ticket, sign: 1 | -1): void {
    laneOf(ticket).running += sign;
    this.#running += sign;
    if (ticket.kind === 'point') this.#runningPoints += sign;
  }

  #finish(ticket: Ticket): void {
    if (ticket.kind === 'point') this.#spend(ticket.bytes >>> 12);
    if (ticket.state === 'new' && ticket.bytes >= LARGE_RESPONSE_BYTES) this.#start(ticket, this.#join(ticket));
    if (ticket.state !== 'running') return;
    this.#unpause(ticket);
    this.#countRunning(ticket, -1);
    ticket.state = 'sending';
    if (ticket.isReleased || ticket.call.onRelease === undefined || ticket.bytes === 0) return this.#free(ticket);
    this.#sending.add(ticket);
    if (ticket === this.#overdraft) this.#overdraftTimer = this.#timers.after(MAX_UNREAD_MS, () => this.#endOverdraft());
    this.#wake();
  }

  #onRelease(ticket: Ticket): void {
    ticket.isReleased = true;
    if (ticket.state === 'running') this.#unpause(ticket);
    else if (ticket.state === 'sending') this.#free(ticket);
    else if (ticket.state === 'queued') {
      this.#dequeue(ticket, connectionOf(ticket));
      this.#leave(ticket);
    }
  }

  #free(ticket: Ticket): void {
    this.resize(ticket, 0);
    this.#sending.delete(ticket);
    if (--connectionOf(ticket).started === 0) laneOf(ticket).holders--;
    if (ticket.isOverdrawn) laneOf(ticket).isOverdrawn = false;
    if (ticket === this.#overdraft) this.#endOverdraft();
    this.#leave(ticket);
    this.#wake();
  }

  #leave(ticket: Ticket): void {
    const { lane, started, queue } = connectionOf(ticket);
    ticket.state = 'gone';
    if (started === 0 && queue.size === 0) lane.connections.delete(ticket.call.peer);
    if (lane.connections.size > 0) return;
    assert(lane.bytes === 0 && lane.running === 0, 'an idle lane holds nothing');
    this.#lanes.delete(lane.name);
  }

  #unpause(ticket: Ticket): void {
    const lane = laneOf(ticket);
    if (!lane.paused.delete(ticket)) return;
    if (lane.paused.size === 0) this.#paused.delete(lane);
    ticket.resume?.();
  }

  #endOverdraft(): void {
    this.#overdraftTimer?.cancel();
    this.#overdraft = this.#overdraftTimer = undefined;
    this.#wake();
  }

  #spend(work: number): void {
    this.#work += work;
    if (this.#work >= RESET_WORK) this.#schedule();
  }

  #wake(): void {
    if (this.#isShort) this.#schedule();
  }

  get #isShort(): boolean {
    return this.#waiting.size + this.#paused.size > 0 || this.#usedBytes >= this.#budgetBytes;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#timers.defer(() => {
      this.#isScheduled = false;
      this.#work = 0;
      this.#resumePaused();
      this.#startQueued();
      if (this.#unreadTimer === undefined) this.#resetUnread();
    });
  }

  #resumePaused(): void {
    for (const lane of [...this.#paused]) {
      const [oldest] = lane.paused;
      if (this.#hasRoom(lane)) for (const ticket of lane.paused) this.#unpause(ticket);
      else if (oldest !== undefined && this.#overdraft === undefined && !lane.isOverdrawn) {
        this.#overdraft = oldest;
        this.#usedBytes -= oldest.bytes;
        oldest.isOverdrawn = lane.isOverdrawn = true;
        this.#unpause(oldest);
        moveToEnd(this.#paused, lane);
      }
    }
  }

  /** A lane that has started a read moves to the end of the set, where this loop visits it again. */
  #startQueued(): void {
    for (const lane of this.#waiting) {
      if (this.#work >= QUEUED_WORK_PER_ITERATION) return;
      const connection = this.#nextOf(lane);
      const [ticket] = connection?.queue ?? [];
      if (connection === undefined || ticket === undefined) continue;
      this.#dequeue(ticket, connection);
      this.#start(ticket, connection);
      this.#spend(1);
      moveToEnd(lane.waiting, connection);
      moveToEnd(this.#waiting, lane);
    }
  }
}

function connectionOf({ connection }: Ticket): Connection {
  assert(connection !== undefined, 'the read has joined a lane');
  return connection;
}

function laneOf(ticket: Ticket): Lane {
  return connectionOf(ticket).lane;
}

/** Does nothing if the set does not have the item. */
function moveToEnd<T>(set: Set<T>, item: T): void {
  if (set.delete(item)) set.add(item);
}
