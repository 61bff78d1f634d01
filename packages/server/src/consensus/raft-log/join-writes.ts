// Joins the small writes that have queued up during a sync into one batch.
//
// Each batch is a round trip to the thread pool, which takes an iteration of the event loop. A busy member queues a write in
// every iteration, so if each were written by itself, the queue would grow for as long as the load lasts.
import type { Entry } from '@distrokv/raft';
import type { Batch } from './codec.ts';

export interface LogWrite extends Batch {
  /** Syncs even if the write is empty. Such a sync has nothing to write, so it does not count in the statistics. */
  readonly probesDisk?: boolean;
  /** Called once the write is durable. */
  readonly onDurable: () => void;
}

/** Returns a queue with the same effect. A joined write has at most `maxBytes` of data, and only its first part may overwrite entries. */
export function joinWrites<Other extends object>(queue: readonly (LogWrite | Other)[], maxBytes: number): (LogWrite | Other)[] {
  const joined: (LogWrite | Other)[] = [];
  let last: JoinedWrite | undefined;
  for (const item of queue) {
    if (!('onDurable' in item)) {
      joined.push(item);
      last = undefined;
      continue;
    }
    const bytes = item.entries.reduce((sum, { data }) => sum + data.length, 0);
    if (last === undefined || last.bytes + bytes > maxBytes || !last.isContinuedBy(item)) joined.push((last = new JoinedWrite()));
    last.add(item, bytes);
  }
  return joined;
}

class JoinedWrite implements LogWrite {
  hardState: LogWrite['hardState'];
  readonly entries: Entry[] = [];
  probesDisk = false;
  bytes = 0;
  readonly #parts: LogWrite[] = [];

  readonly onDurable = (): void => {
    for (const part of this.#parts) part.onDurable();
  };

  isContinuedBy({ entries: [first] }: LogWrite): boolean {
    const last = this.entries.at(-1);
    return first === undefined || last === undefined || first.index === last.index + 1;
  }

  add(write: LogWrite, bytes: number): void {
    this.hardState = write.hardState ?? this.hardState;
    for (const entry of write.entries) this.entries.push(entry);
    this.probesDisk ||= write.probesDisk === true;
    this.bytes += bytes;
    this.#parts.push(write);
  }
}
