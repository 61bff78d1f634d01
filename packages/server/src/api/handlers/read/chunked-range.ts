// Streams a range response that is too large to buffer.
//
// A gRPC message starts with its length, so the range is scanned twice at the same revision: first its keys, to measure
// the response, then with the values, to send it in chunks as the client reads them. Even the longest range then holds
// only a MiB or two. This works only in key order. Any other order needs all keys at once, and is only encoded in
// chunks.
import { type ChunkWriter, ChunkedResponse, type ServerCall } from '@distrokv/grpc';
import { MAX_RANGE_BYTES, type RangeChunks, type RangeResult, type Steps, keyValueBytes, responseTooLarge, runSteps } from '@distrokv/mvcc';
import { etcdserverpb as pb, type mvccpb } from '@distrokv/proto';
import { type ServiceContext, statusOf, withHeader } from '../context.ts';
import { abortIfRevoked } from '../../pipeline/lasting-calls.ts';
import { kvRows } from '../../pipeline/methods.ts';
import { authorize } from '../../pipeline/policy.ts';
import { encodeRange, encodedLength } from './encode-range.ts';
import { ValueArena } from './value-arena.ts';

const CHUNK_BYTES = 256 << 10;

/** The response reflects the state that is applied when the transport starts to write it. */
export function chunkedRange(context: ServiceContext, request: pb.RangeRequest, call: ServerCall): ChunkedResponse {
  return inSlices(context, call, (output) => scanAndSend(context, request, call, output));
}

/** Sends a response that has been read, without a second copy of it in one buffer. Its values may be in `arena`. */
export function chunkedResult(context: ServiceContext, response: pb.RangeResponse, call: ServerCall, arena: ValueArena): ChunkedResponse {
  return inSlices(context, call, function* (output) {
    const chunks: mvccpb.KeyValue[][] = [];
    let byteLength = 0;
    let chunkStart = -Infinity;
    for (const kv of response.kvs) {
      if (byteLength - chunkStart >= CHUNK_BYTES) {
        chunks.push([]);
        chunkStart = byteLength;
        yield;
      }
      chunks.at(-1)?.push(kv);
      byteLength += encodedLength(kv, kv.value.length);
    }
    yield* enclose(output, response, byteLength, function* () {
      for (const chunk of chunks) yield send(output, chunk);
    });
    arena.release();
  });
}

function inSlices(context: ServiceContext, call: ServerCall, write: (output: ChunkWriter) => Steps<void>): ChunkedResponse {
  return new ChunkedResponse((output) =>
    context.admission.runAsync(write(output), call).catch((error: unknown) => {
      throw statusOf(context, error);
    }),
  );
}

function* scanAndSend(context: ServiceContext, request: pb.RangeRequest, call: ServerCall, output: ChunkWriter): Steps<void> {
  authorize(context, kvRows.range, request, call);
  using _ = abortIfRevoked(context, call, ({ rights }) => rights.checkRead(request));
  // The encoded size of the pairs, and their size as the store counts it toward its limit on a response.
  let byteLength = 0;
  let countedBytes = 0;
  const measure = (kv: mvccpb.KeyValue, valueBytes: number): void => {
    countedBytes += keyValueBytes(kv) + valueBytes;
    if (countedBytes > MAX_RANGE_BYTES) throw responseTooLarge(MAX_RANGE_BYTES);
    byteLength += encodedLength(kv, valueBytes);
  };
  const arena = new ValueArena();
  const { first, second, toResponse, close } = context.store.reads.rangeTwice(request, CHUNK_BYTES, { measure, valueMemory: arena });
  const sendAndRelease = (kvs: mvccpb.KeyValue[]): Promise<void> | undefined => {
    const sent = send(output, kvs);
    arena.release();
    return sent;
  };
  try {
    // The first scan sends nothing. It only calls `measure`, which adds up `byteLength`.
    const response = withHeader(context, toResponse(yield* eachChunk(first, () => undefined)));
    yield* enclose(output, response, byteLength, () => eachChunk(second, sendAndRelease));
  } finally {
    close();
  }
}

/** Sends the other fields of a response around its pairs, which take `byteLength`. */
function* enclose(
  output: ChunkWriter,
  { header, more, count }: pb.RangeResponse,
  byteLength: number,
  sendPairs: () => Steps<unknown>,
): Steps<void> {
  const encoded = (part: Partial<pb.RangeResponse>): Uint8Array => pb.RangeResponse.encode(pb.RangeResponse.create(part));
  const [prefix, suffix] = [encoded({ header }), encoded({ more, count })];
  output.begin(prefix.length + byteLength + suffix.length);
  yield output.add(prefix);
  yield* sendPairs();
  yield output.add(suffix);
}

function send(output: ChunkWriter, kvs: mvccpb.KeyValue[]): Promise<void> | undefined {
  return output.add(runSteps(encodeRange(pb.RangeResponse.create({ kvs }), output.memory)).message);
}

/** Calls `onChunk` for every chunk, including the last one, which is part of the generator's result. */
function* eachChunk(chunks: RangeChunks, onChunk: (kvs: mvccpb.KeyValue[]) => Promise<void> | undefined): Steps<RangeResult> {
  for (let step = chunks.next(); ; step = chunks.next()) {
    if (step.done === true) {
      yield onChunk(step.value.kvs);
      return step.value;
    }
    yield Array.isArray(step.value) ? onChunk(step.value) : step.value;
  }
}
