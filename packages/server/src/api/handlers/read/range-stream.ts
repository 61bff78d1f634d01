// The RangeStream call, which returns a range as a sequence of messages of bounded size. Each message is encoded like
// a Range response. Only the start of a stream waits for admission, so a stream that is being read never waits for one
// that is not.
import type { Encoded, ServerStream } from '@distrokv/grpc';
import type { Steps } from '@distrokv/mvcc';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { type ReadMemory, growIn } from '../../../admission/read-queue.ts';
import { type ServiceContext, withHeader } from '../context.ts';
import { kvRows } from '../../pipeline/methods.ts';
import { authorize } from '../../pipeline/policy.ts';
import { encodeRange } from './encode-range.ts';
import { ValueArena } from './value-arena.ts';

type RangeStream = ServerStream<pb.RangeRequest, Encoded>;
/** Steps that also yield chunks. The result is the last chunk, with the header, `count` and `more` of the range. */
type Chunks = Generator<mvccpb.KeyValue[] | Promise<unknown> | undefined, pb.RangeResponse, undefined>;

/** The tag of `RangeStreamResponse.range_response`. */
const RANGE_RESPONSE = 0x0a;

/** What a stream in key order holds while it waits for its client: the stream's queue and a message. */
const STREAM_BYTES = 2 << 20;

interface Message {
  readonly encoded: Encoded;
  readonly isLast: boolean;
}

/** `readChunks` reads the range, `nextMessage` encodes one chunk of it in time slices, and this loop sends as fast as the client reads. */
export async function streamRange(context: ServiceContext, request: pb.RangeRequest, call: RangeStream): Promise<void> {
  const { admission, store } = context;
  const arena = new ValueArena();
  let chunks: Chunks | undefined;
  const readNext = (memory: ReadMemory): Message | Promise<Message> =>
    admission.run(nextMessage(context, (chunks ??= readChunks(context, request, call, memory, arena)), call, arena), call);
  const start = async (_request: unknown, _call: unknown, memory: ReadMemory) => ({ memory, first: await readNext(memory) });
  try {
    // `start` serves both an immediate and a queued read, because `readChunks` authorizes the call in either case.
    const { memory, first } = await admission.reads.admit('stream', request, call, start, start, store.reads.waitForRange(request));
    for (let message = first; ; message = await readNext(memory)) {
      const isWritable = call.send(message.encoded);
      if (message.isLast) return;
      if (!isWritable) await call.writable();
    }
  } finally {
    chunks?.return(undefined as never); // Releases the range's resources if the client canceled the call.
  }
}

/** Runs `chunks` up to its next chunk, passing on its other steps to the scheduler, and encodes that chunk. */
function* nextMessage(context: ServiceContext, chunks: Chunks, { memory }: RangeStream, arena: ValueArena): Steps<Message> {
  let step = chunks.next();
  for (; step.done !== true && !Array.isArray(step.value); step = chunks.next()) yield step.value;
  const { value } = step;
  const isLast = !Array.isArray(value);
  const response = Array.isArray(value) ? pb.RangeResponse.create({ kvs: value }) : withHeader(context, value as pb.RangeResponse);
  yield;
  const encoded = yield* encodeRange(response, memory, RANGE_RESPONSE);
  arena.release();
  return { encoded, isLast };
}

function* readChunks(context: ServiceContext, request: pb.RangeRequest, call: RangeStream, memory: ReadMemory, arena: ValueArena): Chunks {
  const { config, store } = context;
  const chunkBytes = config.rangeChunkBytes ?? config.maxRequestBytes;
  authorize(context, kvRows.rangeStream, request, call); // The read may have been queued.
  if (request.sortTarget === pb.SortTarget.KEY) {
    memory.reserve(STREAM_BYTES);
    const { chunks, toResponse } = store.reads.rangeChunks(request, chunkBytes, arena);
    return toResponse(yield* chunks);
  }
  // Any other order needs the whole range at once.
  const { steps, toResponse } = store.reads.rangeSteps(request, growIn(memory));
  const response = toResponse(yield* steps);
  let from = 0;
  let bytes = 0;
  for (const [i, { key, value }] of response.kvs.entries()) {
    const size = key.length + value.length;
    if (i > from && bytes + size > chunkBytes) {
      yield response.kvs.slice(from, i);
      from = i;
      bytes = 0;
    }
    bytes += size;
  }
  return { ...response, kvs: response.kvs.slice(from) };
}
