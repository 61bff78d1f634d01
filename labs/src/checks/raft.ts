// The checks of the labs on Raft. Examples drive one member by hand, and scenarios (scenarios.ts) run a whole cluster.
import { type LogIndex, type MemberId, seededRandom } from '@distrokv/base';
import { configurationOf } from '../../../packages/raft/dist/configuration.js';
import type { Message } from '../../../packages/raft/dist/messages.js';
import { quorumValue } from '../../../packages/raft/dist/quorum.js';
import { MAX_PENDING_READS, ReadIndexQueue } from '../../../packages/raft/dist/read-index-queue.js';
import { ELECTION_TICKS, HEARTBEAT_TICKS } from '../../../packages/raft/dist/test-support/cluster.js';
import { Solo, type SoloOptions, append, entry, heartbeat, only } from '../../../packages/raft/dist/test-support/solo.js';
import { evenSplit, followersLosePower, isolatedLeader, laggingFollower, leaderLosesPower, pausedLeader } from './scenarios.ts';
import { type Case, type Property, check, checkEqual, example, examples, range } from './property.ts';

type Position = readonly [index: number, term: number];

const showLog = (terms: readonly number[]): string => `a log with the terms [${terms.join(', ')}]`;
const showPosition = ([index, term]: Position): string => `index ${index} and term ${term}`;

const TERM = 5;
const VOTER_LOG = [1, 1, 3];

/** Returns whether the member grants its vote. */
function askForVote(solo: Solo, from: number, last: Position = [3, 3]): boolean | undefined {
  solo.requestVote({ from, term: TERM, last });
  const responses = only(solo.drain(), 'request-vote-response');
  checkEqual(
    'the recipients of responses',
    responses.map(({ to }) => Number(to)),
    [from],
  );
  return responses[0]?.granted;
}

const logRule = (claim: string, ...rows: (readonly [last: Position, isGranted: boolean])[]): Property =>
  examples(claim, rows, ([last, isGranted]) => ({
    given: `a voter that has ${showLog(VOTER_LOG)}, and a candidate whose last entry has ${showPosition(last)}`,
    run: () => checkEqual('whether the vote is granted', askForVote(new Solo({ term: TERM, log: VOTER_LOG }), 2, last), isGranted),
  }));

export const upToDate: readonly Property[] = [
  logRule('an identical log is up-to-date', [[3, 3], true]),
  logRule('if the last terms are equal, the longer log wins', [[4, 3], true], [[2, 3], false]),
  logRule('if the last terms differ, the later term wins', [[9, 4], true], [[0, 0], false], [[2, 4], true], [[9, 2], false]),
  laggingFollower,
];

/** Returns the ticks until the member campaigns. It is asked for its vote just before an election timeout can end. */
function ticksUntilCampaign(last: Position | undefined): number {
  const solo = new Solo({ term: TERM, log: VOTER_LOG });
  let ticks = 0;
  for (; solo.status.role === 'follower'; ticks++) {
    if (ticks === ELECTION_TICKS - 1 && last !== undefined) askForVote(solo, 2, last);
    solo.raft.tick();
  }
  return ticks;
}

export const vote: readonly Property[] = [
  logRule(
    'only a candidate with an up-to-date log gets the vote',
    [[3, 3], true],
    [[2, 1], false],
    [[2, 3], false],
    [[9, 2], false],
    [[1, 4], true],
  ),
  example('a member votes for one candidate per term', 'requests from members 2 and 3 in the same term', () => {
    const solo = new Solo({ term: TERM });
    checkEqual('whether each is granted', [askForVote(solo, 2), askForVote(solo, 3)], [true, false]);
  }),
  example('a repeated request gets the same answer', 'two requests from member 2 in the same term', () => {
    const solo = new Solo({ term: TERM });
    checkEqual('whether each is granted', [askForVote(solo, 2), askForVote(solo, 2)], [true, true]);
  }),
  example('a rejected candidate does not use up the vote', 'a request from member 2, whose log is empty, and one from member 3', () => {
    const solo = new Solo({ term: TERM, log: VOTER_LOG });
    checkEqual('whether each is granted', [askForVote(solo, 2, [0, 0]), askForVote(solo, 3)], [false, true]);
  }),
  example(
    'a member that knows the leader of the term grants no new vote',
    'a heartbeat from member 3, then a request from member 2',
    () => {
      const solo = new Solo({ term: TERM });
      solo.step(heartbeat({ from: 3, term: TERM }));
      solo.requestVote({ from: 2, term: TERM, byTransfer: true });
      checkEqual('whether it is granted', only(solo.drain(), 'request-vote-response')[0]?.granted, false);
    },
  ),
  example('only a granted vote postpones the election', 'a request shortly before the election timeout', () => {
    check(ticksUntilCampaign([3, 3]) >= 2 * ELECTION_TICKS - 1, 'the member campaigned too soon after it had granted its vote');
    check(ticksUntilCampaign([0, 0]) === ticksUntilCampaign(undefined), 'a rejected request changed the election timer');
  }),
  laggingFollower,
];

interface Append {
  readonly log: readonly number[];
  readonly commit?: number;
  /** The follower's log is truncated up to and including this index. */
  readonly compacted?: number;
  readonly prev: Position;
  readonly terms: readonly number[];
  readonly leaderCommit?: number;
  readonly needsNoAnswer?: boolean;
  readonly expected: { readonly log?: readonly number[]; readonly commit?: number; readonly response?: string };
}

function appendCase({ log, commit = 0, compacted = 0, prev, terms, leaderCommit = 0, needsNoAnswer = false, expected }: Append): Case {
  return {
    given: [
      `a follower that has ${showLog(log)} and commit index ${commit}${compacted > 0 ? `, and has discarded entries 1 to ${compacted}` : ''}`,
      `a message with prevLogIndex ${prev[0]}, prevLogTerm ${prev[1]}, entries of the terms [${terms.join(', ')}] and leaderCommit ${leaderCommit}`,
    ].join(';\n         '),
    run() {
      const solo = new Solo({ term: TERM, log, commit, applied: compacted });
      solo.storage.compact(compacted as LogIndex);
      const entries = terms.map((term, i) => entry(prev[0] + 1 + i, term));
      solo.step(append({ from: 2, term: TERM, prev, entries, commit: leaderCommit, needsNoAnswer }));
      const responses = only(solo.drain(), 'append-entries-response');
      const response = responses.map(({ success, matchIndex }) => (success ? `success up to ${matchIndex}` : 'rejection')).join(', ');
      if (expected.response !== undefined) checkEqual('the response', response || 'none', expected.response);
      for (const { conflictIndex, conflictTerm } of responses.filter(({ success }) => success))
        checkEqual('the last two arguments of a successful response', [conflictIndex, conflictTerm], [0, 0]);
      if (expected.log !== undefined) checkEqual('the terms in the log', solo.terms().slice(compacted), expected.log.slice(compacted));
      if (expected.commit !== undefined) checkEqual('the commit index', solo.status.commit, expected.commit);
    },
  };
}

const appends = (claim: string, ...rows: Append[]): Property => examples(claim, rows, appendCase);

export const logCheck: readonly Property[] = [
  appends(
    'entries that follow a matching entry are accepted',
    { log: [1, 2], prev: [2, 2], terms: [5, 5], expected: { log: [1, 2, 5, 5], response: 'success up to 4' } },
    { log: [], prev: [0, 0], terms: [5], expected: { log: [5], response: 'success up to 1' } },
  ),
  appends('entries that would leave a gap are rejected', {
    log: [1],
    prev: [3, 2],
    terms: [5],
    expected: { log: [1], response: 'rejection' },
  }),
  appends(
    'entries that follow an entry of another term are rejected',
    { log: [1, 2], prev: [2, 3], terms: [5], leaderCommit: 3, expected: { log: [1, 2], commit: 0, response: 'rejection' } },
    { log: [1], prev: [1, 2], terms: [5], expected: { log: [1], response: 'rejection' } },
  ),
  appends(
    'an append without entries gets the same check',
    { log: [1, 2], prev: [2, 2], terms: [], leaderCommit: 2, expected: { commit: 2, response: 'success up to 2' } },
    { log: [1, 2], prev: [2, 3], terms: [], leaderCommit: 2, expected: { commit: 0, response: 'rejection' } },
    { log: [1], prev: [3, 2], terms: [], expected: { response: 'rejection' } },
    { log: [1, 2], prev: [2, 3], terms: [], leaderCommit: 2, needsNoAnswer: true, expected: { commit: 0 } },
  ),
  appends(
    'the response vouches for the entries that are known to match, and for no others',
    { log: [1, 2, 2, 2], prev: [1, 1], terms: [2], expected: { response: 'success up to 2' } },
    { log: [1], prev: [1, 1], terms: [5], leaderCommit: 2, expected: { response: 'success up to 2' } },
  ),
  appends(
    'the commit index follows the leader, but only over entries that are known to match',
    { log: [1], prev: [1, 1], terms: [5, 5], leaderCommit: 2, expected: { commit: 2 } },
    { log: [1, 2, 2, 2], prev: [1, 1], terms: [2], leaderCommit: 4, expected: { commit: 2 } },
  ),
  appends(
    'discarded entries count as matching',
    {
      log: [1, 1, 1],
      commit: 3,
      compacted: 3,
      prev: [1, 1],
      terms: [1, 1, 5],
      expected: { log: [1, 1, 1, 5], response: 'success up to 4' },
    },
    { log: [1, 1, 1], commit: 3, compacted: 3, prev: [2, 1], terms: [1, 5], expected: { log: [1, 1, 1, 5], response: 'success up to 4' } },
  ),
  appends('with needsNoAnswer, success is not reported', {
    log: [1],
    prev: [1, 1],
    terms: [],
    leaderCommit: 1,
    needsNoAnswer: true,
    expected: { commit: 1, response: 'none' },
  }),
  isolatedLeader,
];

export const logRepair: readonly Property[] = [
  appends(
    'new entries are appended',
    { log: [1], prev: [1, 1], terms: [5, 5], expected: { log: [1, 5, 5] } },
    { log: [1], prev: [1, 1], terms: [], expected: { log: [1] } },
  ),
  appends(
    'a conflicting entry is replaced, and all that follow it are removed',
    { log: [1, 2, 2, 2], prev: [1, 1], terms: [5], expected: { log: [1, 5] } },
    { log: [1, 2, 2, 2], prev: [1, 1], terms: [2, 5], expected: { log: [1, 2, 5] } },
  ),
  appends('a delayed message does not remove entries', { log: [1, 5, 5, 5], prev: [1, 1], terms: [5], expected: { log: [1, 5, 5, 5] } }),
  appends(
    'committed entries are left alone, even if they were discarded',
    { log: [1], commit: 1, prev: [0, 0], terms: [1, 5], expected: { log: [1, 5] } },
    { log: [1, 1], commit: 2, prev: [0, 0], terms: [1, 1, 5], expected: { log: [1, 1, 5] } },
    { log: [1, 1, 1], commit: 3, compacted: 3, prev: [0, 0], terms: [1, 1, 1, 5], expected: { log: [1, 1, 1, 5] } },
  ),
  isolatedLeader,
];

function valueOfQuorum(values: readonly number[]): number {
  const voters = values.map((_, i) => BigInt(i + 1) as MemberId);
  return quorumValue(configurationOf(voters), (voter) => values[Number(voter) - 1] as number);
}

const quorums = (claim: string, ...rows: (readonly [values: number[], expected: number])[]): Property =>
  examples(claim, rows, ([values, expected]) => ({
    given: `the values [${values.join(', ')}]`,
    run: () => checkEqual('the result', valueOfQuorum(values), expected),
  }));

export const quorum: readonly Property[] = [
  quorums('of an odd number of values, it is the middle one', [[7], 7], [[5, 9, 2], 5], [[1, 1, 0, 0, 1], 1]),
  quorums('half is not a majority', [[8, 3], 3], [[9, 2, 7, 4], 4]),
  quorums('without voters, it is 0', [[], 0]),
  {
    claim: 'a majority has reached the result, and no greater value',
    seeds: 100,
    run(seed, story) {
      const random = seededRandom(seed);
      const values = range(random.between(1, 7)).map(() => random.below(20));
      story.tell(`the values are [${values.join(', ')}]`);
      const result = valueOfQuorum(values);
      check(2 * values.filter((value) => value >= result).length > values.length, `no majority has reached the result, ${result}`);
      check(2 * values.filter((value) => value > result).length <= values.length, `a majority has reached more than the result, ${result}`);
    },
  },
  evenSplit,
];

/** Returns member 1 as a new leader. Its no-op is durable. */
function newLeader(options: SoloOptions): Solo {
  const solo = new Solo(options);
  solo.elect();
  solo.drain();
  return solo;
}

const COMMAND = [Uint8Array.of(1)];

const commitExamples: readonly Property[] = [
  examples('an entry is committed once a majority has it', [1, 3, 4, 5], (size) => ({
    given: `the leader of ${size} members, with one entry`,
    run(story) {
      const solo = newLeader({ size });
      for (let copies = 1; copies <= size; copies++) {
        if (copies > 1) solo.accept(copies, 1);
        story.tell(copies > 1 ? `member ${copies} acknowledges entry 1` : "entry 1 reaches the leader's disk");
        checkEqual('the commit index', solo.status.commit, 2 * copies > size ? 1 : 0);
      }
    },
  })),
  example("the leader's own copy counts only once it is durable", 'the leader of 3 members', (story) => {
    const solo = newLeader({});
    solo.raft.propose(COMMAND);
    const ready = solo.raft.ready();
    solo.accept(2, 2);
    story.tell("entry 1 is on the leader's disk, and entry 2 only in its memory");
    story.tell('member 2 acknowledges both');
    checkEqual('the commit index', solo.status.commit, 1);
    solo.persist(ready);
    story.tell("entry 2 reaches the leader's disk");
    checkEqual('the commit index', solo.status.commit, 2);
  }),
  example(
    'an entry of an earlier term is committed only along with a new one',
    `the leader of term 4, with ${showLog([1, 2, 4])}`,
    (story) => {
      const solo = newLeader({ term: 3, log: [1, 2], commit: 1 });
      for (const index of [2, 3]) {
        solo.accept(2, index);
        story.tell(`member 2 of 3 acknowledges entry ${index}`);
        checkEqual('the commit index', solo.status.commit, index === 2 ? 1 : 3);
      }
    },
  ),
  example('a commit makes room for more proposals', 'a leader that allows one uncommitted byte', () => {
    const solo = newLeader({ limits: { maxUncommittedBytes: 1 } });
    solo.raft.propose(COMMAND);
    solo.drain();
    solo.accept(2, 2);
    checkEqual('the outcome of a proposal after the first has been committed', solo.raft.propose(COMMAND).outcome, 'appended');
  }),
  example(
    'a joint configuration is left as soon as it is committed',
    'the leader of 3 members, which replaces member 3 with 4',
    (story) => {
      const solo = newLeader({});
      solo.accept(2, 1);
      solo.raft.proposeConfiguration(solo.status.configurationIndex, configurationOf([1n, 2n, 4n] as MemberId[]));
      solo.drain();
      story.tell('entry 2 is the joint configuration, and member 2 acknowledges it');
      solo.accept(2, 2);
      checkEqual(
        'the commit index, and the index of the latest configuration',
        [solo.status.commit, solo.status.configurationIndex],
        [2, 3],
      );
    },
  ),
];

export const commitRule: readonly Property[] = [...commitExamples, leaderLosesPower];

type ReadStep = 'read' | readonly [member: number, round: number, served: readonly number[]];

/** Read n starts round n. Each other step is a response to a heartbeat, with the reads that are served by then. */
const reads = (claim: string, ...steps: ReadStep[]): Property =>
  example(claim, 'the leader of 5 members', (story) => {
    const solo = newLeader({ size: 5 });
    for (const member of [2, 3]) solo.accept(member, 1);
    let round = 0;
    for (const step of steps) {
      story.tell(step === 'read' ? `read ${++round} starts round ${round}` : `member ${step[0]} acknowledges round ${step[1]}`);
      if (step === 'read') solo.raft.readIndex(round);
      else solo.ackHeartbeat(step[0], step[1]);
      solo.drain();
      const served = solo.readStates.map(({ context }) => context);
      if (step !== 'read') checkEqual('the reads that have been served', served, step[2]);
    }
  });

export const readIndex: readonly Property[] = [
  reads('a read is served once, when a majority has acknowledged its round', 'read', [2, 1, []], [3, 1, [1]], [4, 1, [1]]),
  reads('a repeated acknowledgment counts once', 'read', [2, 1, []], [2, 1, []]),
  reads('an acknowledgment does not confirm later rounds', 'read', 'read', [2, 1, []], [3, 1, [1]], [2, 2, [1]], [4, 2, [1, 2]]),
  reads('an acknowledgment confirms earlier rounds too', 'read', 'read', [2, 2, []], [3, 2, [1, 2]]),
  reads('a delayed acknowledgment does not undo a later one', 'read', 'read', [2, 2, []], [2, 1, []], [3, 2, [1, 2]]),
  example('confirmed reads no longer count as pending', `3 confirmed reads, and then ${MAX_PENDING_READS + 1} new ones`, () => {
    const voters = [1n, 2n] as [MemberId, MemberId];
    const queue = new ReadIndexQueue(voters[0]);
    const add = (count: number): void => range(count).forEach((context) => queue.add({ from: voters[0], context }));
    add(3);
    queue.beginRound(1 as LogIndex);
    queue.recordAck(voters[1], 1);
    checkEqual('the number of confirmed rounds', queue.takeConfirmed(configurationOf(voters)).length, 1);
    add(MAX_PENDING_READS + 1);
    checkEqual('the number of new reads that fit in the queue', queue.takeQueued(() => true).length, MAX_PENDING_READS);
  }),
  pausedLeader,
];

// A scenario shows the symptom of a bug. The examples after it reject repairs that hide the symptom by chance, or that
// break something else.

const winsWithMajority = examples('a candidate wins as soon as a majority has voted for it', [1, 2, 3, 4, 5, 6, 7], (size) => ({
  given: `a candidate among ${size} members`,
  run(story) {
    const solo = new Solo({ size });
    solo.becomeCandidate();
    for (let votes = 1; votes <= size; votes++) {
      if (votes > 1) solo.vote(votes);
      solo.drain();
      story.tell(`member ${votes} votes for member 1`);
      checkEqual('whether member 1 leads', solo.status.role === 'leader', 2 * votes > size);
    }
  },
}));

const heartbeatsCommit = examples('a heartbeat commits exactly the committed entries that its receiver shares', [3, 4, 5], (size) => ({
  given: `the leader of term 3 among ${size} members, with one entry, and member ${size} with an entry of term 2 in its place`,
  run(story) {
    const leader = newLeader({ size, term: 2 });
    const followers = new Map([2, size].map((id) => [id, new Solo({ id, size, term: 3, log: [id === size ? 2 : 3] })]));
    for (let copies = 2; copies < size; copies++) {
      leader.accept(copies, 1);
      leader.drain();
      for (const _ of range(HEARTBEAT_TICKS)) leader.raft.tick();
      for (const message of only(leader.drain(), 'heartbeat')) followers.get(Number(message.to))?.step(message);
      story.tell(`member ${copies} acknowledges entry 1, and the followers get a heartbeat`);
      checkEqual('the commit index of member 2', followers.get(2)?.status.commit, 2 * copies > size ? 1 : 0);
      checkEqual(`the commit index of member ${size}`, followers.get(size)?.status.commit, 0);
    }
  },
}));

const readsNeedMajority = examples(
  'a read is served once a majority has confirmed the leader, and no sooner',
  [
    [3, 1],
    [4, 1],
    [4, 2],
    [5, 1],
    [5, 2],
  ] as const,
  ([size, reader]) => ({
    given: `member 1 as the leader of ${size} members, and a read on member ${reader}`,
    run(story) {
      const solo = newLeader({ size });
      const followers = range(size - 1).map((i) => i + 2);
      for (const member of followers) solo.accept(member, 1);
      solo.drain();
      const [from, to] = [BigInt(reader) as MemberId, 1n as MemberId];
      if (reader === 1) solo.raft.readIndex(1);
      else solo.step({ kind: 'read-index', from, to, term: solo.status.term, context: 1 });
      const sent = solo.drain();
      const served = (): number => solo.readStates.length + only(sent, 'read-index-response').length;
      story.tell('no member has responded to a heartbeat since the read arrived');
      checkEqual('the number of reads served', served(), 0);
      for (const message of only(sent, 'heartbeat')) solo.ackHeartbeat(Number(message.to), message.readRound);
      sent.push(...solo.drain());
      story.tell('every member responds to the heartbeats that the leader has sent since');
      checkEqual('the number of reads served', served(), 1);
    },
  }),
);

const heartbeatsCarrySurvey = example("heartbeats carry the leader's survey of the members", 'a leader whose followers respond', () => {
  const solo = newLeader({});
  solo.raft.selfReport = { priority: 0, syncMs: 0, stallMs: 0, canLead: true };
  const heartbeats = range(3 * ELECTION_TICKS).flatMap(() => {
    for (const member of [2, 3]) solo.ackHeartbeat(member, 0);
    solo.raft.tick();
    return only(solo.drain(), 'heartbeat');
  });
  checkEqual('the silent members in the last survey', heartbeats.at(-1)?.survey?.silent, []);
});

/** Starts a read on member 1, and returns whether it is served after these members have responded to its heartbeats. */
function isServed(solo: Solo, responders: readonly number[]): boolean {
  solo.raft.readIndex(1);
  for (const { to, readRound } of only(solo.drain(), 'heartbeat'))
    if (responders.includes(Number(to))) solo.ackHeartbeat(Number(to), readRound);
  solo.drain();
  return solo.readStates.length > 0;
}

const otherReads: readonly Property[] = [
  example('a single member serves reads by itself', 'a cluster of 1', () =>
    checkEqual('whether the read is served', isServed(newLeader({ size: 1 }), []), true),
  ),
  example('a new leader serves no read until it has committed an entry', 'the leader of 3 members, whose heartbeats get responses', () => {
    const solo = newLeader({});
    solo.raft.propose(COMMAND); // This gives the leader a reason to flush.
    checkEqual('whether the read is served', isServed(solo, [2, 3]), false);
  }),
  example('a lease that has run out confirms nothing', 'the leader of 3 members, whose last heartbeat was a minute ago', () => {
    let nowMs = 0;
    const solo = new Solo({ lease: { now: () => nowMs, tickMs: 100, maxDrift: 0.01 } });
    nowMs += 60_000; // A member that has just started does not campaign.
    solo.elect();
    for (const { to, readRound } of only(solo.drain(), 'heartbeat')) solo.ackHeartbeat(Number(to), readRound);
    solo.accept(2, 1);
    checkEqual('the commit index', solo.status.commit, 1);
    nowMs += 60_000;
    checkEqual('whether the read is served', isServed(solo, []), false);
  }),
  example('a read sends no append to a follower that is up-to-date', 'the leader of 3 members', () => {
    const solo = newLeader({});
    for (const member of [2, 3]) solo.accept(member, 1);
    solo.drain();
    solo.raft.readIndex(1);
    checkEqual('the number of appends', only(solo.drain(), 'append-entries').length, 0);
  }),
];

/** `start` returns a member that has to write to its disk, and to send this kind of message. */
const sending = (claim: string, given: string, kind: Message['kind'], when: 'before' | 'after', start: () => Solo): Property =>
  example(claim, given, () => {
    const { messages, messagesAfterPersist } = start().raft.ready();
    const isSent = { before: only(messages, kind).length > 0, after: only(messagesAfterPersist, kind).length > 0 };
    checkEqual(`whether ${kind} is sent before and after the write`, isSent, { before: when === 'before', after: when === 'after' });
  });

const messagesAndDisk: readonly Property[] = [
  sending('a follower acknowledges an entry once it is on its disk', 'an append', 'append-entries-response', 'after', () => {
    const solo = new Solo({ term: TERM });
    solo.step(append({ from: 2, term: TERM, prev: [0, 0], entries: [entry(1, TERM)] }));
    return solo;
  }),
  sending('a vote is granted once it is on the disk', 'a vote request', 'request-vote-response', 'after', () => {
    const solo = new Solo({ term: TERM });
    solo.requestVote({ from: 2, term: TERM });
    return solo;
  }),
  sending('a candidate asks for votes once its term is on its disk', 'a new candidate', 'request-vote', 'after', () =>
    Solo.as('candidate'),
  ),
  sending('a leader replicates while it writes to its own disk', 'a new leader', 'append-entries', 'before', () => Solo.as('leader')),
];

export const twoLeaders: readonly Property[] = [evenSplit, winsWithMajority];
export const lostEntry: readonly Property[] = [followersLosePower, ...messagesAndDisk];
export const wrongCommit: readonly Property[] = [isolatedLeader, heartbeatsCommit, heartbeatsCarrySurvey];
export const staleRead: readonly Property[] = [pausedLeader, readsNeedMajority, ...otherReads];
export const mystery: readonly Property[] = [followersLosePower, leaderLosesPower, ...commitExamples];
