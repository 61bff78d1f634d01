// The RangeStream call, which returns a range as a sequence of messages of bounded size. Each message is encoded like
// a Range response. Only the start of a stream waits for admission, so a stream that is being read never waits for one
// that is not.
import type { Encoded, ServerStream } from '@distrokv/grpc';
import type { Steps } from '@distrokv/mvcc';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { type ReadMemory, heapBytesOf } from '../admission/read-queue.ts';
import { type ServiceContext, withHeader } from '../context.ts';
import { kvRows } from '../pipeline/methods.ts';
import { authorize } from '../pipeline/policy.ts';
import { encodeRange } from './encode-range.ts';
import { ValueArena } from './value-arena.ts';

type RangeStream = ServerStream<pb.RangeRequest, Encoded>;
/** Steps that also yield chunks. The result is the last chunk, with the header, `count` and `more` of the range. */
type Chunks = Generator<mvccpb.KeyValue[] | Promise<unknown> | undefined, pb.RangeResponse, undefined>;

/** The tag of `RangeStreamResponse.range_response`. */
const RANGE_RESPONSE = 0x0a;

export async function streamRange(context: ServiceContext, request: pb.RangeRequest, call: RangeStream): Promise<void> {
  const chunks = readChunks(context, request, call);
  try {
    for (;;) {
      const { message, isLast } = await context.admission.admitChunk(request, call, nextMessage(context, chunks, call));
      const isWritable = call.send(message);
      if (isLast) return;
      if (!isWritable) await call.writable();
    }
  } finally {
    chunks.return(undefined as never); // Releases the range's resources if the client canceled the call.
  }
}

function* nextMessage(context: ServiceContext, chunks: Chunks, { memory }: RangeStream): Steps<{ message: Encoded; isLast: boolean }> {
  for (;;) {
    const { done: isLast, value } = chunks.next();
    if (isLast === true) return { message: yield* encodeRange(withHeader(context, value), memory, RANGE_RESPONSE), isLast };
    yield value instanceof Promise ? value : undefined;
    if (Array.isArray(value))
      return { message: yield* encodeRange(pb.RangeResponse.create({ kvs: value }), memory, RANGE_RESPONSE), isLast: false };
  }
}

function* readChunks(context: ServiceContext, request: pb.RangeRequest, call: RangeStream): Chunks {
  const { config, store } = context;
  const chunkBytes = config.rangeChunkBytes ?? config.maxRequestBytes;
  authorize(context, kvRows.rangeStream, request, call); // The read may have been queued.
  if (request.sortTarget === pb.SortTarget.KEY) {
    const { chunks, toResponse } = store.reads.rangeChunks(request, chunkBytes);
    return toResponse(yield* chunks);
  }
  // Any other order needs the whole range at once.
  const { steps, toResponse } = store.reads.rangeSteps(request);
  const response = toResponse(yield* steps);
  let [from, bytes] = [0, 0];
  for (const [i, { key, value }] of response.kvs.entries()) {
    const size = key.length + value.length;
    if (i > from && bytes + size > chunkBytes) {
      yield response.kvs.slice(from, i);
      [from, bytes] = [i, 0];
    }
    bytes += size;
  }
  return { ...response, kvs: response.kvs.slice(from) };
}
