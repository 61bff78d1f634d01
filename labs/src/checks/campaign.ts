// The checks of the labs on terms, timers and campaigning.
import { type Term, seededRandom } from '@distrokv/base';
import type { Message } from '@distrokv/raft';
import { MemberState } from '../../../packages/raft/dist/member-state.js';
import { MemoryLog } from '../../../packages/raft/dist/memory-log.js';
import { ELECTION_TICKS, HEARTBEAT_TICKS } from '../../../packages/raft/dist/test-support/cluster.js';
import { Solo, append, entry, heartbeat, only } from '../../../packages/raft/dist/test-support/solo.js';
import {
  at,
  commands,
  idOf,
  inJointConfiguration,
  leaderOf,
  outputOf,
  peersAmong,
  recipientsOf,
  standAmong,
  tick,
  votersOf,
} from './by-hand.ts';
import { type Property, check, checkEqual, example, examples, range } from './property.ts';
import { clusters } from './raft-cluster.ts';

function timerOf(electionTicks: number): MemberState {
  const hardState = { term: 0 as Term, vote: undefined, commit: at(0) };
  const stored = { configuration: votersOf(1, 2, 3), hardState, storage: new MemoryLog(), applied: at(0) };
  return new MemberState({ id: idOf(1), ...stored, random: seededRandom(1), electionTicks, heartbeatTicks: 1 });
}

function ticksUntilTimeout(member: MemberState): number {
  for (let ticks = 1; ; ticks++) {
    if (member.tickElection()) return ticks;
    check(ticks < 1000, 'the timer did not expire within 1000 ticks');
  }
}

const timeoutsOf = (member: MemberState, restart = (): void => member.resetElectionTimer()): number[] =>
  range(300).map(() => {
    restart();
    return ticksUntilTimeout(member);
  });
const distinct = (values: readonly number[]): number[] => [...new Set(values)].sort((a, b) => a - b);

const timeouts = (claim: string, hasLowPriority: boolean): Property =>
  examples(claim, [10, 3], (electionTicks) => ({
    given: `electionTicks = ${electionTicks}, and 300 restarts of the timer`,
    run() {
      const member = Object.assign(timerOf(electionTicks), { hasLowPriority });
      const expected = range(electionTicks).map((i) => (hasLowPriority ? 4 : 1) * electionTicks + i);
      checkEqual('the timeouts that occur, in ticks', distinct(timeoutsOf(member)), expected);
    },
  }));

export const electionTimer: readonly Property[] = [
  timeouts('a timeout lasts from electionTicks to just under twice that', false),
  timeouts('a member of low priority waits three election timeouts longer', true),
  example('a timer stays expired until it is restarted', 'three ticks after a timeout', () => {
    const member = timerOf(10);
    ticksUntilTimeout(member);
    checkEqual(
      'the results of tickElection',
      range(3).map(() => member.tickElection()),
      [true, true, true],
    );
  }),
  example('the same seed gives the same timeouts', 'two members with the same seed', () =>
    checkEqual('the timeouts of the second', timeoutsOf(timerOf(10)).slice(0, 20), timeoutsOf(timerOf(10)).slice(0, 20)),
  ),
  example('a timeout that another method sets is honored', 'startPreVoteRetryTimer, which sets 1 to 3 ticks', () => {
    const member = timerOf(10);
    checkEqual('the timeouts that occur', distinct(timeoutsOf(member, () => member.startPreVoteRetryTimer())), [1, 2, 3]);
  }),
  ...clusters,
];

const TERM = 5;
const envelope = (from: number, term: number): Pick<Message, 'from' | 'to' | 'term'> => ({
  from: idOf(from),
  to: idOf(1),
  term: term as Term,
});
const refusal = (from: number, term: number): Message => ({ kind: 'request-vote-response', ...envelope(from, term), granted: false });

/** Returns the ticks until the member starts its next election, which begins with a pre-vote. */
function ticksUntilPreVote(solo: Solo): number {
  outputOf(solo);
  for (let ticks = 1; ; ticks++) {
    if (only(tick(solo, 1).messages, 'pre-vote').length > 0) return ticks;
    check(ticks < 10 * ELECTION_TICKS, 'the member never starts another election');
  }
}

function checkWholeTimeout(solo: Solo): void {
  const ticks = ticksUntilPreVote(solo);
  check(ticks >= ELECTION_TICKS, `it starts another election after ${ticks} ticks, and a timeout has at least ${ELECTION_TICKS}`);
}

export const campaign: readonly Property[] = [
  example('a candidate enters the next term, and votes for itself', `member 1, which voted for member 2 in term ${TERM}`, () => {
    const solo = new Solo({ term: TERM, vote: 2 });
    solo.becomeCandidate();
    const { term, vote } = solo.raft.ready().hardState ?? {};
    checkEqual('the term and the vote that it stores', [term, Number(vote)], [TERM + 1, 1]);
  }),
  examples('it asks every other voter, and describes its log', [2, 3, 4, 5], (size) => ({
    given: `member 1 of ${size} voters and a learner, in term ${TERM}, whose log has the terms [1, 1, 3, 3] and is committed up to 1`,
    run() {
      const solo = new Solo({ size, learners: [9], term: TERM, log: [1, 1, 3, 3], commit: 1 });
      solo.becomeCandidate();
      const requests = only(outputOf(solo).messages, 'request-vote');
      checkEqual('the members that are asked', recipientsOf(requests), peersAmong(size));
      for (const { from, term, lastLogIndex, lastLogTerm, byTransfer } of requests) {
        const expected = { from: idOf(1), term: TERM + 1, lastLogIndex: 4, lastLogTerm: 3, byTransfer: false };
        checkEqual('the request', { from, term, lastLogIndex, lastLogTerm, byTransfer }, expected);
      }
    },
  })),
  example('it says so if a leader asked for the election', 'a follower that its leader tells to campaign', () => {
    const solo = new Solo({ term: TERM });
    solo.step({ kind: 'timeout-now', ...envelope(2, TERM) });
    const requests = [...outputOf(solo).messages, ...tick(solo, HEARTBEAT_TICKS).messages];
    checkEqual(
      'byTransfer in two rounds of requests',
      only(requests, 'request-vote').map(({ byTransfer }) => byTransfer),
      [true, true, true, true],
    );
  }),
  example(
    'it regularly asks again those that have not responded',
    `a candidate among 5, and heartbeatTicks = ${HEARTBEAT_TICKS}`,
    (story) => {
      const solo = new Solo({ size: 5 });
      standAmong(solo, 5);
      solo.vote(2);
      solo.step(refusal(3, 1));
      story.tell('member 2 grants its vote, and member 3 refuses');
      for (let ticks = 1; ticks < ELECTION_TICKS; ticks++) {
        const asked = recipientsOf(only(tick(solo, 1).messages, 'request-vote'));
        checkEqual(`the members that are asked on tick ${ticks}`, asked, ticks % HEARTBEAT_TICKS === 0 ? [4, 5] : []);
      }
    },
  ),
  example('it has a whole election timeout in which to win', 'a candidate that gets no response', () =>
    checkWholeTimeout(Solo.as('candidate')),
  ),
  ...clusters,
];

const checkLeads = (solo: Solo, expected: boolean): void => checkEqual('whether member 1 leads', solo.status.role === 'leader', expected);

export const countVotes: readonly Property[] = [
  examples('a candidate wins as soon as a majority has voted for it', [1, 2, 3, 4, 5, 6], (size) => ({
    given: `member 1 as a candidate among ${size}`,
    run(story) {
      const solo = new Solo({ size });
      standAmong(solo, size);
      for (let votes = 1; votes <= size; votes++) {
        if (votes > 1) solo.vote(votes);
        story.tell(`member ${votes} votes for it`);
        checkLeads(solo, 2 * votes > size);
      }
    },
  })),
  examples<readonly [given: string, respond: (solo: Solo) => void]>(
    'only granted votes of voters count, each of them once',
    [
      ['member 3 refuses', (solo) => solo.step(refusal(3, 1))],
      ["member 2's response arrives again", (solo) => solo.vote(2)],
      ['a learner grants its vote', (solo) => solo.vote(9)],
    ],
    ([given, respond]) => ({
      given: `a candidate among 5 that has the vote of member 2, and then ${given}`,
      run() {
        const solo = new Solo({ size: 5, learners: [9] });
        standAmong(solo, 5);
        solo.vote(2);
        respond(solo);
        checkLeads(solo, false);
      },
    }),
  ),
  example("the candidate's own vote counts once it is on disk", 'a candidate among 3', (story) => {
    const solo = Solo.as('candidate');
    const ready = solo.raft.ready();
    solo.vote(2);
    story.tell('member 2 votes for it');
    checkLeads(solo, false);
    solo.persist(ready);
    story.tell('its own vote reaches the disk');
    checkLeads(solo, true);
  }),
  example('a member that has responded is not asked again', 'a candidate among 5; member 2 grants its vote, and member 3 refuses', () => {
    const solo = new Solo({ size: 5 });
    standAmong(solo, 5);
    solo.vote(2);
    solo.step(refusal(3, 1));
    checkEqual('the members that are asked again', recipientsOf(only(tick(solo, HEARTBEAT_TICKS).messages, 'request-vote')), [4, 5]);
  }),
  example('during a change, both the old and the new voters must agree', 'a change from members 1, 2, 3 to 1, 4, 5', (story) => {
    const solo = inJointConfiguration([1, 4, 5], false);
    standAmong(solo, 5);
    for (const voter of [4, 5, 2]) {
      solo.vote(voter);
      story.tell(`member ${voter} votes for member 1`);
      checkLeads(solo, voter === 2);
    }
  }),
  ...clusters,
];

export const heartbeats: readonly Property[] = [
  examples('every follower gets a heartbeat at each interval', [2, 3, 5], (size) => ({
    given: `the new leader of ${size}, and heartbeatTicks = ${HEARTBEAT_TICKS}`,
    run() {
      const solo = leaderOf({ size });
      for (let ticks = 1; ticks < ELECTION_TICKS; ticks++) {
        const sent = recipientsOf(only(tick(solo, 1).messages, 'heartbeat'));
        checkEqual(`the recipients of heartbeats on tick ${ticks}`, sent, ticks % HEARTBEAT_TICKS === 0 ? peersAmong(size) : []);
      }
    },
  })),
  example('a lost append is sent again after the next round, and no sooner', 'the leader of 3, whose first appends are lost', (story) => {
    const solo = leaderOf({});
    for (let ticks = 1; ticks <= HEARTBEAT_TICKS; ticks++) {
      tick(solo, 1);
      for (const follower of [2, 3]) solo.ackHeartbeat(follower, 0);
      story.tell(`after tick ${ticks}, both followers respond to a heartbeat`);
      checkEqual(
        'the recipients of appends',
        recipientsOf(only(outputOf(solo).messages, 'append-entries')),
        ticks === HEARTBEAT_TICKS ? [2, 3] : [],
      );
    }
  }),
  example('a request to take over is repeated once per round', 'a leader that hands over to member 2, which does not react', () => {
    const solo = leaderOf({});
    solo.accept(2, 1);
    solo.raft.transferLeadership(idOf(2));
    outputOf(solo);
    const counts = range(2 * HEARTBEAT_TICKS).map(() => only(tick(solo, 1).messages, 'timeout-now').length);
    checkEqual('the number of requests on each tick', counts, [0, 1, 0, 1]);
  }),
  ...clusters,
];

const ROLES = ['follower', 'pre-candidate', 'candidate', 'leader'] as const;
type Role = (typeof ROLES)[number];

/** Returns member 1 of 3 in term `TERM`. Unless it is a pre-candidate, its election timer is about to expire. */
function memberAs(role: Role, seed = 1): Solo {
  const hasVoted = role === 'candidate' || role === 'leader';
  const solo = new Solo({ term: hasVoted ? TERM - 1 : TERM, seed });
  if (hasVoted) solo.becomeCandidate();
  tick(solo, ELECTION_TICKS - 1);
  if (role === 'pre-candidate') solo.raft.campaign();
  if (role === 'leader') solo.vote(2);
  outputOf(solo);
  return solo;
}

/** A message of each kind from member 2, with the kind of its response. */
const messagesIn = (term: number): (readonly [Message, response?: Message['kind']])[] => [
  [heartbeat({ from: 2, term }), 'heartbeat-response'],
  [append({ from: 2, term, prev: [0, 0], entries: [entry(1, term)] }), 'append-entries-response'],
  [{ kind: 'request-vote', ...envelope(2, term), lastLogIndex: at(0), lastLogTerm: 0 as Term, byTransfer: true }, 'request-vote-response'],
  [refusal(2, term)],
  [{ kind: 'heartbeat-response', ...envelope(2, term), readRound: 0, quietMs: 0 }],
  [{ kind: 'propose', ...envelope(2, term), commands: commands(1) }],
];
const timeoutNow = (term: number): Message => ({ kind: 'timeout-now', ...envelope(2, term) });
const isFromLeader = ({ kind }: Message): boolean => kind === 'heartbeat' || kind === 'append-entries';

const stateOf = ({ status: { role, term, leader } }: Solo): string => `${role} in term ${term}, leader ${leader ?? 'unknown'}`;
const responsesOf = (solo: Solo): string[] => outputOf(solo).messages.map(({ kind, to, term }) => `${kind} to ${to} in term ${term}`);

function reactions(
  claim: string,
  roles: readonly Role[],
  messages: ReturnType<typeof messagesIn>,
  stateAfter: (message: Message, before: string) => string,
): Property {
  const rows = roles.flatMap((role) => messages.map(([message, response]) => ({ role, message, response })));
  return examples(claim, rows, ({ role, message, response }) => ({
    given: `a ${role} in term ${TERM}, and a message of the kind ${message.kind} from member 2 in term ${message.term}`,
    run() {
      const solo = memberAs(role);
      const expected = stateAfter(message, stateOf(solo));
      checkEqual('the result', solo.step(message), undefined);
      checkEqual('its state', stateOf(solo), expected);
      checkEqual('what it sends', responsesOf(solo), response ? [`${response} to 2 in term ${solo.status.term}`] : []);
    },
  }));
}

export const terms: readonly Property[] = [
  reactions(
    'a message from a later term makes any member a follower in that term',
    ROLES,
    [...messagesIn(TERM + 1), ...messagesIn(TERM + 3)],
    (message) => `follower in term ${message.term}, leader ${isFromLeader(message) ? 2 : 'unknown'}`,
  ),
  reactions(
    'a message from an earlier term changes nothing, and a request gets the current term',
    ROLES,
    [...messagesIn(TERM - 1), [timeoutNow(TERM - 1)]],
    (_, before) => before,
  ),
  reactions(
    'in the current term, a member follows the sender only if that must be the leader',
    ['follower', 'pre-candidate', 'candidate'],
    messagesIn(TERM),
    (message, before) => (isFromLeader(message) ? `follower in term ${TERM}, leader 2` : before),
  ),
  examples('a second leader of a term is rejected', [heartbeat({ from: 2, term: TERM }), timeoutNow(TERM)], (message) => ({
    given: `a follower of member 3, or a leader, and a message of the kind ${message.kind} from member 2 in the same term`,
    run() {
      const follower = memberAs('follower');
      follower.step(heartbeat({ from: 3, term: TERM }));
      for (const solo of [follower, memberAs('leader')]) {
        const before = stateOf(solo);
        checkEqual('the result', solo.step(message), 'second-leader');
        checkEqual('its state', stateOf(solo), before);
      }
    },
  })),
  example(
    "a later term does not inherit the earlier term's leader",
    `a follower of member 3, and a refused vote from term ${TERM + 1}`,
    () => {
      const solo = memberAs('follower');
      solo.step(heartbeat({ from: 3, term: TERM }));
      solo.step(refusal(2, TERM + 1));
      checkEqual('its state', stateOf(solo), `follower in term ${TERM + 1}, leader unknown`);
    },
  ),
  example("a follower's reads survive the messages of its leader", 'a read, a heartbeat, and then the response to the read', () => {
    const solo = memberAs('follower');
    solo.step(heartbeat({ from: 2, term: TERM }));
    solo.raft.readIndex(7);
    const context = only(outputOf(solo).messages, 'read-index')[0]?.context ?? 0;
    solo.step(heartbeat({ from: 2, term: TERM }));
    solo.step({ kind: 'read-index-response', ...envelope(2, TERM), context, readIndex: at(0) });
    outputOf(solo);
    checkEqual('the number of reads that complete', solo.readStates.length, 1);
  }),
  {
    claim: 'a member that steps down gets a whole timeout, and the timer of a follower keeps running',
    seeds: 5,
    run(seed, story) {
      for (const role of ROLES) {
        const solo = memberAs(role, seed);
        solo.step(refusal(2, TERM + 1));
        story.tell(`a ${role} learns of a later term, but of no leader`);
        if (role !== 'follower') checkWholeTimeout(solo);
        else checkEqual('the ticks until it campaigns', ticksUntilPreVote(solo), ticksUntilPreVote(memberAs(role, seed)));
      }
    },
  },
  ...clusters,
];
