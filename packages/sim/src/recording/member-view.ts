// Captures the observable state of a machine as a `MemberView`.
import { type LogIndex, hex } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { Configuration } from '@distrokv/raft';
import type { Machine } from '../world/machine.ts';
import type { Running } from '../world/process.ts';
import type { MemberView, TableView } from './events.ts';

type TreeState = ReturnType<Running['storage']['engine']['tree']>;

/** The number of entries at the end of the log whose terms a view includes. */
const TAIL_ENTRIES = 64;

/**
 * Returns a machine's current view, reusing the unchanged parts of `previous`. `sentTerms` supplies the terms of
 * entries that the member has received but not yet persisted.
 */
export function viewOf(machine: Machine, previous: MemberView | undefined, sentTerms?: ReadonlyMap<number, number>): MemberView {
  const { process, disk } = machine;
  const running = process?.running;
  const isPaused = process?.gate.isPaused === true;
  const state = running ? (isPaused ? 'paused' : 'up') : process ? 'starting' : machine.isRetired ? 'retired' : 'down';
  const condition = disk.isFull ? 'full' : disk.callMs > 0 ? 'slow' : 'healthy';
  if (!running)
    return {
      ...(previous ?? EMPTY_VIEW),
      state: state === 'down' && (previous?.state ?? 'not-joined') === 'not-joined' ? 'not-joined' : state,
      role: 'follower',
      isWiped: machine.isWiped,
      disk: condition,
    };
  const { member, storage } = running;
  const { term, lastIndex, commit, applied } = member.raft;
  const onDisk = Math.min(lastIndex, storage.log.lastIndex());
  const isSame = previous !== undefined && previous.term === term && previous.last === lastIndex && previous.onDisk === onDisk;
  const tree = storage.engine.tree();
  return {
    state,
    role: roleOf(running),
    term,
    id: String(member.id),
    voters: votersOf(member.raft.configuration),
    hasSpaceAlarm: storage.store.alarms.has(pb.AlarmType.NOSPACE),
    isWiped: false,
    last: lastIndex,
    onDisk,
    commit,
    applied,
    terms: isSame ? previous.terms : termsOf(running, onDisk, sentTerms),
    disk: condition,
    memtableBytes: storage.engine.stats().memtableBytes,
    memtableLimitBytes: tree.memtableLimitBytes,
    tables: tablesOf(tree.tables, previous?.tables ?? []),
  };
}

export function isSameView(a: MemberView, b: MemberView): boolean {
  return (Object.keys(a) as (keyof MemberView)[]).every((name) => a[name] === b[name]);
}

const EMPTY_VIEW: MemberView = {
  state: 'down',
  role: 'follower',
  term: 0,
  last: 0,
  onDisk: 0,
  commit: 0,
  applied: 0,
  terms: [],
  disk: 'healthy',
  memtableBytes: 0,
  memtableLimitBytes: 1,
  tables: [],
};

function roleOf({ member: { raft } }: Running): MemberView['role'] {
  return raft.role === 'follower' && !raft.configuration.voters.includes(raft.id) ? 'learner' : raft.role;
}

const votersByConfiguration = new WeakMap<Configuration, NonNullable<MemberView['voters']>>();

/** Returns the same lists for the same configuration, so that views can be compared by identity. */
function votersOf(configuration: Configuration): NonNullable<MemberView['voters']> {
  const lists =
    votersByConfiguration.get(configuration) ??
    [configuration.voters, configuration.outgoing].filter((ids) => ids.length > 0).map((ids) => ids.map(String));
  votersByConfiguration.set(configuration, lists);
  return lists;
}

/** Returns `previous` itself if nothing has changed, so that views can be compared by identity. */
function tablesOf(tables: TreeState['tables'], previous: readonly TableView[]): readonly TableView[] {
  const isSame = (table: TableView, i: number): boolean => table.number === tables[i]?.number && table.isCompacting === tables[i].isMerging;
  if (tables.length === previous.length && previous.every(isSame)) return previous;
  return tables.map(({ number, level, run, bytes, entries, smallestKey, largestKey, isMerging }) => {
    return { number, level, run, bytes, entries, from: hex(smallestKey), to: hex(largestKey), isCompacting: isMerging };
  });
}

function termsOf(
  { member: { raft }, storage: { log } }: Running,
  onDisk: number,
  sentTerms: ReadonlyMap<number, number> | undefined,
): MemberView['terms'] {
  const terms: [from: number, term: number][] = [];
  for (let index = Math.max(1, raft.lastIndex - TAIL_ENTRIES + 1); index <= raft.lastIndex; index++) {
    const inMemory = raft.role === 'leader' ? raft.term : (sentTerms?.get(index) ?? raft.term);
    const term = index > onDisk ? inMemory : log.termAt(index as LogIndex);
    if (term !== undefined && terms.at(-1)?.[1] !== term) terms.push([index, term]);
  }
  return terms;
}
