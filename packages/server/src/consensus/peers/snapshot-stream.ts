// The wire protocol for Raft snapshots (packages/server/DESIGN.md).
//
// The sender offers a list of files, and the receiver requests the chunks that it lacks, on a stream separate from the
// appends. Requests are pipelined (`data-dir/snapshot/read-ahead.ts`). Responses carry no ID, so the sender must respond in
// order.
//
// A transfer can start from either side. The leader pushes a snapshot to a lagging follower with the Snapshot RPC, and
// a member with a corrupt store pulls one from a peer with the Borrow RPC.
import { type LogIndex, type MemberId, logIndex, messageOf } from '@distrokv/base';
import type { Timers } from '@distrokv/env';
import { type Channel, GrpcError, type ServerStream } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import { MAX_READ_AHEAD_BYTES } from './transport.ts';
import type { LentSnapshot, PeerOptions, SnapshotSource } from './transport.ts';

/**
 * HTTP/2 options for a connection between members. The windows start at the most that a snapshot keeps in flight,
 * because growing them to that size would take a dozen round trips.
 */
export const SNAPSHOT_WINDOW: { readonly streamWindowBytes: number; readonly connectionWindowBytes: number } = {
  streamWindowBytes: MAX_READ_AHEAD_BYTES,
  connectionWindowBytes: MAX_READ_AHEAD_BYTES,
};

const MAX_CHUNK_BYTES = 1 << 20;
/** The timeout for one response. It is long because the first response waits for a memtable flush. */
const RESPONSE_TIMEOUT_MS = 60_000;
const NO_DATA = new Uint8Array(0);
/** No real store has more files than this. */
const MAX_FILES = 1_000_000;

/**
 * The sender's side of the Snapshot RPC. Offers a snapshot and serves chunks until the receiver is done. Returns the
 * last index that the snapshot covers. Rejects with GrpcError.
 */
export async function offerSnapshot(channel: Channel, hello: pb.PeerHello, source: SnapshotSource): Promise<number> {
  const stream = channel.stream(pb.Peer.methods.snapshot);
  stream.send({ offer: { hello, id: source.id, files: [...source.files] }, data: NO_DATA });
  try {
    for await (const request of stream.responses) {
      if (request.done) return request.index;
      const data = await source.read(request.file, request.offset, Math.min(request.length, MAX_CHUNK_BYTES));
      if (!stream.send({ offer: undefined, data })) await stream.writable();
    }
  } finally {
    stream.cancel();
  }
  throw new GrpcError('unavailable', 'the peer closed the snapshot stream');
}

/** The receiver's side of the Snapshot RPC. Passes the offer to `onSnapshot`, and reports completion to the sender. */
export async function receiveSnapshot(
  stream: ServerStream<pb.SnapshotFrame, pb.SnapshotRequest>,
  checkHello: (hello: pb.PeerHello | undefined) => MemberId,
  onSnapshot: (source: SnapshotSource, sender: MemberId) => Promise<LogIndex>,
): Promise<void> {
  const frames = stream.requests[Symbol.asyncIterator]();
  const next = async (): Promise<pb.SnapshotFrame> => {
    const frame = await frames.next();
    if (frame.done === true) throw new GrpcError('cancelled', 'the snapshot stream ended unexpectedly');
    return frame.value;
  };
  const { offer } = await next();
  const sender = checkHello(offer?.hello);
  if (!offer || offer.files.length > MAX_FILES) throw new GrpcError('invalid-argument', 'a snapshot stream must begin with a valid offer');
  const read = async (file: number, offset: number, length: number): Promise<Uint8Array> => {
    const requestedBytes = Math.min(length, MAX_CHUNK_BYTES);
    stream.send({ file, offset, length: requestedBytes, done: false, index: 0, hello: undefined });
    const { data } = await next();
    if (data.length > requestedBytes) throw new GrpcError('invalid-argument', 'a snapshot chunk is larger than requested');
    return data;
  };
  try {
    const index = await onSnapshot({ id: offer.id, files: offer.files, read }, sender);
    stream.send({ file: 0, offset: 0, length: 0, done: true, index, hello: undefined });
  } catch (error) {
    throw error instanceof GrpcError ? error : new GrpcError('internal', messageOf(error), { cause: error });
  }
}

/**
 * The receiver's side of the Borrow RPC. Requests a snapshot that covers at least `index`. Its chunks are fetched as
 * they are read. Rejects with GrpcError.
 */
export async function borrowSnapshot(channel: Channel, hello: pb.PeerHello, index: LogIndex, timers: Timers): Promise<LentSnapshot> {
  const stream = channel.stream(pb.Peer.methods.borrow);
  const frames = stream.responses[Symbol.asyncIterator]();
  const roundTrip = async (request: Omit<pb.SnapshotRequest, 'done'>): Promise<pb.SnapshotFrame> => {
    stream.send({ ...request, done: false });
    const timeout = timers.after(RESPONSE_TIMEOUT_MS, () => stream.cancel());
    try {
      const frame = await frames.next();
      if (frame.done === true) throw new GrpcError('unavailable', 'the peer closed the snapshot stream');
      return frame.value;
    } finally {
      timeout.cancel();
    }
  };
  const close = (): Promise<void> => {
    stream.cancel();
    return Promise.resolve();
  };
  try {
    const { offer } = await roundTrip({ file: 0, offset: 0, length: 0, index, hello });
    if (!offer || offer.files.length > MAX_FILES)
      throw new GrpcError('invalid-argument', 'a snapshot stream must begin with a valid offer');
    const read = async (file: number, offset: number, length: number): Promise<Uint8Array> =>
      (await roundTrip({ file, offset, length: Math.min(length, MAX_CHUNK_BYTES), index: 0, hello: undefined })).data;
    return { id: offer.id, files: offer.files, read, close };
  } catch (error) {
    stream.cancel();
    throw error;
  }
}

/** The sender's side of the Borrow RPC. */
export async function lendSnapshot(
  stream: ServerStream<pb.SnapshotRequest, pb.SnapshotFrame>,
  checkHello: (hello: pb.PeerHello | undefined) => MemberId,
  onBorrow: PeerOptions['onBorrow'],
): Promise<void> {
  let lent: LentSnapshot | undefined;
  try {
    for await (const { hello, index, file, offset, length } of stream.requests) {
      if (lent === undefined) {
        checkHello(hello);
        lent = await onBorrow(logIndex(index));
        stream.send({ offer: { hello: undefined, id: lent.id, files: [...lent.files] }, data: NO_DATA });
      } else {
        const data = await lent.read(file, offset, Math.min(length, MAX_CHUNK_BYTES));
        if (!stream.send({ offer: undefined, data })) await stream.writable();
      }
    }
  } finally {
    await lent?.close();
  }
}
