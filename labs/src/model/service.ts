// The model's service: a linearizable key-value store on Raft, behind the interface of chapter 16.
//
// Raft gives every member the same commands in the same order. So the service puts each call into the log, and every
// member executes it when it comes out. The member that got the call then responds. Three things are left to solve:
//
// - A leader can be replaced without knowing it, and its data is then stale. So even a get goes through the log, where
//   a deposed leader cannot commit it.
// - A client that gets no response cannot know whether its write happened, and sends it again, so the log can have it
//   twice. The state therefore includes each client's last write with its result, and a second copy only looks that up.
// - The log cannot grow forever. A snapshot of the state takes the place of the entries that led to it.
import type { Call, CreateService, Host, Operation, Service } from '../service/interface.ts';

/** The value that the key had before an operation, or null if it had none. */
type Result = string | null;

/** A client's last write. It makes one call at a time, so it has the results of all earlier ones. */
interface Session {
  readonly sequence: number;
  readonly result: Result;
}

/** A call that came to this member, and has not come out of the log yet. */
interface Waiter {
  readonly sequence: number;
  readonly respond: (result: Result) => void;
}

/** The replicated state. It has lists of pairs, because an object cannot take every string as a key. */
interface Snapshot {
  readonly pairs: [key: string, value: string][];
  readonly sessions: [client: string, session: Session][];
}

class KeyValueService implements Service {
  readonly #host: Host;
  /**
   * Like the store, this is replicated state: only `apply` and `restore` change it, so it is the same on all members.
   */
  #sessions = new Map<string, Session>();
  /** This is local, and is lost in a crash together with the clients' connections. */
  readonly #waiters = new Map<string, Waiter>();
  #snapshotIndex = 0;

  constructor(host: Host) {
    this.#host = host;
  }

  request(call: Call, respond: (result: Result) => void): void {
    const { client, sequence } = call;
    // A late copy of an earlier call must not displace the call for which the client now waits.
    if (sequence < (this.#waiters.get(client)?.sequence ?? 0)) return;
    this.#waiters.set(client, { sequence, respond });
    this.#host.propose(JSON.stringify(call));
  }

  apply(index: number, command: string | null): void {
    // The store survives a crash, but Raft then starts over, from its snapshot or from index 1. Entries that ran again
    // on the newer data would have other results, so the store is first taken back to the same point.
    if (index === 1) this.#replaceData([]);
    if (command !== null) this.#applyCall(JSON.parse(command) as Call);
    if (index - this.#snapshotIndex >= this.#host.snapshotInterval) this.#takeSnapshot(index);
  }

  restore(index: number, data: string): void {
    const { pairs, sessions } = JSON.parse(data) as Snapshot;
    this.#replaceData(pairs);
    this.#sessions = new Map(sessions);
    this.#snapshotIndex = index;
  }

  #applyCall(call: Call): void {
    // A get changes nothing, so it may run twice, and needs no session.
    const result = call.kind === 'get' ? this.#execute(call) : this.#executeOnce(call);
    // The entry itself says whom it answers. Its position does not, because another leader may have replaced what this
    // member proposed. The waiter of such a lost entry gets no response, and its client tries again.
    const waiter = this.#waiters.get(call.client);
    if (waiter?.sequence !== call.sequence) return;
    this.#waiters.delete(call.client);
    waiter.respond(result);
  }

  /**
   * Copies are recognized here and not in `request`, because two of them can be in the log before either is applied.
   */
  #executeOnce(call: Call): Result {
    const session = this.#sessions.get(call.client);
    // For a copy of an even earlier write, this is the wrong result, but its client has moved on and ignores it.
    if (session !== undefined && call.sequence <= session.sequence) return session.result;
    const result = this.#execute(call);
    this.#sessions.set(call.client, { sequence: call.sequence, result });
    return result;
  }

  #execute(operation: Operation): Result {
    const { store } = this.#host;
    const previous = store.get(operation.key) ?? null;
    switch (operation.kind) {
      case 'get':
        break;
      case 'put':
        store.put(operation.key, operation.value);
        break;
      case 'delete':
        store.delete(operation.key);
        break;
      case 'cas':
        if (previous === operation.expected) store.put(operation.key, operation.value);
        break;
    }
    return previous;
  }

  /** Without the sessions, a member that starts from this snapshot would execute a retried write again. */
  #takeSnapshot(index: number): void {
    const snapshot: Snapshot = { pairs: [...this.#host.store.scan('')], sessions: [...this.#sessions] };
    this.#host.snapshot(index, JSON.stringify(snapshot));
    this.#snapshotIndex = index;
  }

  /**
   * Writes only the differences, since each write waits for the disk. After a crash in between, all of it runs again.
   */
  #replaceData(pairs: Snapshot['pairs']): void {
    const { store } = this.#host;
    const present = new Map(store.scan(''));
    const wanted = new Map(pairs);
    for (const key of present.keys()) if (!wanted.has(key)) store.delete(key);
    for (const [key, value] of wanted) if (present.get(key) !== value) store.put(key, value);
  }
}

export const createService: CreateService = (host) => new KeyValueService(host);
