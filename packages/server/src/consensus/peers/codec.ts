// Converts Raft messages to and from protobuf. Incoming messages are checked here for their shape, and by the Raft core
// for their meaning, so that input from a peer never reaches an assertion.
import { type LogIndex, type Term, logIndex, memberId, term, unreachable } from '@distrokv/base';
import { GrpcError } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import {
  type Entry,
  type EntryKind,
  type Fitness,
  type Message,
  type Problem,
  type Survey,
  decodeConfiguration,
  encodeConfiguration,
} from '@distrokv/raft';

type Body = NonNullable<pb.PeerMessage['body']>;

const kindNumbers: Readonly<Record<EntryKind, number>> = {
  noop: pb.EntryKind.NOOP,
  command: pb.EntryKind.COMMAND,
  config: pb.EntryKind.CONFIG,
};
const kindNames: readonly EntryKind[] = ['noop', 'command', 'config'];
const problemNumbers: Readonly<Record<Problem, number>> = {
  isolated: pb.FitnessProblem.ISOLATED,
  lagging: pb.FitnessProblem.LAGGING,
  starved: pb.FitnessProblem.STARVED,
  'stalled-disk': pb.FitnessProblem.STALLED_DISK,
  'stalled-quorum': pb.FitnessProblem.STALLED_QUORUM,
};
const problemNames = new Map(Object.entries(problemNumbers).map(([name, number]) => [number, name as Problem]));

export function toPeerMessage(message: Message): pb.PeerMessage {
  return { from: message.from, to: message.to, term: message.term, body: bodyOf(message) };
}

function bodyOf(m: Message): Body {
  switch (m.kind) {
    case 'pre-vote':
      return { case: 'preVote', value: { lastLogIndex: m.lastLogIndex, lastLogTerm: m.lastLogTerm } };
    case 'pre-vote-response':
      return { case: 'preVoteResponse', value: { granted: m.granted, askedInTerm: m.askedInTerm, hasLeader: m.hasLeader === true } };
    case 'request-vote':
      return { case: 'requestVote', value: { lastLogIndex: m.lastLogIndex, lastLogTerm: m.lastLogTerm, byTransfer: m.byTransfer } };
    case 'request-vote-response':
      return { case: 'requestVoteResponse', value: { granted: m.granted } };
    case 'append-entries': {
      const entries = m.entries.map((e) => ({ index: e.index, term: e.term, kind: kindNumbers[e.kind], data: e.data }));
      const { prevLogIndex, prevLogTerm, leaderCommit, needsNoAnswer } = m;
      return { case: 'appendEntries', value: { prevLogIndex, prevLogTerm, entries, leaderCommit, needsNoAnswer } };
    }
    case 'append-entries-response': {
      const { success, matchIndex, conflictIndex, conflictTerm } = m;
      return { case: 'appendEntriesResponse', value: { success, matchIndex, conflictIndex, conflictTerm } };
    }
    case 'heartbeat':
      return {
        case: 'heartbeat',
        value: { leaderCommit: m.leaderCommit, readRound: m.readRound, survey: m.survey && fromSurvey(m.survey) },
      };
    case 'heartbeat-response':
      return {
        case: 'heartbeatResponse',
        value: { readRound: m.readRound, quietMs: m.quietMs, fitness: m.fitness && fromFitness(m.fitness) },
      };
    case 'timeout-now':
      return { case: 'timeoutNow', value: {} };
    case 'propose':
      return { case: 'propose', value: { commands: m.commands } };
    case 'propose-configuration':
      return { case: 'proposeConfiguration', value: { basis: m.basis, target: encodeConfiguration(m.target) } };
    case 'read-index':
      return { case: 'readIndex', value: { context: m.context } };
    case 'read-index-response':
      return { case: 'readIndexResponse', value: { context: m.context, readIndex: m.readIndex } };
    default:
      return unreachable(m, 'message');
  }
}

/**
 * Returns undefined for a message type from a newer version. Throws GrpcError `invalid-argument` if the message is
 * malformed.
 */
export function fromPeerMessage(message: pb.PeerMessage): Message | undefined {
  // The common fields are repeated in each case, because V8 builds an object that starts with a spread slowly.
  const from = memberId(message.from);
  const to = memberId(message.to);
  const inTerm = checked(message.term, term);
  const { body } = message;
  switch (body?.case) {
    case 'preVote':
      return { from, to, term: inTerm, kind: 'pre-vote', ...lastEntry(body.value) };
    case 'preVoteResponse':
      return {
        from,
        to,
        term: inTerm,
        kind: 'pre-vote-response',
        granted: body.value.granted,
        askedInTerm: checked(body.value.askedInTerm, term),
        ...(body.value.hasLeader && { hasLeader: true }),
      };
    case 'requestVote':
      return { from, to, term: inTerm, kind: 'request-vote', ...lastEntry(body.value), byTransfer: body.value.byTransfer };
    case 'requestVoteResponse':
      return { from, to, term: inTerm, kind: 'request-vote-response', granted: body.value.granted };
    case 'appendEntries': {
      const { prevLogIndex, prevLogTerm, entries, leaderCommit, needsNoAnswer } = body.value;
      return {
        from,
        to,
        term: inTerm,
        kind: 'append-entries',
        prevLogIndex: index(prevLogIndex),
        prevLogTerm: checked(prevLogTerm, term),
        entries: entries.map(toEntry),
        leaderCommit: index(leaderCommit),
        needsNoAnswer,
      };
    }
    case 'appendEntriesResponse': {
      const { success, matchIndex, conflictIndex, conflictTerm } = body.value;
      return {
        from,
        to,
        term: inTerm,
        kind: 'append-entries-response',
        success,
        matchIndex: index(matchIndex),
        conflictIndex: index(conflictIndex),
        conflictTerm: checked(conflictTerm, term),
      };
    }
    case 'heartbeat': {
      const { leaderCommit, readRound, survey } = body.value;
      return {
        from,
        to,
        term: inTerm,
        kind: 'heartbeat',
        leaderCommit: index(leaderCommit),
        readRound: checked(readRound),
        ...(survey && { survey: toSurvey(survey) }),
      };
    }
    case 'heartbeatResponse':
      return {
        from,
        to,
        term: inTerm,
        kind: 'heartbeat-response',
        readRound: checked(body.value.readRound),
        quietMs: checked(body.value.quietMs),
        ...(body.value.fitness && { fitness: toFitness(body.value.fitness) }),
      };
    case 'timeoutNow':
      return { from, to, term: inTerm, kind: 'timeout-now' };
    case 'propose':
      return { from, to, term: inTerm, kind: 'propose', commands: body.value.commands };
    case 'proposeConfiguration': {
      const target = decodeConfiguration(body.value.target);
      if (target === undefined) throw new GrpcError('invalid-argument', 'invalid cluster configuration in a peer message');
      return { from, to, term: inTerm, kind: 'propose-configuration', basis: index(body.value.basis), target };
    }
    case 'readIndex':
      return { from, to, term: inTerm, kind: 'read-index', context: checked(body.value.context) };
    case 'readIndexResponse':
      return {
        from,
        to,
        term: inTerm,
        kind: 'read-index-response',
        context: checked(body.value.context),
        readIndex: index(body.value.readIndex),
      };
    case undefined:
      return undefined;
    default:
      return unreachable(body, 'message body');
  }
}

function lastEntry({ lastLogIndex, lastLogTerm }: pb.PreVote): { readonly lastLogIndex: LogIndex; readonly lastLogTerm: Term } {
  return { lastLogIndex: index(lastLogIndex), lastLogTerm: checked(lastLogTerm, term) };
}

function fromFitness({ priority, syncMs, canLead, vitals, problem, hasSlowDisk }: Fitness): pb.Fitness {
  return {
    priority,
    syncMs,
    canLead,
    vitals,
    problem: problem === undefined ? pb.FitnessProblem.FIT : problemNumbers[problem],
    hasSlowDisk,
  };
}

function toFitness({ priority, syncMs, canLead, vitals, problem, hasSlowDisk }: pb.Fitness): Fitness {
  const name = problem === pb.FitnessProblem.FIT ? undefined : (problemNames.get(problem) ?? 'lagging');
  return { priority, syncMs, canLead, vitals, problem: name, hasSlowDisk };
}

function fromSurvey({ commit, majority, fastestSyncMs, silent, unfit }: Survey): pb.FitnessSurvey {
  return { commit, majority, fastestSyncMs, unfit: unfit.map((id) => ({ id, isSilent: silent.includes(id) })) };
}

function toSurvey({ commit, majority, fastestSyncMs, unfit }: pb.FitnessSurvey): Survey {
  const silent = unfit.filter(({ isSilent }) => isSilent).map(({ id }) => memberId(id));
  return { commit: index(commit), majority, fastestSyncMs, silent, unfit: unfit.map(({ id }) => memberId(id)) };
}

function toEntry(entry: pb.Entry): Entry {
  const kind = kindNames[entry.kind];
  if (kind === undefined) throw new GrpcError('invalid-argument', `unknown log entry kind ${entry.kind}`);
  return { index: index(entry.index), term: checked(entry.term, term), kind, data: entry.data };
}

const index = (n: number): LogIndex => checked(n, logIndex);

/**
 * Rejects numbers that are out of range. The decoder saturates at the largest safe integer, which no real counter
 * reaches.
 */
function checked(n: number): number;
function checked<T extends Term | LogIndex>(n: number, brand: (n: number) => T): T;
function checked(n: number, brand: (n: number) => number = Number): number {
  if (n < 0 || n >= Number.MAX_SAFE_INTEGER) throw new GrpcError('invalid-argument', `number out of range in a peer message: ${n}`);
  return brand(n);
}
