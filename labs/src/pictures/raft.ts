// The pictures of the chapters on Raft, from runs of the real Raft code.
import { assert, defined, fromUtf8, utf8 } from '@distrokv/base';
import type { Entry, Message } from '@distrokv/raft';
import { HEARTBEAT_TICKS } from '../../../packages/raft/dist/test-support/cluster.js';
import type { Drawing, Tone } from './drawing/canvas.ts';
import { type Panel, drawRows } from './drawing/rows.ts';
import { RaftRun } from './raft-run.ts';

const THREE = ['n1', 'n2', 'n3'];
const indexAxis = (first: number, last: number): NonNullable<Panel['axis']> => [
  'index',
  ...Array.from({ length: last - first + 1 }, (_, i) => String(first + i)),
];

function entriesOf(entries: readonly Entry[]): string {
  const [first, last] = [entries[0]?.index, entries.at(-1)?.index];
  return first === last ? `entry ${first}` : `entries ${first} to ${last}`;
}

/** Returns a cluster of three in which `leader` has committed its first entry. */
function ledBy(leader: number): RaftRun {
  const run = new RaftRun({ size: 3 });
  run.elect(leader);
  run.run();
  return run;
}

export function election(): Drawing {
  const run = new RaftRun({ size: 3 });
  run.note(2, 'its election timeout expires');
  run.labels = {
    message(message) {
      if (message.kind === 'request-vote') return `vote for me in term ${message.term}?`;
      if (message.kind === 'request-vote-response') return message.granted ? 'granted' : 'refused';
      return message.kind === 'heartbeat' ? `heartbeat of term ${message.term}` : undefined;
    },
    ready: ({ softState, hardState, entries, committed }) => [
      softState?.role === 'candidate' && [`candidate in term ${softState.term}`, 'calm'],
      softState?.role === 'leader' && ['has two votes of three, and leads', 'strong'],
      hardState !== undefined &&
        entries.length + committed.length === 0 && [`syncs: term ${hardState.term}, vote n${hardState.vote}`, 'plain'],
    ],
  };
  run.elect(2);
  run.run(() => run.cluster.nodes.every(({ running }) => running.status().leader !== undefined));
  return run.sequence(THREE);
}

export function upToDate(): Drawing {
  const logs = [
    [1, 1, 2, 2],
    [1, 1, 3],
    [1, 1, 3],
  ];
  const rows = new RaftRun({ size: 3, logs })
    .logs((term, index) => (logs[1]?.[index - 1] === term ? 'calm' : 'danger'))
    .map((row, i) => {
      const run = new RaftRun({ size: 3, logs });
      const { running } = run.node(i + 1);
      // The first campaign may do no more than teach the member the current term.
      for (let tries = 0; tries < 2 && running.status().role !== 'leader'; tries++) {
        running.campaign();
        run.run();
      }
      return { ...row, note: running.status().role === 'leader' ? 'wins if it campaigns first' : 'is refused by both others' };
    });
  const legend = [
    ['calm', 'on a majority'],
    ['danger', 'only on n1'],
  ] as const;
  return drawRows([{ title: 'Each cell is an entry, and shows its term', axis: indexAxis(1, 4), rows }], { unit: 56, legend });
}

/** n2 has just been elected, and has appended the first entry of its term. */
function diverged(): RaftRun {
  const run = new RaftRun({ size: 3, logs: [[1, 1, 2, 2], [1, 1, 3], [1]] });
  run.elect(2);
  return run;
}

export function divergedLogs(): Drawing {
  const run = diverged();
  const toneOf = (term: number, index: number): Tone => (run.node(2).disk.log[index - 1]?.term === term ? 'calm' : 'danger');
  const before = { title: 'When n2 is elected', axis: indexAxis(1, 4), rows: run.logs(toneOf) };
  run.run();
  const after = { title: 'After replication', axis: indexAxis(1, 4), rows: run.logs(toneOf) };
  const legend = [
    ['calm', 'an entry, with its term'],
    ['danger', 'differs from the leader’s entry'],
  ] as const;
  return drawRows([before, after], { unit: 44, columns: 2, legend });
}

export function logRepair(): Drawing {
  const run = diverged();
  const logOf = (id: number): string =>
    `log: ${run
      .node(id)
      .view.map(({ term }) => term)
      .join(' ')}`;
  for (const id of [1, 2, 3]) run.note(id, logOf(id));
  run.labels = {
    message(message) {
      if (message.kind === 'append-entries') return `${entriesOf(message.entries)}, after ${message.prevLogIndex}/${message.prevLogTerm}`;
      if (message.kind !== 'append-entries-response') return undefined;
      return message.success ? `match ${message.matchIndex}` : `rejected; try after ${message.conflictIndex}/${message.conflictTerm}`;
    },
    ready: ({ entries }, { id }) => [entries.length > 0 && [logOf(Number(id)), 'calm']],
  };
  run.run(() => run.node(2).applied > 0);
  return run.sequence(['n1', 'n2, the leader', 'n3']);
}

/** The playground's lesson has the same members, terms and index. */
export function figure8(): Drawing {
  const INDEX = 7;
  const run = new RaftRun({ size: 5, limits: { maxAppendBytes: 1 } });
  const { cluster } = run;
  const [n1, n3, n5] = [run.node(1), run.node(3), run.node(5)];
  const panels: Panel[] = [];
  const show = (title: string): void => {
    const rows = run.logs((term, index) => (index < INDEX ? 'plain' : term === 1 ? 'strong' : 'calm'), INDEX - 1);
    panels.push({ title, axis: indexAxis(INDEX - 1, INDEX + 1), rows });
  };
  run.elect(1);
  cluster.propose(n1, INDEX - 2);
  run.run();
  run.connectOnly(1, 2);
  cluster.propose(n1);
  run.run();
  show(`1. n1 gets entry ${INDEX} to n2`);

  cluster.crash(n1);
  run.connectOnly(3, 4, 5);
  run.elect(5, [3, 4]);
  show(`2. n5 appends another entry ${INDEX}`);

  cluster.crash(n5);
  const restart = (id: number, voters: number[]): void => {
    cluster.start(run.node(id));
    run.connectOnly(id, ...voters);
    // A first campaign fails, and teaches the member the current term.
    run.node(id).running.campaign();
    run.run();
    run.elect(id, voters);
  };
  restart(1, [3, 4]);
  run.connectOnly(1, 3);
  run.run(() => n3.disk.log.length >= INDEX);
  assert(n1.running.status().commit < INDEX, 'the entry of term 1 must not be committed');
  show('3. n1’s entry is on a majority');

  cluster.crash(n1);
  restart(5, [3, 4]);
  run.connectOnly(2, 3, 4, 5);
  run.run();
  show('4. n5 overwrites it');
  const legend = [
    ['plain', 'committed before'],
    ['strong', 'the contested entry'],
    ['calm', 'entries of later terms'],
  ] as const;
  return drawRows(panels, { unit: 48, columns: 2, legend });
}

function roundOf(message: Message): string | undefined {
  if (message.kind === 'heartbeat') return `heartbeat, round ${message.readRound}`;
  return message.kind === 'heartbeat-response' ? `response to round ${message.readRound}` : undefined;
}

export function deposedLeader(): Drawing {
  const run = ledBy(1);
  const [n1, n2] = [run.node(1), run.node(2)];
  n1.running.propose([utf8('x = 1')]);
  run.run();
  const valueAt = (id: number): string => {
    const { disk, applied } = run.node(id);
    return fromUtf8(
      defined(
        disk.log.findLast(({ kind, index }) => kind === 'command' && index <= applied),
        'a put',
      ).data,
    );
  };
  run.note(1, `leads term ${n1.running.status().term}; ${valueAt(1)}`, 'calm');
  run.divider('the network cuts n1 off');
  run.connectOnly(2, 3);
  run.elect(2, [3]);
  run.run();
  run.note(2, `is elected in term ${n2.running.status().term}`, 'calm');
  run.note(2, 'a client puts x = 2');
  run.labels = {
    message(message) {
      if (message.kind === 'append-entries' && message.entries.length > 0) return entriesOf(message.entries);
      return message.kind === 'append-entries-response' ? `match ${message.matchIndex}` : undefined;
    },
    ready: ({ committed }, node) => [node === n2 && committed.length > 0 && ['commits, and acknowledges', 'strong']],
  };
  n2.running.propose([utf8('x = 2')]);
  run.run();
  run.note(1, 'the client gets x');
  assert(n1.running.status().role === 'leader', 'n1 must still believe that it leads');
  run.note(1, `still leads, and has ${valueAt(1)}`, 'danger');
  return run.sequence(THREE);
}

export function readRounds(): Drawing {
  const run = ledBy(1);
  const leader = run.node(1);
  run.connectOnly(1, 2);
  run.labels = {
    message: roundOf,
    ready: ({ readStates }) => readStates.map(({ index }) => [`confirmed: serves the read at index ${index}`, 'strong']),
  };
  for (let tick = 0; tick < HEARTBEAT_TICKS; tick++) leader.running.tick();
  const releaseEarlier = run.delay('heartbeat-response');
  run.note(1, 'a read arrives', 'calm');
  run.cluster.read(leader);
  const releaseLater = run.delay('heartbeat-response');
  releaseEarlier();
  run.run();
  assert(leader.readStates.length === 0, 'an earlier round must not confirm the read');
  run.note(1, 'that round began before the read: waits');
  releaseLater();
  run.run();
  return run.sequence(['The leader', 'A follower']);
}

export function writePath(): Drawing {
  const run = ledBy(2);
  const [n1, n2] = [run.node(1), run.node(2)];
  run.note(1, 'checks and admits the put');
  run.labels = {
    message(message) {
      if (message.kind === 'propose') return 'forwards the proposal';
      if (message.kind === 'append-entries-response') return `match ${message.matchIndex}`;
      if (message.kind !== 'append-entries') return undefined;
      return message.entries.length > 0 ? entriesOf(message.entries) : `commit index ${message.leaderCommit}`;
    },
    ready: ({ entries, committed }, node) => [
      entries.length > 0 && [`${node === n2 ? 'starts to sync' : 'syncs'} ${entriesOf(entries)}`, 'plain'],
      committed.length > 0 &&
        (node === n1 ? ['applies, and responds', 'strong'] : [node === n2 ? 'commits and applies' : 'applies', 'calm']),
    ],
  };
  run.cluster.propose(n1);
  run.run();
  return run.sequence(['n1, which the client calls', 'n2, the leader', 'n3']);
}

export function snapshot(): Drawing {
  const run = ledBy(1);
  const { cluster } = run;
  const leader = run.node(1);
  const panels: Panel[] = [];
  const show = (title: string): void => {
    const rows = run.logs((_, index, { ioDisk }) => (index < ioDisk.storage.firstIndex() ? 'absent' : 'calm'));
    panels.push({ title, axis: indexAxis(1, 8), rows });
  };
  cluster.propose(leader);
  run.run();
  run.connectOnly(1, 2);
  cluster.propose(leader, 4);
  run.run();
  for (const id of [1, 2]) cluster.compact(run.node(id), 1);
  show('1. n3 needs entry 3, which the leader has discarded');
  run.connectOnly(1, 2, 3);
  for (let tick = 0; tick < 100 && cluster.snapshots.length === 0; tick++) cluster.tickAll();
  const sent = defined(cluster.snapshots[0], 'the snapshot');
  cluster.deliverSnapshot(sent);
  cluster.propose(leader, 2);
  run.run();
  show(`2. n3 installs a snapshot at index ${sent.index}, and replication continues`);
  const legend = [
    ['calm', 'an entry in the log, with its term'],
    ['absent', 'only its effect remains, in the store'],
  ] as const;
  return drawRows(panels, { unit: 56, legend });
}
