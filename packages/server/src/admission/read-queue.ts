// Admits reads, and accounts for their memory from the start of a read until its response has left the member.
//
// A *flow* is the calls of one user, or of one connection while authentication is disabled. Each flow has a *lane*, a queue with its
// own account, for each kind of read, so that its gets do not wait behind its own lists. Each lane has a share of the memory
// (`budget.ts`). A tenant, which is a user with a rate limit, has a smaller share, because a response takes several times its size
// until its garbage is collected.
//
// - A read starts unless its lane has too many running, or is over its share. Then it waits, round-robin by connection.
// - A client that has stopped reading can fill its user's lane. So that it does not block the user's other clients, a
//   connection that holds no memory may start one read even in a full lane. This exception has two limits. Once the
//   lane holds twice its share, the exception no longer applies to streams, or to a tenant's connections beyond the
//   first few. And while the member's whole budget is used, no connection starts its first stream.
// - A call whose client has stopped reading is reset if another connection waits for its memory. So is a unary one
//   while the whole budget is used.
// - The size of a response is unknown in advance, so a read reports it as it grows. Beyond the lane's share, the read
//   is streamed if it can be, and otherwise pauses. One paused read at a time may *overdraw*: its bytes are taken
//   out of the budget's count, so that it can finish.
//
// Invariants:
// 1. No read is refused. A read waits only for running reads, for responses that are being read, for those of its
//    own connection, and for about `MAX_UNREAD_MS` per unread response of another.
// 2. A lane has at most one overdrawn response. Apart from writes, at most one overdrawn read is running.
// 3. The response of a write counts only while it is built. It is never reset, and waits for no client to read.
import { assert, isYieldForced } from '@distrokv/base';
import type { Timer, Timers } from '@distrokv/env';
import { GrpcError, type ServerCall } from '@distrokv/grpc';
import type { RoomCheck } from '@distrokv/mvcc';
import { Account, Budget } from './budget.ts';
import type { Sender } from './sender.ts';

/** A get of one key or of a few, any other range, a transaction that may only read, a RangeStream, or a write's long ranges. */
export type ReadKind = 'point' | 'scan' | 'txn' | 'stream' | 'write';

/** A running read's part of the budget. */
export interface ReadMemory {
  /** Sets the bytes that the read holds. The last value counts until the response has been sent. */
  reserve(bytes: number): void;
  /** Like `reserve`, but returns false if the lane is then over its share. */
  tryReserve(bytes: number): boolean;
  /** Like `reserve`, but returns a promise to wait for if the lane is then over its share. */
  grow(bytes: number): Promise<void> | true;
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
/** A lane may always hold this part of the budget. */
const MIN_SHARE = 1 / 128;
/** How long an unread response keeps other reads waiting, and an unread overdrawn response others from overdrawing. */
const MAX_UNREAD_MS = 5000;
const UNREAD_CHECK_MS = 1000;
/** A tenant's lane gets this fraction of the usual share of memory, and of the usual number of running reads. */
const TENANT_FRACTION = 1 / 5;

const CANCELLED = new GrpcError('cancelled', 'context canceled', { isAnswer: true });

/** The memory of a caller in this process, which holds the whole response itself. */
const UNLIMITED: ReadMemory = { reserve: () => {}, tryReserve: () => true, grow: () => true };

type Reader = Pick<Sender, 'flow' | 'isTenant'>;

interface Lane {
  readonly name: string;
  readonly kind: ReadKind;
  readonly isTenant: boolean;
  /** Its reads and unsent responses, except for the overdrawn one. */
  readonly memory: Account;
  readonly connections: Map<string, Connection>;
  /** The lane's read that has overdrawn, until its response has been sent. */
  overdrawn: Ticket | undefined;
  running: number;
  /** The connections that have started reads. */
  holders: number;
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
  readonly connection: Connection;
  readonly call: ServerCall;
  state: 'queued' | 'running' | 'sending' | 'gone' = 'queued';
  bytes = 0;
  /** Whether the transport has released the call. */
  isReleased = false;
  /** The call's progress at the last check, and for how long that had not changed. */
  progress = -1;
  unreadMs = 0;
  /** How long its overdrawn response has kept others from overdrawing. */
  sendingMs = 0;
  /** Continues a read that is queued or paused. */
  resume: (() => void) | undefined = undefined;
  readonly #queue: ReadQueue;

  constructor(queue: ReadQueue, connection: Connection, call: ServerCall) {
    this.#queue = queue;
    this.connection = connection;
    this.call = call;
  }

  reserve(bytes: number): void {
    this.#queue.resize(this, bytes);
  }

  tryReserve(bytes: number): boolean {
    return this.#queue.tryResize(this, bytes);
  }

  grow(bytes: number): Promise<void> | true {
    return this.tryReserve(bytes) || this.connection.lane.overdrawn === this || this.isReleased || this.#queue.pause(this);
  }
}

export class ReadQueue {
  /** All reads and unsent responses, except for those that have overdrawn it. */
  readonly budget: Budget;
  readonly #timers: Timers;
  readonly #readerOf: (call: ServerCall) => Reader;
  /** A lane may run this many gets, and all lanes together twice as many. */
  readonly #maxPointsPerLane: number;
  readonly #lanes = new Map<string, Lane>();
  /** The connections that have queued reads, and the paused reads, in the order of their turns. */
  readonly #waiting = new Set<Connection>();
  readonly #paused = new Set<Ticket>();
  readonly #sending = new Set<Ticket>();
  #runningPoints = 0;
  /** The overdrawn read that keeps others from overdrawing. */
  #overdraft: Ticket | undefined;
  #unreadTimer: Timer | undefined;
  #isScheduled = false;

  constructor(timers: Timers, budgetBytes: number, readerOf: (call: ServerCall) => Reader) {
    this.#timers = timers;
    this.budget = new Budget(budgetBytes);
    this.#readerOf = readerOf;
    this.#maxPointsPerLane = Math.max(2, Math.floor(budgetBytes / VALUE_BYTES / 2));
  }

  /** Returns whether a scan would wait for large ones of its own flow. */
  isBehindLargeScans(call: ServerCall): boolean {
    const lane = this.#fullLane('scan', call);
    return lane !== undefined && bytesOf(lane) > lane.running * FIRST_SCAN_BYTES;
  }

  /** Returns whether a transaction would wait for others of its own flow. */
  isBehindTransactions(call: ServerCall): boolean {
    return this.#fullLane('txn', call) !== undefined;
  }

  #fullLane(kind: ReadKind, call: ServerCall): Lane | undefined {
    const lane = this.#lanes.size === 0 ? undefined : this.#lanes.get(`${kind} ${this.#readerOf(call).flow}`);
    return lane === undefined || (this.#hasSlot(lane) && this.#hasRoom(lane)) ? undefined : lane;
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
    const connection = this.#connectionOf(kind, call);
    const ticket = new Ticket(this, connection, call);
    // While a turn is due, the other connections of the lane have precedence.
    const isNext = connection.queue.size === 0 && !(this.#isScheduled && connection.lane.connections.size > 1);
    let turn: Promise<void> | undefined;
    if (isNext && !isYieldForced('admission') && this.#mayStart(connection)) this.#start(ticket);
    else {
      connection.queue.add(ticket);
      this.#waiting.add(connection);
      turn = this.#suspend(ticket);
    }
    call.onRelease?.(() => this.#onRelease(ticket));
    return turn === undefined ? this.#run(ticket, request, read) : turn.then(() => this.#run(ticket, request, readLater));
  }

  /** See `ReadMemory.reserve`. */
  resize(ticket: Ticket, bytes: number): void {
    const isCounted = (ticket.state === 'running' || ticket.state === 'sending') && ticket.connection.lane.overdrawn !== ticket;
    if (isCounted) ticket.connection.lane.memory.add(bytes - ticket.bytes);
    ticket.bytes = bytes;
  }

  /** See `ReadMemory.tryReserve`. */
  tryResize(ticket: Ticket, bytes: number): boolean {
    this.resize(ticket, bytes);
    return this.#hasRoom(ticket.connection.lane) && !isYieldForced('admission');
  }

  /** Resolves when the read's lane has room, the read may overdraw, or its call has ended. */
  pause(ticket: Ticket): Promise<void> {
    this.#paused.add(ticket);
    return this.#suspend(ticket);
  }

  #suspend(ticket: Ticket): Promise<void> {
    this.#wake();
    return new Promise((resolve) => (ticket.resume = resolve));
  }

  #run<Request, Reply>(ticket: Ticket, request: Request, read: Read<Request, Reply>): Reply | Promise<Reply> {
    try {
      if (ticket.isReleased) throw CANCELLED;
      const reply = read(request, ticket.call, ticket);
      const finish = (): void => this.#finish(ticket, ticket.connection.lane.kind === 'write' ? 0 : ticket.bytes);
      if (reply instanceof Promise) reply.then(finish, () => this.#finish(ticket, 0));
      else finish();
      return reply;
    } catch (error) {
      this.#finish(ticket, 0);
      throw error;
    }
  }

  #connectionOf(kind: ReadKind, call: ServerCall): Connection {
    const { flow, isTenant } = this.#readerOf(call);
    const name = `${kind} ${flow}`;
    let lane = this.#lanes.get(name);
    if (lane === undefined) {
      const memory = new Account(this.budget, isTenant ? TENANT_FRACTION : 1);
      this.#lanes.set(
        name,
        (lane = { name, kind, isTenant, memory, connections: new Map(), overdrawn: undefined, running: 0, holders: 0 }),
      );
    }
    let connection = lane.connections.get(call.peer);
    if (connection === undefined) lane.connections.set(call.peer, (connection = { lane, queue: new Set(), started: 0 }));
    return connection;
  }

  /** Returns whether a lane holds less than a multiple of its share. */
  #hasRoom(lane: Lane, shares = 1): boolean {
    return bytesOf(lane) < shares * Math.max(lane.memory.shareBytes, MIN_SHARE * this.budget.capacityBytes);
  }

  /** Returns whether the number of running reads allows one more. */
  #hasSlot({ isTenant, kind, running }: Lane): boolean {
    const fraction = isTenant ? TENANT_FRACTION : 1;
    if (kind !== 'point') return running < fraction * MAX_RUNNING_SCANS;
    return running < fraction * this.#maxPointsPerLane && this.#runningPoints < 2 * this.#maxPointsPerLane;
  }

  #mayStart(connection: Connection): boolean {
    const { lane, started } = connection;
    if (!this.#hasSlot(lane)) return false;
    // A connection that holds no read may start one in a full lane. For a tenant, that holds only for the first few connections,
    // or until the lane has twice its share.
    if (lane.kind !== 'stream')
      return started > 0 ? this.#hasRoom(lane) : !lane.isTenant || lane.holders < MIN_CONNECTIONS || this.#hasRoom(lane, 2);
    // The lane's oldest connection may add streams up to `MIN_STREAMS` whatever the memory.
    if (started > 0 && started < MIN_STREAMS && lane.connections.values().next().value === connection) return true;
    // Any other stream needs free budget. A connection's first `MIN_STREAMS` may take the lane to twice its share.
    return this.budget.freeBytes > 0 && this.#hasRoom(lane, started < MIN_STREAMS ? 2 : 1);
  }

  #start(ticket: Ticket): void {
    const { connection } = ticket;
    ticket.state = 'running';
    ticket.bytes = connection.lane.kind === 'point' ? 0 : FIRST_SCAN_BYTES;
    connection.lane.memory.add(ticket.bytes);
    if (connection.started++ === 0) connection.lane.holders++;
    this.#countRunning(connection.lane, 1);
  }

  #countRunning(lane: Lane, sign: 1 | -1): void {
    lane.running += sign;
    if (lane.kind === 'point') this.#runningPoints += sign;
  }

  /**
   * Ends the running of a read. Unless `keptBytes` is 0, its memory stays charged until the transport releases the call. A read that
   * has failed keeps no bytes, because its call may be attempted again, and then releases only the new ticket.
   */
  #finish(ticket: Ticket, keptBytes: number): void {
    if (ticket.state !== 'running') return;
    this.#unpause(ticket);
    this.#countRunning(ticket.connection.lane, -1);
    ticket.state = 'sending';
    this.#sending.add(ticket);
    if (ticket.isReleased || ticket.call.onRelease === undefined || keptBytes === 0) this.#leave(ticket);
    else this.#wake();
  }

  #onRelease(ticket: Ticket): void {
    ticket.isReleased = true;
    this.#unpause(ticket);
    if (ticket.state === 'queued') this.#dequeue(ticket);
    if (ticket.state === 'queued' || ticket.state === 'sending') this.#leave(ticket);
  }

  #dequeue(ticket: Ticket): void {
    const { connection } = ticket;
    connection.queue.delete(ticket);
    this.#waiting.delete(connection);
    if (connection.queue.size > 0) this.#waiting.add(connection);
    ticket.resume?.();
  }

  #unpause(ticket: Ticket): void {
    if (this.#paused.delete(ticket)) ticket.resume?.();
  }

  #leave(ticket: Ticket): void {
    const { connection } = ticket;
    const { lane } = connection;
    this.resize(ticket, 0);
    ticket.state = 'gone';
    if (this.#sending.delete(ticket) && --connection.started === 0) lane.holders--;
    if (lane.overdrawn === ticket) lane.overdrawn = undefined;
    if (this.#overdraft === ticket) this.#overdraft = undefined;
    if (connection.started === 0 && connection.queue.size === 0) lane.connections.delete(ticket.call.peer);
    this.#wake();
    if (lane.connections.size > 0) return;
    assert(lane.memory.bytes === 0 && lane.running === 0, 'an idle lane holds nothing');
    this.#lanes.delete(lane.name);
  }

  /** Whether memory is short: a read waits or is paused, or the whole budget is used. */
  get #isShort(): boolean {
    return this.#waiting.size + this.#paused.size > 0 || this.budget.freeBytes <= 0;
  }

  /** Gives the reads that wait a turn in the next event-loop iteration. */
  #wake(): void {
    if (this.#isScheduled || !this.#isShort) return;
    this.#isScheduled = true;
    this.#timers.defer(() => {
      this.#isScheduled = false;
      for (const ticket of this.#paused) if (this.#hasRoom(ticket.connection.lane) || this.#overdraw(ticket)) this.#unpause(ticket);
      // A connection that starts a read moves to the end of the set, where this loop visits it again.
      for (const connection of this.#waiting) {
        const [ticket] = connection.queue;
        if (ticket === undefined || !this.#mayStart(connection)) continue;
        this.#dequeue(ticket);
        this.#start(ticket);
      }
      if (this.#unreadTimer === undefined) this.#resetUnread();
    });
  }

  /** Lets a paused read overdraw if invariant 2 allows it, and returns whether it did. */
  #overdraw(ticket: Ticket): boolean {
    const { lane } = ticket.connection;
    // Unless it belongs to a write, the read must also hold the member's single overdraft, which `??=` gives it if that is free.
    if (lane.overdrawn !== undefined || (lane.kind !== 'write' && (this.#overdraft ??= ticket) !== ticket)) return false;
    lane.memory.add(-ticket.bytes);
    lane.overdrawn = ticket;
    return true;
  }

  /**
   * Resets the calls whose clients have not read for `MAX_UNREAD_MS` and that keep others waiting. It also frees the overdraft of a
   * response that has been sending for that long. It runs periodically for as long as memory is short.
   */
  #resetUnread(): void {
    this.#unreadTimer = undefined;
    if (!this.#isShort || this.#sending.size === 0) return;
    this.#unreadTimer = this.#timers.after(UNREAD_CHECK_MS, () => this.#resetUnread());
    for (const ticket of this.#sending) {
      const { progress = 0, unsentBytes = 0 } = ticket.call;
      ticket.unreadMs = progress === ticket.progress && unsentBytes > 0 ? ticket.unreadMs + UNREAD_CHECK_MS : 0;
      ticket.progress = progress;
      if (ticket !== this.#overdraft || (ticket.sendingMs += UNREAD_CHECK_MS) <= MAX_UNREAD_MS) continue;
      this.#overdraft = undefined;
      this.#wake();
    }
    const unread = [...this.#sending].filter((ticket) => ticket.unreadMs >= MAX_UNREAD_MS && this.#isInTheWay(ticket.connection));
    for (const { call } of unread) call.reset?.();
  }

  /**
   * Returns whether the unread responses of a connection hold memory that others need. They do if they are unary and the whole budget
   * is used, if another connection has a paused read in their lane, or if another connection's read waits for memory that they would
   * free.
   */
  #isInTheWay(own: Connection): boolean {
    const isFull = this.budget.freeBytes <= 0;
    if (isFull && own.lane.kind !== 'stream') return true;
    for (const { connection } of this.#paused) if (connection !== own && connection.lane === own.lane) return true;
    const waitsForOwn = ({ lane }: Connection): boolean =>
      lane === own.lane ? isFull || !this.#hasRoom(lane) : isFull && lane.kind === 'stream';
    for (const other of this.#waiting) if (other !== own && other.started < MIN_STREAMS && waitsForOwn(other)) return true;
    return false;
  }
}

function bytesOf({ memory, overdrawn }: Lane): number {
  return memory.bytes + (overdrawn?.bytes ?? 0);
}
