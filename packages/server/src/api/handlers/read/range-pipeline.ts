// The read path of a Range request, after the chain has passed the read barrier and authorized it:
//
// 1. Admit. The admission controller lets the read start now, or queues it until its turn. A queued read is
//    authorized again, so that permissions are checked against the same state that is read.
// 2. Read. The store produces the result in steps, which run in time slices.
// 3. Encode. A large response is encoded in time slices too. One that exceeds its share of memory is streamed in chunks.
//    A caller in this process receives the response as it is.
//
// Each stage returns a promise only if it has to wait. Async functions would add a fifth to the cost of reading a
// single key.
import { Histogram, exponentialBounds } from '@distrokv/base';
import type { ChunkedResponse, EncodedMessage, ServerCall } from '@distrokv/grpc';
import { type RangeHints, type RoomCheck, StoreLimitError, isInKeyOrder } from '@distrokv/mvcc';
import type { etcdserverpb as pb } from '@distrokv/proto';
import { type ServiceContext, header } from '../context.ts';
import type { AdmissionController } from '../../../admission/controller.ts';
import { type Read, type ReadKind, type ReadMemory, growIn, heapBytesOf } from '../../../admission/read-queue.ts';
import { chunkedRange, chunkedResult } from './chunked-range.ts';
import { encodeRange, encodedRangeLength } from './encode-range.ts';
import { encodingCost, isSmall } from './encode.ts';
import { ValueArena } from './value-arena.ts';
import { kvRows } from '../../pipeline/methods.ts';
import { authorize } from '../../pipeline/policy.ts';

const LATENCY_BOUNDS = exponentialBounds(0.0001, 2, 20);
/** What a streamed response holds while it waits for its client: the stream's queue and a chunk. */
const STREAMED_BYTES = 3 << 19;
/** A larger response that cannot be streamed is at least encoded in chunks. */
const MAX_ENCODED_BYTES = 4 << 20;

/** A caller in this process decodes its values on the same event loop, which takes longer than encoding them would. */
const LOCAL_COST_FACTOR = 4;

/** The three thresholds of `isFasterStreamed`: the bytes read so far, the mean size of a pair, and the expected size of the response. */
const STREAM_AFTER_BYTES = 1 << 20;
const STREAM_PAIR_BYTES = 2 << 10;
const STREAM_RESPONSE_BYTES = 8 << 20;

const NO_HINTS: RangeHints = {};
/** The `job-group` hint: the length of a job queue's key prefix, a comma, and the name of a group of jobs in hexadecimal. */
const JOB_GROUP = /^(\d{1,4}),((?:[0-9a-f]{2})+)$/;

/** A range response as an object, as bytes that are already encoded, or as a stream of chunks. */
type RangeReply = pb.RangeResponse | EncodedMessage | ChunkedResponse;

export class RangePipeline {
  /** Seconds spent in the read stage, by outcome. */
  readonly latency: Readonly<Record<'succeeded' | 'failed', Histogram>> = {
    succeeded: new Histogram(LATENCY_BOUNDS),
    failed: new Histogram(LATENCY_BOUNDS),
  };
  readonly #context: ServiceContext;
  readonly #admission: AdmissionController;

  constructor(context: ServiceContext) {
    this.#context = context;
    this.#admission = context.admission;
  }

  serve(request: pb.RangeRequest, call: ServerCall): RangeReply | Promise<RangeReply> {
    if (request.rangeEnd.length === 0) return this.#admit('point', request, call, this.#readAndEncode);
    if (!this.#admission.reads.isBehindLargeScans(call)) return this.#admit('scan', request, call, this.#readAndEncode);
    // The scan would wait behind large ones of the same sender. If it is short, it is admitted as a point read instead.
    return this.#admission
      .runAsync(this.#context.store.reads.isShort(request), call)
      .then((isShort) => this.#admit(isShort ? 'point' : 'scan', request, call, this.#readLater));
  }

  #admit(
    kind: ReadKind,
    request: pb.RangeRequest,
    call: ServerCall,
    read: Read<pb.RangeRequest, RangeReply>,
  ): RangeReply | Promise<RangeReply> {
    return this.#admission.reads.admit(kind, request, call, read, this.#readLater, this.#context.store.reads.waitForRange(request));
  }

  readonly #readAndEncode: Read<pb.RangeRequest, RangeReply> = (request, call, memory) => {
    const isScan = request.rangeEnd.length > 0;
    // An arena's values are valid only until they are encoded, and only a response that is sent on a connection is certain to be.
    const arena = call.isOnConnection === true ? new ValueArena() : undefined;
    if (isScan && arena !== undefined)
      return isInKeyOrder(request) ? this.#bufferOrStream(request, call, memory, arena) : this.#readWhole(request, call, memory, arena);
    const result = this.#read(request, call, isScan ? growIn(memory) : undefined, arena, false);
    return result instanceof Promise
      ? result.then((response) => this.#encode(response, call, memory, arena))
      : this.#encode(result, call, memory, arena);
  };

  readonly #readLater: Read<pb.RangeRequest, RangeReply> = (request, call, memory) => {
    authorize(this.#context, kvRows.range, request, call);
    return this.#readAndEncode(request, call, memory);
  };

  /** Reads a range in key order into memory. If `hasRoom` stops that with StoreLimitError, starts over and streams the range. */
  async #bufferOrStream(request: pb.RangeRequest, call: ServerCall, memory: ReadMemory, arena: ValueArena): Promise<RangeReply> {
    const hasRoom: RoomCheck = (bytes, count) => memory.tryReserve(heapBytesOf(bytes, count)) && !isFasterStreamed(request, bytes, count);
    try {
      return await this.#encode(await this.#read(request, call, hasRoom, arena, true), call, memory, arena);
    } catch (error) {
      if (!(error instanceof StoreLimitError)) throw error;
      arena.release();
      memory.reserve(STREAMED_BYTES);
      return chunkedRange(this.#context, request, call);
    }
  }

  /** Reads a range in any other order, which needs all pairs at once and so cannot be streamed from the store. */
  async #readWhole(request: pb.RangeRequest, call: ServerCall, memory: ReadMemory, arena: ValueArena): Promise<RangeReply> {
    let readBytes = 0;
    const hasRoom: RoomCheck = (bytes, count) => memory.grow(heapBytesOf((readBytes = bytes), count));
    const response = await this.#read(request, call, hasRoom, arena, false);
    return readBytes < MAX_ENCODED_BYTES
      ? this.#encode(response, call, memory, arena)
      : chunkedResult(this.#context, response, call, arena);
  }

  #read(
    request: pb.RangeRequest,
    call: ServerCall,
    hasRoom: RoomCheck | undefined,
    arena: ValueArena | undefined,
    canStream: boolean,
  ): pb.RangeResponse | Promise<pb.RangeResponse> {
    const { env, store } = this.#context;
    const startedMs = env.clock.monotonicMs();
    try {
      const { steps, toResponse } = store.reads.rangeSteps(request, hasRoom, arena, hintsOf(request, call));
      const result = this.#admission.run(steps, call);
      if (!(result instanceof Promise)) return this.#succeeded(toResponse(result), startedMs);
      return result.then(
        (found) => this.#succeeded(toResponse(found), startedMs),
        (error: unknown) => this.#failed(error, startedMs, canStream),
      );
    } catch (error) {
      return this.#failed(error, startedMs, canStream);
    }
  }

  #succeeded({ header: storeHeader, kvs, more, count }: pb.RangeResponse, startedMs: number): pb.RangeResponse {
    this.latency.succeeded.observe((this.#context.env.clock.monotonicMs() - startedMs) / 1000);
    return { header: header(this.#context, storeHeader?.revision ?? 0), kvs, more, count };
  }

  #failed(error: unknown, startedMs: number, canStream: boolean): never {
    const willBeStreamed = canStream && error instanceof StoreLimitError;
    this.latency[willBeStreamed ? 'succeeded' : 'failed'].observe((this.#context.env.clock.monotonicMs() - startedMs) / 1000);
    throw error;
  }

  #encode(
    response: pb.RangeResponse,
    call: ServerCall,
    memory: ReadMemory,
    arena: ValueArena | undefined,
  ): RangeReply | Promise<RangeReply> {
    if (call.handOver !== undefined) {
      // The store has copied the keys and values for this response alone.
      call.handOver(response, encodedRangeLength(response));
      return this.#admission.admitResponse(response, LOCAL_COST_FACTOR * encodingCost(response.kvs), call);
    }
    const { kvs } = response;
    const cost = encodingCost(kvs);
    // The cost is Infinity for very many pairs. Such a response has reserved its memory while it was read.
    if (cost !== Infinity) memory.reserve(cost);
    const isOneStep = kvs.length < 2 || isSmall(kvs);
    if (!isOneStep) return this.#encodeInSteps(response, call, arena);
    const admitted = this.#admission.admitResponse(response, cost, call);
    // The transport encodes a small response itself. Values in the arena are encoded here, so that the arena can be released.
    if (arena?.isEmpty !== false) return admitted;
    return admitted instanceof Promise
      ? admitted.then(() => this.#encodeInSteps(response, call, arena))
      : this.#encodeInSteps(response, call, arena);
  }

  #encodeInSteps(response: pb.RangeResponse, call: ServerCall, arena: ValueArena | undefined): RangeReply | Promise<RangeReply> {
    const encoded = this.#admission.run(encodeRange(response, call.memory), call);
    if (encoded instanceof Promise) return encoded.finally(() => arena?.release());
    arena?.release();
    return encoded;
  }
}

/** Parses the metadata with which a client waives work that it does not need (`RangeHints`). A malformed hint is ignored. */
function hintsOf({ limit }: pb.RangeRequest, { metadata }: ServerCall): RangeHints {
  if (limit <= 0 || metadata.get('count') !== 'none') return NO_HINTS;
  const text = metadata.get('key-contains');
  const [, folderBytes, name] = JOB_GROUP.exec(metadata.get('job-group') ?? '') ?? [];
  return {
    skipsCount: true,
    keyContains: text === undefined ? undefined : Buffer.from(text, 'hex'),
    jobGroup: name === undefined ? undefined : { folderBytes: Number(folderBytes), name: Buffer.from(name, 'hex') },
  };
}

/**
 * Large values are stored apart from their keys, so measuring a long list of them costs little. Its client then receives
 * the first values while the member reads the others, and no large buffer is needed.
 */
function isFasterStreamed({ limit }: pb.RangeRequest, bytes: number, count: number): boolean {
  const pairBytes = bytes / count;
  return bytes >= STREAM_AFTER_BYTES && pairBytes >= STREAM_PAIR_BYTES && Math.max(count, limit) * pairBytes >= STREAM_RESPONSE_BYTES;
}
