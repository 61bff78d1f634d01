// The first part of "Follow one write": from the client's request until every member has applied it.
import type { LogState, WriteTrace } from '@distrokv/sim';
import { entryFields, keyRecordFields, lastRecordFields, requestFields, responseFields } from './formats.ts';
import type { Figure, Step } from './step.ts';

const nameOf = (member: number): string => `n${member + 1}`;

export function replicationSteps(trace: WriteTrace): Step[] {
  return [request, entry, send, log, follower, majority, memtable, response, replicas].map((step) => step(trace));
}

function request({ key, value, leader, request: { atMs, bytes } }: WriteTrace): Step {
  return {
    name: 'request',
    label: 'Request',
    title: `The client sends ${bytes.length} bytes`,
    paragraphs: [
      `A client calls \`put ${key} ${value}\` on ${nameOf(leader)}, the leader. Three layers wrap the key and the value: a protobuf message, gRPC’s five-byte prefix, and HTTP/2 frames. The headers are this long only in a connection’s first call, because HPACK refers back to them later.`,
    ],
    atMs,
    picture: 'cluster',
    figures: [{ kind: 'bytes', caption: 'What the client wrote to its socket', fields: requestFields(bytes) }],
  };
}

function entry({
  leader,
  append: {
    atMs,
    entry: { index, term, data },
  },
}: WriteTrace): Step {
  return {
    name: 'entry',
    label: 'Entry',
    title: `The put becomes entry ${index} of the log`,
    paragraphs: [
      `${nameOf(leader)} does not execute the put yet. Every member must execute the same commands in the same order, so it first gives the put a place in the Raft log: index ${index}, in term ${term}. The entry is only in memory, and a crash now could lose it.`,
      'The protobuf message is unchanged. The prefix lets this member recognize its own proposal later, and find the waiting client.',
    ],
    atMs,
    picture: 'cluster',
    figures: [{ kind: 'bytes', caption: `The data of entry ${index}`, fields: entryFields(data) }],
  };
}

function send({ nearFollower, farFollower, leaderSync, append: { atMs, message } }: WriteTrace): Step {
  const { term, prevLogIndex, prevLogTerm, entries, leaderCommit } = message;
  return {
    name: 'send',
    label: 'Send',
    title: 'The leader sends the entry to its followers',
    paragraphs: [
      `The messages leave at once, while the leader is still writing the entry to its own disk. Each names the entry before the new one, so that a follower can check that its log matches the leader’s. In this run, the link to ${nameOf(farFollower)} is slow.`,
    ],
    // The messages are visible only once they are on their way.
    atMs: (atMs + leaderSync.atMs) / 2,
    picture: 'cluster',
    figures: [
      {
        kind: 'table',
        caption: `AppendEntries to ${nameOf(nearFollower)}`,
        head: ['Field', 'Value', 'Meaning'],
        rows: [
          { cells: ['term', term, 'The leader’s term'] },
          { cells: ['prevLogIndex', prevLogIndex, 'The follower must have this entry…'] },
          { cells: ['prevLogTerm', prevLogTerm, '…and it must be of this term'] },
          { cells: ['entries', entries.map(({ index }) => index).join(', '), 'The entries to append after it'], isTraced: true },
          { cells: ['leaderCommit', leaderCommit, 'The entries up to here may be applied'] },
        ],
      },
    ],
  };
}

function log({ leader, leaderSync: { atMs, segment } }: WriteTrace): Step {
  return {
    name: 'log',
    label: 'Log',
    title: 'The entry is durable on the leader',
    paragraphs: [
      `${nameOf(leader)} has appended a record to its log file, and \`fsync\` has returned. After a power failure, the checksums tell a complete record from a torn one.`,
      'The client still waits. One copy is not enough: if this member failed now, the other two could elect a leader that never saw the entry.',
    ],
    atMs,
    picture: 'cluster',
    figures: [{ kind: 'bytes', caption: `The last record of ${segment.path}`, fields: lastRecordFields(segment.bytes) }],
  };
}

function follower(trace: WriteTrace): Step {
  const { atMs, message, logs } = trace.followerSync;
  const name = nameOf(trace.nearFollower);
  return {
    name: 'follower',
    label: 'Follower',
    title: `${name} stores the entry and acknowledges it`,
    paragraphs: [
      `${name} has entry ${trace.append.message.prevLogIndex} with the expected term, so it appends the new one. It responds with \`matchIndex ${message.matchIndex}\` only after its own \`fsync\`, because the leader will count on this copy.`,
      'The entry is now on two disks, but the response is still in flight, so no member knows that.',
    ],
    atMs: (atMs + trace.commit.atMs) / 2,
    picture: 'cluster',
    figures: [logFigure(trace, logs, 'durable')],
  };
}

function majority(trace: WriteTrace): Step {
  const { atMs, logs } = trace.commit;
  const { index } = trace.append.entry;
  const copies = logs.filter(({ match }) => match >= index).length;
  return {
    name: 'majority',
    label: 'Majority',
    title: `A majority has it, so entry ${index} is committed`,
    paragraphs: [
      `The response arrives. The leader now knows that entry ${index} is on ${copies} of ${logs.length} disks, and the entry is of its own term, so it commits it without waiting for ${nameOf(trace.farFollower)}. It applies the entry in the same instant, which is the next step.`,
      'No election can undo the write now. A new leader needs the votes of a majority, any two majorities share a member, and that member does not vote for a candidate whose log is behind its own.',
    ],
    atMs,
    picture: 'cluster',
    figures: [logFigure(trace, logs, 'match')],
  };
}

function memtable({ key, apply: { atMs, revision, record, before, after } }: WriteTrace): Step {
  return {
    name: 'memtable',
    label: 'Memtable',
    title: `The leader applies it as revision ${revision}`,
    paragraphs: [
      'Only a committed put executes. The store assigns the next revision, and inserts the key into the memtable, a sorted tree in memory. It also records the change for watchers, and the index of the applied entry.',
      'This writes nothing to disk. After a crash, the member would apply the entry again from the Raft log.',
    ],
    atMs,
    picture: 'storage',
    figures: [
      { kind: 'bytes', caption: `The record under “${key}” at revision ${revision}`, fields: keyRecordFields(record) },
      {
        kind: 'table',
        caption: 'The leader’s store',
        head: ['', 'Before', 'After'],
        rows: [
          { cells: ['Revision', before.revision, after.revision] },
          { cells: ['Entries in the memtable', before.memtableEntries, after.memtableEntries], isTraced: true },
          { cells: ['SSTables', before.tables, after.tables] },
        ],
      },
    ],
  };
}

function response({ request: sent, response: { atMs, bytes } }: WriteTrace): Step {
  return {
    name: 'response',
    label: 'Response',
    title: 'The client gets its response',
    paragraphs: [
      `The leader recognizes its own proposal in the applied entry, and completes the call. It took ${(atMs - sent.atMs).toFixed(1)} ms of simulated time: a round trip to the leader, a round trip to the faster follower, and that follower’s \`fsync\`.`,
    ],
    atMs,
    picture: 'cluster',
    figures: [{ kind: 'bytes', caption: 'What the client read from its socket', fields: responseFields(bytes) }],
  };
}

function replicas(trace: WriteTrace): Step {
  const { atMs, logs } = trace.allApplied;
  return {
    name: 'replicas',
    label: 'Replicas',
    title: 'The followers apply it too',
    paragraphs: [
      `The leader’s next message carries the new commit index, and each follower applies the entry to its own memtable. Applying is deterministic, so all of them assign revision ${trace.apply.revision}. Behind its slow link, ${nameOf(trace.farFollower)} gets there ${(atMs - trace.response.atMs).toFixed(1)} ms after the client got its response.`,
      'Raft’s part ends here. Each member flushes and merges its files independently, and the next steps follow the leader’s.',
    ],
    atMs,
    picture: 'cluster',
    figures: [logFigure(trace, logs, 'applied')],
  };
}

const LOG_ROWS: readonly (readonly [keyof LogState, string])[] = [
  ['last', 'In the log'],
  ['durable', 'On disk'],
  ['match', 'On disk, as far as the leader knows'],
  ['commit', 'Known to be committed'],
  ['applied', 'Applied'],
];

function logFigure({ append }: WriteTrace, logs: readonly LogState[], marked: keyof LogState): Figure {
  return {
    kind: 'table',
    caption: `The index of the last entry. The put is entry ${append.entry.index}.`,
    head: ['', ...logs.map((_, member) => nameOf(member))],
    rows: LOG_ROWS.map(([name, label]) => ({ cells: [label, ...logs.map((state) => state[name])], isTraced: name === marked })),
  };
}
