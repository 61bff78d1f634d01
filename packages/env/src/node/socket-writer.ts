// The write side of a Node socket. It coalesces the writes of one event into one system call.
//
// Node's `Writable` costs a request object and several `nextTick` callbacks per write, which for a small message is
// about as much as the system call. So while the stream has nothing queued, bytes go straight to the socket's
// non-blocking descriptor. Whatever the kernel does not accept goes through the stream, which waits for the socket to
// become writable and reports errors. TLS sockets and sockets without a descriptor, as on Windows, use only the stream.
//
// Invariant: bytes reach the descriptor directly only while the stream's queue is empty, so they stay in order.
import { writeSync, writevSync } from 'node:fs';
import type { Socket } from 'node:net';
import { SOCKET_QUEUE_BYTES } from '../net.ts';
import { nextTick } from './host-time.ts';

export class SocketWriter {
  readonly #socket: Socket;
  readonly #fd: number | undefined;
  /** The writes of the current event. */
  #pending: Uint8Array[] = [];
  #pendingBytes = 0;
  #isFlushScheduled = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#fd = descriptorOf(socket);
  }

  /** See `Socket.waitingBytes`. */
  get waitingBytes(): number {
    return this.#pendingBytes + this.#socket.writableLength;
  }

  /** See `Socket.write`. */
  write(bytes: Uint8Array, isLast: boolean): boolean {
    if (!this.#socket.writable) return false;
    this.#pending.push(bytes);
    this.#pendingBytes += bytes.length;
    if (isLast || this.waitingBytes >= SOCKET_QUEUE_BYTES) this.flush();
    else if (!this.#isFlushScheduled) {
      this.#isFlushScheduled = true;
      nextTick(this.#scheduledFlush);
    }
    return !this.#socket.writableNeedDrain;
  }

  readonly #scheduledFlush = (): void => {
    this.#isFlushScheduled = false;
    this.flush();
  };

  /** Passes the pending writes to the kernel or the stream. Discards them if the socket has closed. */
  flush(): void {
    const socket = this.#socket;
    const chunks = this.#pending;
    const length = this.#pendingBytes;
    if (chunks.length === 0) return;
    this.#pending = [];
    this.#pendingBytes = 0;
    // The descriptor of a closed socket may already belong to another file.
    if (!socket.writable) return;
    let written = this.#fd !== undefined && socket.writableLength === 0 ? tryWrite(this.#fd, chunks) : 0;
    if (written === length) return;
    // Corking a single chunk would only send it through the stream's queue.
    if (chunks.length > 1) socket.cork();
    for (const chunk of chunks) {
      if (written < chunk.length) socket.write(written === 0 ? chunk : chunk.subarray(written));
      written = Math.max(0, written - chunk.length);
    }
    if (chunks.length > 1) socket.uncork();
  }
}

/** Returns the descriptor of a connected plaintext socket. `_handle` is undocumented, so its absence is tolerated. */
function descriptorOf(socket: Socket): number | undefined {
  if ('encrypted' in socket) return undefined;
  const fd = (socket as { readonly _handle?: { readonly fd?: unknown } | null })._handle?.fd;
  return typeof fd === 'number' && fd >= 0 ? fd : undefined;
}

/** Returns the number of bytes that the kernel accepted. */
function tryWrite(fd: number, chunks: readonly Uint8Array[]): number {
  try {
    return chunks.length === 1 ? writeSync(fd, chunks[0] as Uint8Array) : writevSync(fd, chunks);
  } catch {
    // The send buffer is full, or the connection is broken. The stream handles both when it repeats the write.
    return 0;
  }
}
