// Runs DistroKV's Raft behind the interface of the checks. It is the driver of the Ready loop, and has no rule of Raft.
import { type LogIndex, type MemberId, type Term, randomFrom } from '@distrokv/base';
import { type Entry, type HardState, MemoryLog, type Message, Raft, type Ready, configurationOf } from '@distrokv/raft';
import type { CreateMember, Host, Member } from './interface.ts';

interface Snapshot {
  readonly index: LogIndex;
  readonly term: Term;
  readonly data: string;
}

/** An entry whose data is text, which is cheap to copy and easy to read in a history. */
type TextEntry = Omit<Entry, 'data'> & { readonly data: string };

interface Saved {
  readonly hardState: HardState;
  readonly snapshot: Snapshot;
  readonly entries: readonly TextEntry[];
}

/** The core leaves the transfer of snapshots to its driver. */
type Envelope = { readonly message: Message; readonly entries?: readonly TextEntry[] } | { readonly snapshot: Snapshot };

const NOTHING_SAVED = { hardState: { term: 0, vote: undefined, commit: 0 }, snapshot: { index: 0, term: 0, data: '' }, entries: [] };

const idOf = (id: number): MemberId => BigInt(id) as MemberId;
// Unlike UTF-8, this encoding keeps every string, even one with half of a surrogate pair.
const bytesOf = (text: string): Uint8Array => Buffer.from(text, 'utf16le');
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf16le');
const encode = (entry: Entry): TextEntry => ({ ...entry, data: textOf(entry.data) });
const decode = (entry: TextEntry): Entry => ({ ...entry, data: bytesOf(entry.data) });

export const realRaft: CreateMember = (host, saved) => new Driver(host, (saved ?? NOTHING_SAVED) as Saved);

class Driver implements Member {
  readonly #host: Host;
  /** Some members write only at the next tick, as with a slow disk. */
  readonly #writesLate: boolean;
  readonly #writes: Ready[] = [];
  #saved: Saved;
  #log = new MemoryLog();
  #raft: Raft;
  #status = { term: 0, isLeader: false };

  constructor(host: Host, saved: Saved) {
    this.#host = host;
    this.#writesLate = host.random() < 0.5;
    this.#saved = saved;
    this.#raft = this.#start();
  }

  #start(): Raft {
    const host = this.#host;
    const { hardState, snapshot, entries } = this.#saved;
    const { index, term } = snapshot;
    // A MemoryLog starts at index 1, so it is filled up to the snapshot and then compacted.
    this.#log = new MemoryLog(
      Array.from({ length: index }, (_, i) => decode({ index: (i + 1) as LogIndex, term, kind: 'noop', data: '' })),
    );
    this.#log.compact(index);
    this.#log.append(entries.map(decode));
    if (index > 0) host.restore(index, snapshot.data);
    this.#status = { term: hardState.term, isLeader: false };
    return new Raft({
      id: idOf(host.id),
      configuration: configurationOf([host.id, ...host.peers].toSorted((a, b) => a - b).map(idOf)),
      hardState,
      storage: this.#log,
      applied: index,
      random: randomFrom(() => Math.floor(host.random() * 2 ** 32)),
      electionTicks: 15,
      heartbeatTicks: 5,
      // With small messages, old entries can arrive without the no-op that follows them.
      maxAppendBytes: host.random() < 0.5 ? 1 : 1000,
    });
  }

  status(): { term: number; isLeader: boolean } {
    return this.#status;
  }

  tick(): void {
    this.#write();
    this.#raft.tick();
    this.#drain();
  }

  receive(_from: number, received: unknown): void {
    const envelope = received as Envelope;
    if ('snapshot' in envelope) this.#install(envelope.snapshot);
    else {
      const { message, entries = [] } = envelope;
      const rejection = this.#raft.step(message.kind === 'append-entries' ? { ...message, entries: entries.map(decode) } : message);
      if (rejection === 'lost-entries') throw new Error('this member has lost entries that it acknowledged');
    }
    this.#drain();
  }

  propose(command: string): void {
    this.#raft.propose([bytesOf(command)]);
    this.#drain();
  }

  snapshot(at: number, data: string): void {
    const index = at as LogIndex;
    const snapshot = { index, term: this.#log.termAt(index) as Term, data };
    this.#log.compact(index);
    this.#save({ ...this.#saved, snapshot, entries: this.#saved.entries.filter((entry) => entry.index > index) });
  }

  /** As in the server, the core is stopped and started again on the snapshot. */
  #install(snapshot: Snapshot): void {
    while (this.#writes.length > 0) {
      this.#write();
      this.#drain();
    }
    if (!this.#raft.needsSnapshot(snapshot.index, snapshot.term)) return;
    const { term, vote } = this.#saved.hardState;
    const election = term < snapshot.term ? { term: snapshot.term, vote: undefined } : { term, vote };
    this.#save({ hardState: { ...election, commit: snapshot.index }, snapshot, entries: [] });
    this.#raft = this.#start();
  }

  #drain(): void {
    const raft = this.#raft;
    while (raft.hasReady()) {
      const ready = raft.ready();
      if (ready.softState) this.#status = { term: ready.softState.term, isLeader: ready.softState.role === 'leader' };
      this.#send(ready.messages);
      if (ready.writeId > 0) this.#writes.push(ready);
      if (!this.#writesLate) this.#write();
      for (const { index, kind, data } of ready.committed) {
        this.#host.apply(index, kind === 'command' ? textOf(data) : null);
        raft.applied(index);
      }
      for (const to of ready.snapshots) {
        this.#host.send(Number(to), { snapshot: this.#saved.snapshot });
        raft.snapshotSent(to, this.#saved.snapshot.index); // If it is lost, the follower rejects the next append.
      }
    }
  }

  #write(): void {
    for (const { writeId, hardState = this.#saved.hardState, entries, messagesAfterPersist } of this.#writes.splice(0)) {
      const kept = this.#saved.entries.filter(({ index }) => index < (entries[0]?.index ?? Infinity));
      this.#log.append(entries);
      this.#save({ ...this.#saved, hardState, entries: [...kept, ...entries.map(encode)] });
      this.#send(messagesAfterPersist);
      this.#raft.persisted(writeId);
    }
  }

  #save(saved: Saved): void {
    this.#saved = saved;
    this.#host.save(saved);
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      const hasEntries = message.kind === 'append-entries';
      this.#host.send(
        Number(message.to),
        hasEntries ? { message: { ...message, entries: [] }, entries: message.entries.map(encode) } : { message },
      );
    }
  }
}
