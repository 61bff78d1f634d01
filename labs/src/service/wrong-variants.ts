// The known mistakes in a service, as edits of a right one, with the stage that must reject each and the rule to name.
import type { Replacement } from '../labs/lab.ts';
import type { StageName } from './properties.ts';
import { APPLY, PROPOSE, REQUEST, RESUMING_SERVICE, SHARED_BARRIERS, SNAPSHOT_IS_DUE, type Variant, adding } from './right-variants.ts';
import type { Rule } from './rules.ts';

export interface Mistake extends Variant {
  /** A mistake that breaks two rules is named after the one that its run shows. */
  readonly rules: readonly Rule[];
}

const breaks = (rule: Rule | readonly Rule[], ...edits: Replacement[]): Mistake => ({ rules: [rule].flat(), edits });
const readsLocally = (condition: string): Replacement => [
  REQUEST,
  `if (call.kind === 'get' && ${condition}) return respond(this.#execute(call)); ${REQUEST}`,
];

const EITHER: readonly Rule[] = ['Exactly Once', 'Linearizability'];
const IS_COPY = 'session !== undefined && call.sequence <= session.sequence';
const REMEMBER = 'this.#sessions.set(call.client, { sequence: call.sequence, result });';
const RESPOND = 'if (waiter?.sequence !== call.sequence) return;';
const PAIRS = "[...this.#host.store.scan('')]";
const TAKE_SNAPSHOT = `if (${SNAPSHOT_IS_DUE}) this.#takeSnapshot(index);`;
const START_OVER = 'if (index === 1) this.#replaceData([]);';

export const WRONG_SERVICES: Readonly<Record<StageName, Readonly<Record<string, Mistake>>>> = {
  calls: {
    'shares its sessions through a module variable': breaks(
      'Determinism',
      ['class KeyValueService', 'const SESSIONS = new Map(); class KeyValueService'],
      ['new Map<string, Session>()', 'SESSIONS'],
    ),
    'keeps its data in memory': breaks('Data in the Store', [
      'this.#host = host;',
      'const map = new Map(); this.#host = { ...host, store: { get: (key) => map.get(key), put: (key, value) => map.set(key, value), delete: (key) => map.delete(key), scan: () => map } };',
    ]),
    'responds undefined for a missing key': breaks('Interface', ['store.get(operation.key) ?? null', 'store.get(operation.key)']),
    'takes the empty value for none': breaks('Linearizability', ['store.get(operation.key) ?? null', 'store.get(operation.key) || null']),
    'splits its commands at spaces': breaks(
      'Linearizability',
      [
        PROPOSE,
        "this.#host.propose([client, sequence, call.kind, JSON.stringify(call.expected ?? null).replaceAll(' ', '_'), call.key, call.value].join(' '));",
      ],
      [
        APPLY,
        "if (command !== null) { const [client, n, kind, expected, key, value] = command.split(' '); this.#applyCall({ client, sequence: Number(n), kind, key, value, expected: JSON.parse(expected) }); }",
      ],
    ),
    'keeps its own records among the keys of clients': breaks('Linearizability', [
      REMEMBER,
      `${REMEMBER} this.#host.store.put('last/' + call.client, 'seen');`,
    ]),
    'responds to a write before it is applied': breaks('Linearizability', [
      PROPOSE,
      `${PROPOSE} if (call.kind !== 'get') respond(this.#host.store.get(call.key) ?? null);`,
    ]),
    'compares when the call arrives': breaks(
      'Linearizability',
      [PROPOSE, 'this.#host.propose(JSON.stringify({ ...call, matches: (this.#host.store.get(call.key) ?? null) === call.expected }));'],
      ['previous === operation.expected', 'operation.matches'],
    ),
    'has one session for all clients': breaks(
      'Linearizability',
      ['this.#sessions.get(call.client)', "this.#sessions.get('')"],
      ['this.#sessions.set(call.client,', "this.#sessions.set('',"],
    ),
    'has one waiter for all clients': breaks('Progress', ['this.#waiters.set(client,', 'this.#waiters.clear(); this.#waiters.set(client,']),
    'parses a no-op': breaks('No Exceptions', ['if (command !== null) this.#applyCall', 'this.#applyCall']),
    'proposes on every tick': breaks(
      'Bounded Traffic',
      adding("tick() { this.#host.propose(JSON.stringify({ kind: 'get', key: '', sequence: 0 })); }"),
    ),
  },
  retries: {
    'has no deduplication': breaks('Exactly Once', [IS_COPY, 'false']),
    'looks for a copy only when the call arrives': breaks(
      'Exactly Once',
      [IS_COPY, 'false'],
      [REQUEST, `${REQUEST} const last = this.#sessions.get(client); if (sequence <= last?.sequence) return respond(last.result);`],
    ),
    'recognizes only a copy of the last write': breaks('Exactly Once', [
      'call.sequence <= session.sequence',
      'call.sequence === session.sequence',
    ]),
    'answers a copy with the present value': breaks('Exactly Once', [
      'return session.result;',
      'return this.#host.store.get(call.key) ?? null;',
    ]),
    'evaluates a failed compare-and-swap again': breaks('Exactly Once', [
      REMEMBER,
      `if (call.kind !== 'cas' || result === call.expected) ${REMEMBER}`,
    ]),
    'takes a delete for idempotent': breaks('Exactly Once', ["call.kind === 'get' ?", "call.kind === 'get' || call.kind === 'delete' ?"]),
    'keeps sessions only on the leader': breaks('Exactly Once', [REMEMBER, `if (this.#host.status().isLeader) ${REMEMBER}`]),
    'forgets a session once it has responded': breaks('Exactly Once', [
      'waiter.respond(result);',
      'waiter.respond(result); this.#sessions.delete(call.client);',
    ]),
    'does not respond to a copy': breaks('Progress', [
      APPLY,
      `if (command !== null && !(JSON.parse(command).sequence <= this.#sessions.get(JSON.parse(command).client)?.sequence)) ${APPLY}`,
    ]),
    'does not propose a call again whose entry was lost': breaks(
      'Progress',
      adding('#proposed = new Set();'),
      [PROPOSE, `if (!this.#proposed.has(client + sequence)) ${PROPOSE} this.#proposed.add(client + sequence);`],
      ['const waiter =', 'this.#proposed.delete(call.client + call.sequence); const waiter ='],
    ),
    'reads locally on a leader': breaks('Linearizability', readsLocally('true')),
    'reads locally on a leader that has committed in its term': breaks(
      'Linearizability',
      adding('#appliedIn = 0;'),
      [START_OVER, `${START_OVER} if (this.#host.status().isLeader) this.#appliedIn = this.#host.status().term;`],
      readsLocally('this.#appliedIn === this.#host.status().term'),
    ),
    'reads locally under a lease': breaks(
      'Linearizability',
      adding('#leaseTicks = 0; tick() { this.#leaseTicks--; }'),
      ['waiter.respond(result);', 'waiter.respond(result); this.#leaseTicks = this.#host.status().isLeader ? 10 : 0;'],
      readsLocally('this.#leaseTicks > 0'),
    ),
    'lets a get share a barrier that is already on its way': breaks(
      'Linearizability',
      ...SHARED_BARRIERS,
      [
        'return void this.#reads.push(() => respond(this.#execute(call)));',
        `{ const read = () => respond(this.#execute(call));
        if (this.#barrierTerm !== this.#host.status().term) this.#barriers.clear();
        this.#barrierTerm = this.#host.status().term;
        ([...this.#barriers.values()][0] ?? this.#reads).push(read);
        return this.tick(); }`,
      ],
      adding('#barrierTerm = 0;'),
    ),
    'responds with the result of whatever is applied in the place of its entry': breaks(
      'Linearizability',
      adding('#queue = []; #term = 0;'),
      [
        PROPOSE,
        `const { term } = this.#host.status(); if (term !== this.#term) this.#queue = []; this.#term = term; this.#queue.push(respond); ${PROPOSE}`,
      ],
      ['const waiter =', 'return this.#queue.shift()?.(result); const waiter ='],
    ),
    'matches a waiter by its client alone': breaks('Linearizability', [RESPOND, 'if (waiter === undefined) return;']),
    'responds null when it steps down': breaks(
      'Linearizability',
      adding(
        'tick() { if (this.#host.status().isLeader) return; for (const { respond } of this.#waiters.values()) respond(null); this.#waiters.clear(); }',
      ),
    ),
  },
  crashes: {
    'applies the log again to the store that survived': breaks(EITHER, [START_OVER, '']),
    'empties the store during a scan': breaks('No Exceptions', [
      START_OVER,
      "if (index === 1) for (const [key] of this.#host.store.scan('')) this.#host.store.delete(key);",
    ]),
    'skips what the store has, and so loses the sessions': {
      rules: EITHER,
      file: RESUMING_SERVICE,
      edits: [
        [
          'else carryOut(JSON.parse(intent) as Intent);',
          "else { carryOut(JSON.parse(intent) as Intent); for (const [key] of [...store.scan('session/')]) store.delete(key); }",
        ],
      ],
    },
    'records the index before the writes of its entry': {
      rules: EITHER,
      file: RESUMING_SERVICE,
      edits: [['store.put(INTENT, JSON.stringify(intent));', 'store.put(INTENT, JSON.stringify({ ...intent, writes: [] }));']],
    },
    'records the index after the writes of its entry': {
      rules: EITHER,
      file: RESUMING_SERVICE,
      edits: [
        [
          'store.put(INTENT, JSON.stringify(intent)); carryOut(intent);',
          'carryOut(intent); store.put(INTENT, JSON.stringify({ ...intent, writes: [] }));',
        ],
      ],
    },
  },
  snapshots: {
    'takes no snapshots': breaks('Bounded State', [TAKE_SNAPSHOT, '']),
    'takes snapshots only on the leader': breaks('Bounded State', [SNAPSHOT_IS_DUE, `this.#host.status().isLeader && ${SNAPSHOT_IS_DUE}`]),
    'takes snapshots only after writes': breaks('Bounded State', [SNAPSHOT_IS_DUE, `!command?.includes('"get"') && ${SNAPSHOT_IS_DUE}`]),
    'keeps the result of every call': breaks(
      'Bounded State',
      ['this.#sessions.get(call.client)', "this.#sessions.get(call.client + '#' + call.sequence)"],
      ['this.#sessions.set(call.client,', "this.#sessions.set(call.client + '#' + call.sequence,"],
    ),
    'has no restore': breaks('Interface', ['restore(index: number', 'load(index: number']),
    'leaves the sessions out of its snapshots': breaks('Exactly Once', ['sessions: [...this.#sessions]', 'sessions: []']),
    'leaves the results out of its snapshots': breaks(EITHER, [
      '[...this.#sessions]',
      '[...this.#sessions].map(([client, { sequence }]) => [client, { sequence, result: null }])',
    ]),
    'keeps its old sessions in a restore': breaks('Exactly Once', ['new Map(sessions)', 'new Map([...sessions, ...this.#sessions])']),
    'keeps old keys in a restore': breaks('Linearizability', [
      'this.#replaceData(pairs);',
      'for (const [key, value] of pairs) this.#host.store.put(key, value);',
    ]),
    'trusts a store that is not empty in a restore': breaks('Linearizability', [
      'this.#replaceData(pairs);',
      `if (${PAIRS}.length === 0) this.#replaceData(pairs);`,
    ]),
    'records the index of a snapshot before its data': {
      rules: EITHER,
      file: RESUMING_SERVICE,
      edits: [['if (index <= storeIndex) return; clear();', 'if (index <= storeIndex) return; clear(); commit({ index, writes: [] });']],
    },
    'takes the snapshot before it executes the entry': breaks('Linearizability', [TAKE_SNAPSHOT, ''], [APPLY, `${TAKE_SNAPSHOT} ${APPLY}`]),
    'copies the pairs into an object': breaks('Linearizability', [
      PAIRS,
      `Object.entries(${PAIRS}.reduce((all, [key, value]) => { all[key] = value; return all; }, {}))`,
    ]),
    'ends its scan at a high character': breaks('Linearizability', [PAIRS, "[...this.#host.store.scan('', '\\uffff')]"]),
  },
};
