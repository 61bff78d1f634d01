// The output of one watch stream. All responses pass through it in order, and it tells the stream when to stop producing.
//
// While the connection is blocked, the output queues up to `watchQueueBytes`, provided that the sender has not used up its share of
// the memory for unsent events (`admission/unsent-events.ts`). Beyond that share, the output accepts one small batch at a time,
// and only after everything before it has left the member.
//
// A large revision is read from the history as the client takes it, and the responses behind it wait.
import type { Timer, Timers } from '@distrokv/env';
import { Encoded, FanOut, GrpcError, type MessageParts, type ServerStream, type SharedCopies } from '@distrokv/grpc';
import type { EventBatch, Steps } from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import type { Sender } from '../../../admission/sender.ts';
import type { Output, UnsentEvents, Waiter } from '../../../admission/unsent-events.ts';
import { StreamedRevision } from './streamed-revision.ts';

const SMALL_BATCH_BYTES = 64 << 10;
/** How long a client may read nothing while its large revision keeps a history compaction from reclaiming space. */
const MAX_STALL_MS = 60_000;

export interface WatchOutputOptions {
  readonly call: ServerStream<pb.WatchRequest, pb.WatchResponse | Encoded>;
  readonly timers: Pick<Timers, 'every' | 'yield'>;
  readonly unsent: UnsentEvents;
  readonly copies: SharedCopies<pb.WatchResponse>;
  readonly maxQueuedBytes: number;
  /** Called when it has room again, after `waitForRoom`. */
  readonly onRoom: () => void;
  /** Runs steps in the stream's time slices. It must stop the member if they fail for any reason but the end of the call. */
  readonly run: <T>(steps: Steps<T>) => Promise<T>;
  /** Called after `MAX_STALL_MS`. It must close the output. */
  readonly onStalled: () => void;
}

export class WatchOutput implements Output, Waiter {
  sender: Sender;
  /** The stream adds its responses here. They are encoded and passed to `#emit` when it is flushed. */
  readonly fanOut: FanOut<pb.WatchResponse>;
  readonly #options: WatchOutputOptions;
  /** The messages that wait for the connection to become writable. It is empty unless `#isBlocked` is true. */
  #queue: (Encoded | StreamedRevision)[] = [];
  #queuedBytes = 0;
  #isBlocked = false;
  /** The revisions that are queued or being sent. */
  #streamed: Set<StreamedRevision> | undefined;
  #stallTimer: Timer | undefined;
  #sentBytes = 0;
  #isClosed = false;

  constructor(options: WatchOutputOptions, sender: Sender) {
    this.#options = options;
    this.sender = sender;
    this.fanOut = new FanOut({ emit: (messages) => this.#emit(messages), memory: options.call.memory, copies: options.copies });
  }

  /** Whether the sender is within its share of the memory for unsent events. */
  get hasMemory(): boolean {
    return this.sender.events.roomBytes > 0;
  }

  /** Whether the stream may produce more responses now. */
  get hasRoom(): boolean {
    if (this.#streamed !== undefined) return false;
    if (this.hasMemory) return !this.#isBlocked || this.#queuedBytes + this.fanOut.pendingBytes < this.#options.maxQueuedBytes;
    return this.#queuedBytes === 0 && this.#hasLeft && this.fanOut.pendingBytes < SMALL_BATCH_BYTES;
  }

  /** A batch that is too large comes again in smaller ones, or is streamed. */
  accepts(batch: EventBatch): boolean {
    return this.hasRoom && (this.hasMemory || batch.encoded.length <= SMALL_BATCH_BYTES);
  }

  /** Whether everything that was given to the transport has left the member. */
  get #hasLeft(): boolean {
    const { unsentBytes = 0, connection } = this.#options.call;
    return unsentBytes === 0 && (connection?.unsentBytes ?? 0) === 0;
  }

  get unsentBytes(): number {
    return this.#queuedBytes + (this.#options.call.unsentBytes ?? 0);
  }

  waitForRoom(): void {
    this.#options.unsent.wait(this);
  }

  /** Called periodically after `waitForRoom`. Returns false if the stream must go on waiting. */
  resume(): boolean {
    if (this.#isClosed) return true;
    if (!this.hasRoom) return false;
    this.#options.onRoom();
    return this.hasRoom;
  }

  /** Sends a revision after the responses that have been added, and releases it. */
  stream(revision: StreamedRevision): void {
    (this.#streamed ??= new Set()).add(revision);
    this.#stallTimer ??= this.#watchForStall();
    this.fanOut.flush();
    if (this.#isBlocked) this.#queue.push(revision);
    else this.#startStreaming(revision);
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

  /** Gives all responses to the transport, whatever its backpressure. Returns false in the middle of a large revision. */
  sendAll(): boolean {
    if (this.#streamed !== undefined) return false;
    this.fanOut.flush();
    this.#options.copies.clear();
    for (const messages of this.#queue.splice(0)) this.#write(messages as Encoded);
    return true;
  }

  close(): void {
    this.flushNow();
    this.#isClosed = true;
    this.#queue = [];
    this.#queuedBytes = 0;
    for (const revision of this.#streamed ?? []) this.#release(revision);
  }

  /** Charges the sender for bytes until they have left. The connection is registered too, so that its own backlog is measured. */
  #count({ length }: Uint8Array): void {
    const { call, unsent } = this.#options;
    unsent.countSent(this.sender.events, this, length);
    if (call.connection !== undefined) unsent.countSent(this.sender.events, call.connection, 0);
  }

  #emit(messages: Encoded): void {
    this.#count(messages.bytes);
    if (!this.#isBlocked) return this.#send(messages);
    this.#queue.push(messages);
    this.#queuedBytes += messages.bytes.length;
  }

  #write(messages: Encoded): boolean {
    this.#sentBytes += messages.bytes.length;
    return this.#options.call.send(messages);
  }

  #send(messages: Encoded): void {
    if (this.#write(messages)) return;
    this.#isBlocked = true;
    this.#options.call.writable().then(
      () => this.#drain(),
      () => undefined, // The call has ended.
    );
  }

  #drain(): void {
    if (this.#isClosed) return;
    this.#isBlocked = false;
    let sent = 0;
    for (; sent < this.#queue.length && !this.#isBlocked; sent++) {
      const next = this.#queue[sent] as Encoded | StreamedRevision;
      if (next instanceof StreamedRevision) this.#startStreaming(next);
      else {
        this.#queuedBytes -= next.bytes.length;
        this.#send(next);
      }
    }
    this.#queue = this.#queue.slice(sent);
    this.flushNow();
    this.resume();
  }

  // --- Large revisions. ---

  #startStreaming(revision: StreamedRevision): void {
    this.#isBlocked = true;
    void this.#options.run(this.#streamSteps(revision));
  }

  *#streamSteps(revision: StreamedRevision): Steps<void> {
    const { sendParts } = this.#options.call;
    // The caller may be `#drain`, in the middle of the queue, and must finish before these steps call it again.
    yield Promise.resolve();
    if (sendParts !== undefined && revision.isOneLongMessage) yield sendParts(this.#partsOf(revision));
    else yield* this.#sendChunks(revision);
    this.#release(revision);
    this.#drain();
  }

  /** Lets the JSON gateway read the message part by part. It would otherwise assemble the whole message before it transcodes it. */
  #partsOf(revision: StreamedRevision): MessageParts {
    const { byteLength, parts } = revision.events;
    const read = (index: number): Promise<Uint8Array> => this.#options.run(this.#readPart(revision, index));
    return { count: 1 + parts.length, byteLength: revision.part(0).length + byteLength, read };
  }

  *#readPart(revision: StreamedRevision, index: number): Steps<Uint8Array> {
    yield this.#isClosed ? undefined : revision.prefetch(index);
    if (this.#isClosed) throw new GrpcError('cancelled', 'the watch stream has ended');
    const part = revision.part(index);
    this.#sentBytes += part.length;
    return part;
  }

  *#sendChunks(revision: StreamedRevision): Steps<void> {
    const { call, unsent, timers } = this.#options;
    const maySend = (): boolean => this.#isClosed || this.hasMemory || this.#hasLeft;
    while (!revision.isDone) {
      // A socket that has room takes the previous chunk at the end of this event, so yield once before starting a longer wait.
      if (!maySend()) yield timers.yield();
      if (!maySend())
        yield new Promise<void>((resolve) =>
          unsent.wait({
            resume: () => {
              if (!maySend()) return false;
              resolve();
              return true;
            },
          }),
        );
      const loading = this.#isClosed ? undefined : revision.prefetch();
      if (loading !== undefined) yield loading;
      if (this.#isClosed) return;
      yield this.#sendChunk(revision) ? undefined : call.writable();
    }
  }

  #sendChunk(revision: StreamedRevision): boolean {
    const chunk = revision.next(this.hasMemory ? Infinity : SMALL_BATCH_BYTES);
    this.#count(chunk);
    return this.#write(new Encoded(chunk));
  }

  #release(revision: StreamedRevision): void {
    if (this.#streamed?.delete(revision) !== true) return;
    revision.events.release();
    if (this.#streamed.size > 0) return;
    this.#stallTimer?.cancel();
    this.#streamed = this.#stallTimer = undefined;
  }

  #watchForStall(): Timer {
    const { call, onStalled, timers } = this.#options;
    let lastReadBytes = -1;
    return timers.every(MAX_STALL_MS, () => {
      const readBytes = this.#sentBytes - (call.unsentBytes ?? 0);
      if (readBytes === lastReadBytes && [...(this.#streamed ?? [])].some(({ events }) => events.delaysCompaction)) onStalled();
      lastReadBytes = readBytes;
    });
  }
}
