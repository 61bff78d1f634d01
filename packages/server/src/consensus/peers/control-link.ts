// A second connection to a peer, for the small messages that keep a leader in office and confirm reads.
//
// On one connection, a heartbeat waits for every append that was written before it. Neither a priority queue nor a
// second HTTP/2 stream would help, because the kernel's send buffer alone can hold seconds of data for a thin link.
//
// The connection is an ordinary Exchange stream, which every version accepts beside the first. It lives as long as the
// main connection does, and is only a shortcut: while it is not connected or not writable, its messages take the main
// one. Raft tolerates the reordering between the two.
import { unreachable } from '@distrokv/base';
import { silentLogger } from '@distrokv/env';
import type { Message } from '@distrokv/raft';
import { toPeerMessage } from './codec.ts';
import { type LinkOptions, PeerLink, type PeerStream } from './link.ts';

/** Returns whether a message may overtake the appends and proposals that were sent before it. */
function isControl({ kind }: Message): boolean {
  switch (kind) {
    case 'heartbeat':
    case 'heartbeat-response':
    case 'pre-vote':
    case 'pre-vote-response':
    case 'request-vote':
    case 'request-vote-response':
    case 'read-index':
    case 'read-index-response':
    case 'append-entries-response':
      return true;
    case 'append-entries':
    case 'propose':
    case 'propose-configuration':
    case 'timeout-now': // Its recipient needs the preceding entries to win the election.
      return false;
    default:
      return unreachable(kind);
  }
}

export class ControlLink {
  readonly link: PeerLink;
  #batch: Message[] = [];
  /** The stream, while its send queue is full. */
  #blocked: PeerStream | undefined;

  constructor(target: string, options: LinkOptions) {
    const ignore = (): void => {};
    // The main connection reports on the peer.
    const quiet = { ...options, logger: silentLogger, onFailure: ignore, onRefused: ignore };
    this.link = new PeerLink([target], quiet, { onOpen: ignore, onResumed: ignore, onClosed: ignore });
  }

  /** Returns false if the message must take the main connection. Otherwise call `flush` before yielding. */
  offer(message: Message): boolean {
    const { stream } = this.link;
    if (stream === undefined || stream === this.#blocked || !isControl(message)) return false;
    this.#batch.push(message);
    return true;
  }

  flush(): void {
    const { stream } = this.link;
    if (stream === undefined || this.#batch.length === 0) return;
    const messages = this.#batch.map(toPeerMessage);
    this.#batch = [];
    if (stream.send({ messages, hello: undefined })) return;
    this.#blocked = stream;
    stream.writable().then(
      () => (this.#blocked = undefined),
      () => {}, // The stream has ended.
    );
  }
}
