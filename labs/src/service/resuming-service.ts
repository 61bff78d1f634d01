// A right answer that differs from the model wherever it can, to show that the checks accept other designs.
//
// It keeps everything in the store, and after a crash goes on from there. The store has no transactions, so each entry
// first writes one record with its index and all of its writes, and a start repeats the writes of that record. Gets
// have sessions too, a retry is answered without the log if possible, and snapshots are taken on a timer.
import type { Call, CreateService } from './interface.ts';

type Write = [key: string, value: string | null];

interface Session {
  readonly sequence: number;
  readonly result: string | null;
}

interface Intent {
  readonly index: number;
  readonly writes: readonly Write[];
}

const INTENT = 'intent';
const TICKS_PER_SNAPSHOT = 20;

const idOf = ({ client, sequence }: Call): string => `${sequence} ${client}`;

export const createService: CreateService = (host) => {
  const { store } = host;
  const waiters = new Map<string, (result: string | null) => void>();
  /** The store is ahead of Raft after a crash. */
  let [storeIndex, raftIndex, snapshotIndex, ticks] = [0, 0, 0, 0];

  const sessionOf = ({ client }: Call): Session => JSON.parse(store.get(`session/${client}`) ?? '{"sequence":0,"result":null}') as Session;

  function carryOut({ index, writes }: Intent): void {
    for (const [key, value] of writes)
      if (value === null) store.delete(key);
      else store.put(key, value);
    storeIndex = index;
  }

  function commit(intent: Intent): void {
    store.put(INTENT, JSON.stringify(intent));
    carryOut(intent);
  }

  function clear(): void {
    store.delete(INTENT);
    for (const [key] of [...store.scan('')]) store.delete(key);
  }

  function writesOf(call: Call): Write[] {
    if (call.sequence <= sessionOf(call).sequence) return [];
    const key = `data/${call.key}`;
    const result = store.get(key) ?? null;
    const session: Write = [`session/${call.client}`, JSON.stringify({ sequence: call.sequence, result })];
    if (call.kind === 'get' || (call.kind === 'cas' && result !== call.expected)) return [session];
    return [[key, call.kind === 'delete' ? null : call.value], session];
  }

  const intent = store.get(INTENT);
  if (intent === undefined) clear();
  else carryOut(JSON.parse(intent) as Intent);

  return {
    request(call, respond) {
      const { sequence, result } = sessionOf(call);
      if (call.sequence <= sequence) return respond(result);
      waiters.set(idOf(call), respond);
      host.propose(JSON.stringify(call));
    },
    apply(index, command) {
      raftIndex = index;
      const call = command === null ? undefined : (JSON.parse(command) as Call);
      if (index > storeIndex) commit({ index, writes: call === undefined ? [] : writesOf(call) });
      if (call === undefined) return;
      waiters.get(idOf(call))?.(sessionOf(call).result);
      waiters.delete(idOf(call));
    },
    restore(index, data) {
      [raftIndex, snapshotIndex] = [index, index];
      if (index <= storeIndex) return;
      clear();
      for (const [key, value] of JSON.parse(data) as [string, string][]) store.put(key, value);
      commit({ index, writes: [] });
    },
    tick() {
      if (++ticks % TICKS_PER_SNAPSHOT !== 0 || raftIndex !== storeIndex || raftIndex - snapshotIndex < host.snapshotInterval / 2) return;
      host.snapshot(raftIndex, JSON.stringify([...store.scan('data/', 'data0'), ...store.scan('session/')]));
      snapshotIndex = raftIndex;
    },
  };
};
