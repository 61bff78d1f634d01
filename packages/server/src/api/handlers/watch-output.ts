// The output of one watch stream. All responses pass through it in order, and it tells the stream when to stop producing.
//
// While its connection is blocked, it queues up to `watchQueueBytes`, as far as its sender has memory for that
// (`admission/client-memory.ts`). Without such memory, it takes a small batch whenever all before it has left.
import { type Encoded, FanOut, type ServerStream, type SharedCopies } from '@distrokv/grpc';
import type { EventBatch } from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { ClientMemory, Output, Waiter } from '../../admission/client-memory.ts';
import type { Sender } from '../../admission/sender.ts';

const SMALL_BATCH_BYTES = 64 << 10;

export interface WatchOutputOptions {
  readonly call: ServerStream<pb.WatchRequest, pb.WatchResponse | Encoded>;
  readonly memory: ClientMemory;
  readonly copies: SharedCopies<pb.WatchResponse>;
  readonly maxQueuedBytes: number;
  /** Called when it has room again, after `waitForRoom`. */
  readonly onRoom: () => void;
}

export class WatchOutput implements Output, Waiter {
  sender: Sender;
  readonly fanOut: FanOut<pb.WatchResponse>;
  readonly #options: WatchOutputOptions;
  /** The messages that wait for the connection to become writable. It is empty unless `#isBlocked` is true. */
  #queue: Encoded[] = [];
  #queuedBytes = 0;
  #isBlocked = false;
  /** Whether a batch was too large for the sender's memory. */
  #needsMemory = false;
  #isClosed = false;

  constructor(options: WatchOutputOptions, sender: Sender) {
    this.#options = options;
    this.sender = sender;
    this.fanOut = new FanOut({ emit: (messages) => this.#emit(messages), memory: options.call.memory, copies: options.copies });
  }

  get hasMemory(): boolean {
    return this.#options.memory.hasRoomForEvents(this.sender);
  }

  get hasRoom(): boolean {
    if (this.hasMemory) return !this.#isBlocked || this.#queuedBytes + this.fanOut.pendingBytes < this.#options.maxQueuedBytes;
    return !this.#needsMemory && this.#isEmpty && this.fanOut.pendingBytes < SMALL_BATCH_BYTES;
  }

  /** A batch that is too large comes again in smaller ones, unless it is one large revision. That waits for memory. */
  accepts(batch: EventBatch): boolean {
    if (this.hasMemory || (batch.parts.length === 0 && batch.encoded.length <= SMALL_BATCH_BYTES)) return this.hasRoom;
    this.#needsMemory ||= batch.isSmallest;
    return false;
  }

  get #isEmpty(): boolean {
    return this.unsentBytes === 0 && (this.#options.call.connection?.unsentBytes ?? 0) === 0;
  }

  get unsentBytes(): number {
    return this.#queuedBytes + (this.#options.call.unsentBytes ?? 0);
  }

  drop(): void {
    this.#options.call.reset?.();
  }

  waitForRoom(): void {
    this.#options.memory.wait(this);
  }

  get isStarved(): boolean {
    return this.#needsMemory && !this.#isClosed && this.#isEmpty;
  }

  resume(): boolean {
    if (this.#isClosed) return true;
    if (!this.hasRoom) return false;
    this.#needsMemory = false;
    this.#options.onRoom();
    return this.hasRoom;
  }

  /** Sends the pending responses. While the connection is blocked, they accumulate instead. */
  flush(): void {
    if (!this.#isBlocked) this.fanOut.flush();
  }

  /** Flushes outside a round of deliveries, when no other stream will share the encoded responses. */
  flushNow(): void {
    this.flush();
    this.#options.copies.clear();
  }

  close(): void {
    this.flushNow();
    this.#isClosed = true;
    this.#queue = [];
    this.#queuedBytes = 0;
  }

  #emit(messages: Encoded): void {
    const { call, memory } = this.#options;
    memory.countSent(this.sender, this, messages.bytes.length);
    if (call.connection !== undefined) memory.countSent(this.sender, call.connection, 0);
    if (!this.#isBlocked) return this.#send(messages);
    this.#queue.push(messages);
    this.#queuedBytes += messages.bytes.length;
  }

  #send(messages: Encoded): void {
    const { call } = this.#options;
    if (call.send(messages)) return;
    this.#isBlocked = true;
    call.writable().then(
      () => this.#drain(),
      () => undefined, // The call has ended.
    );
  }

  #drain(): void {
    if (this.#isClosed) return;
    this.#isBlocked = false;
    let sent = 0;
    for (; sent < this.#queue.length && !this.#isBlocked; sent++) {
      const messages = this.#queue[sent] as Encoded;
      this.#queuedBytes -= messages.bytes.length;
      this.#send(messages);
    }
    this.#queue = this.#queue.slice(sent);
    this.flushNow();
    this.resume();
  }
}
