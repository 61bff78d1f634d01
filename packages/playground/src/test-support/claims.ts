// What the text of each lesson says about its run, as quotations with a check for each. scenes.test.ts verifies them,
// and find-scene.ts searches for a run in which they all hold. Members are counted from 0 here, so n1 is member 0.
import { plainText } from '@distrokv/pictures';
import type { MemberView } from '@distrokv/sim';
import { statusAt } from '../page/status.ts';
import type { Lesson } from '../scenes/lessons.ts';
import { candidatesByTerm, lastFaultMs, noteMs, termAt } from './recording-queries.ts';
import { SceneRunner } from './scene-runner.ts';

type Check = (run: SceneRunner, fromMs: number) => boolean | Promise<boolean>;

interface LessonClaims {
  /** What each close-up shows: its notes, and then its clients' calls, separated by semicolons. */
  readonly closeUps: readonly RegExp[];
  /** How much of the run the lesson is about, from the initial position of the playhead. */
  readonly forMs: number;
  /** The checks run in order. The last ones may continue the run, to follow an instruction in the text. */
  readonly checks: Readonly<Record<string, Check>>;
}

const FIVE = [0, 1, 2, 3, 4];

function viewAt({ recording }: SceneRunner, member: number, ms: number): MemberView {
  const view = recording.viewAt(member, ms);
  if (view === undefined) throw new Error(`n${member + 1} does not exist at ${ms} ms`);
  return view;
}

/** Returns the leader of a term and the time of its election. Both compare as false if the term had no leader. */
function electionOf({ recording }: SceneRunner, term: number): { readonly member: number; readonly atMs: number } {
  const found = recording.leaders.find(({ value }) => value.term === term);
  return { member: found?.value.member ?? NaN, atMs: found?.atMs ?? NaN };
}

const faultMs = ({ recording }: SceneRunner): number => lastFaultMs(recording);

const election: LessonClaims = {
  closeUps: [/n3 became pre-candidate.*n3 became leader/],
  forMs: 200,
  checks: {
    'there is no leader': (run, fromMs) => electionOf(run, 1).atMs > fromMs,
    'Why does n3 become the leader, and not n1 or n2?': (run) => electionOf(run, 1).member === 2,
    'n3’s expires first': ({ recording }, fromMs) =>
      noteMs(recording, /candidate/) === noteMs(recording, /^n3 .*candidate/) && noteMs(recording, /candidate/) > fromMs,
    'It has the votes before the others time out': ({ recording }) => Number.isNaN(noteMs(recording, /^n[12] .*candidate/)),
    'Its first round of messages is a pre-vote': ({ recording }) => {
      const [first, ...rest] = recording.messages(0, Infinity).filter(({ kind }) => kind === 'vote');
      const isAtTimeout = first !== undefined && Math.abs(first.atMs - noteMs(recording, /candidate/)) < 1;
      return (
        isAtTimeout && first.description.includes('pre-vote ') && rest.some(({ description }) => description.includes('request-vote '))
      );
    },
  },
};

const splitVote: LessonClaims = {
  closeUps: [/became pre-candidate(.*became candidate){2}/, /n1 became pre-candidate.*n1 became leader/],
  forMs: 2000,
  checks: {
    'A four-member cluster has lost its leader': (run, fromMs) =>
      run.recording.members === 4 && viewAt(run, electionOf(run, 1).member, fromMs).state === 'down',
    'two of them are about to vote for themselves': (run, fromMs) =>
      viewAt(run, 0, fromMs).term === 1 && candidatesByTerm(run.recording).get(2)?.size === 2,
    'Two candidates split the vote': (run) => Number.isNaN(electionOf(run, 2).member),
    'one member times out far enough ahead of the others': (run) =>
      candidatesByTerm(run.recording).get(3)?.size === 1 && electionOf(run, 3).atMs > 0,
  },
};

/** Returns the term of entry 7 on each member's disk just before the election of a term, with 0 for none. */
const entry7Before = (run: SceneRunner, term: number): string =>
  FIVE.map((member) => termAt(run.recording, member, 7, electionOf(run, term).atMs - 1) ?? 0).join(' ');

const figure8: LessonClaims = {
  closeUps: [
    /partition.*n1 is killed/,
    /n5 became pre-candidate.*n5 became leader.*n5 is killed/,
    /n1 became pre-candidate.*n1 became leader.*n1 is killed/,
    /n5 became pre-candidate.*n5 became leader/,
  ],
  forMs: 9000,
  checks: {
    'Watch index 7': (run, fromMs) => FIVE.every((member) => viewAt(run, member, fromMs).last < 7),
    'n1 leads term 1, gets its entry to n2, and is killed': (run) =>
      electionOf(run, 1).member === 0 && entry7Before(run, 2) === '1 1 0 0 0',
    'n5 wins term 2, appends another entry 7, and is killed': (run) =>
      electionOf(run, 2).member === 4 && entry7Before(run, 3) === '1 1 0 0 2',
    'n1 returns, wins term 3, copies its entry to n3, and is killed again': (run) =>
      electionOf(run, 3).member === 0 && entry7Before(run, 4) === '1 1 1 0 2',
    'Then n5 returns': (run) => run.view(4)?.state === 'up',
    'n5 wins term 4 and overwrites entry 7': (run) =>
      electionOf(run, 4).member === 4 && [1, 2, 3].every((member) => termAt(run.recording, member, 7, run.nowMs) === 2),
    'The entry of term 1 was never committed': (run) => FIVE.every((member) => viewAt(run, member, electionOf(run, 4).atMs).commit === 6),
  },
};

const putsSinceFault = (run: SceneRunner) =>
  run.recording.bars(faultMs(run), Infinity).filter(({ text, fromMs }) => text.startsWith('put ') && fromMs > faultMs(run));

function minorityOf({ scene }: SceneRunner): readonly number[] {
  const [fault] = scene.faults;
  return fault?.kind === 'partition' ? fault.from : [];
}

const partition: LessonClaims = {
  closeUps: [/partition.*put [^;:]* → n1(;|$)/, /n4 became pre-candidate.*n4 became leader/, /put [^;]* → n[345]: rev/],
  forMs: 3000,
  checks: {
    'The leader and one follower are partitioned': (run, fromMs) =>
      faultMs(run) > fromMs && minorityOf(run).length === 2 && minorityOf(run).includes(electionOf(run, 1).member),
    'partitioned from the other three members': (run) => {
      const { headline } = statusAt({ recording: run.recording, atMs: electionOf(run, 2).atMs + 100 });
      return !plainText(headline).includes('healthy');
    },
    'Clients write to both sides': (run) =>
      new Set(putsSinceFault(run).map(({ machine = -1 }) => minorityOf(run).includes(machine))).size === 2,
    'those sent to the majority side, once it has elected a new leader': (run) => {
      const answered = putsSinceFault(run).filter(({ outcome }) => outcome === 'answered');
      return (
        answered.length > 0 &&
        answered.every(({ machine = -1, toMs = 0 }) => !minorityOf(run).includes(machine) && toMs > electionOf(run, 2).atMs)
      );
    },
    'The old leader also appends writes to its log, but it can never commit them': (run) => {
      const [before, after] = [faultMs(run), run.nowMs].map((ms) => viewAt(run, electionOf(run, 1).member, ms)) as [MemberView, MemberView];
      return after.last > before.last && after.commit <= before.last;
    },
    'conflict with the new leader’s log': (run) => {
      const { last } = viewAt(run, electionOf(run, 1).member, run.nowMs);
      return termAt(run.recording, run.leader, last, run.nowMs) === 2;
    },
    'Heal the links and watch them get overwritten': async (run) => {
      const old = electionOf(run, 1).member;
      const { last } = viewAt(run, old, run.nowMs);
      for (const to of FIVE) if (!minorityOf(run).includes(to)) run.inject({ kind: 'mend', from: old, to });
      await run.advanceBy(500);
      return termAt(run.recording, old, last, run.nowMs) === 2;
    },
  },
};

const newMember: LessonClaims = {
  closeUps: [/add n4.*change succeeded/, /sending a snapshot.*n4 received a snapshot/, /promote n4.*change succeeded/],
  forMs: 1500,
  checks: {
    'n4 starts with an empty disk': (run, fromMs) => viewAt(run, 3, fromMs).state === 'not-joined',
    'sends n4 a snapshot first': (run) => viewAt(run, 3, noteMs(run.recording, /^n4 received a snapshot/)).last === 0,
    'Why does n4 join as a non-voting learner?': ({ recording }) =>
      recording.stateIntervals(3, 0, Infinity).some(({ state }) => state === 'learner'),
    'While n4 has no data it cannot acknowledge writes': (run) => {
      const ms = noteMs(run.recording, /^n4 received a snapshot/);
      return viewAt(run, 3, ms).onDisk < viewAt(run, run.leader, ms).commit;
    },
    'n4 catches up first and is then promoted to voter': (run, fromMs) => {
      const { role, applied } = viewAt(run, 3, faultMs(run));
      return role === 'learner' && applied > viewAt(run, run.leader, fromMs).commit && run.view(3)?.role === 'follower';
    },
  },
};

/** Returns the first linearizable read that the deposed leader receives while it is awake and still cut off. */
function deposedRead(run: SceneRunner): { readonly old: number; readonly fromMs: number; readonly toMs: number } {
  const old = electionOf(run, 1).member;
  const { fromMs = NaN, toMs = NaN } =
    run.recording
      .bars(0, Infinity)
      .filter(({ text, outcome }) => text.startsWith('get ') && !text.includes('serializable') && outcome === 'answered')
      .find(({ machine, fromMs: ms }) => machine === old && ms > noteMs(run.recording, /^fault recover/) && ms < faultMs(run)) ?? {};
  return { old, fromMs, toMs };
}

const readIndex: LessonClaims = {
  closeUps: [/recover n3.*get \w → n3(;|$)/, /n3 became follower.*get \w → n3: rev/],
  forMs: 400,
  checks: {
    'the other members elected a new leader and committed more writes': (run, fromMs) => {
      const old = viewAt(run, electionOf(run, 1).member, fromMs);
      return old.state === 'paused' && viewAt(run, electionOf(run, 2).member, fromMs).commit > old.last + 1;
    },
    'the old leader resumes and immediately receives a read': (run, fromMs) => deposedRead(run).fromMs > fromMs,
    'A deposed leader thinks it still leads': (run) => viewAt(run, deposedRead(run).old, deposedRead(run).fromMs).role === 'leader',
    'it discovers the newer term instead and steps down': (run) => {
      const { role, term } = viewAt(run, deposedRead(run).old, deposedRead(run).toMs);
      return role === 'follower' && term === 2;
    },
    'returns the latest value': (run) => {
      const { old, fromMs, toMs } = deposedRead(run);
      return viewAt(run, old, toMs).applied >= viewAt(run, run.leader, fromMs).commit;
    },
  },
};

const leasedMs = ({ recording }: SceneRunner): number => noteMs(recording, /^guest put a key with a lease of 5 s/);

const lease: LessonClaims = {
  closeUps: [/n3 is killed/, /n1 became pre-candidate.*n1 became leader/, /has expired/],
  forMs: 11_000,
  checks: {
    'a key with a 5-second lease': (run, fromMs) => leasedMs(run) < fromMs,
    'it is killed after 4 seconds': (run) =>
      Math.round((faultMs(run) - leasedMs(run)) / 1000) === 4 && run.view(electionOf(run, 1).member)?.state === 'down',
    'Here the key lives for about 10 seconds': (run) =>
      Math.round((noteMs(run.recording, /^guest .*expired/) - leasedMs(run)) / 1000) === 10,
  },
};

const watchesOf = ({ recording }: SceneRunner) => recording.bars(0, Infinity).filter(({ text }) => text.startsWith('watch '));

const watch: LessonClaims = {
  closeUps: [/n2 is killed.*stream closed/, /compact the history.*watch canceled/],
  forMs: 1200,
  checks: {
    'The last row is a client that watches all keys through n2': (run) =>
      watchesOf(run)[0]?.row === run.recording.clients - 1 && watchesOf(run)[0]?.machine === 1,
    'That member is killed': ({ recording }, fromMs) => noteMs(recording, /^n2 is killed/) > fromMs,
    'the history is compacted before the watcher reconnects to another member': (run) =>
      (watchesOf(run)[1]?.fromMs ?? 0) > faultMs(run) && watchesOf(run)[1]?.machine !== 1,
    'the member cancels the watch and returns the oldest revision that is still available': (run) => {
      const [, wanted, oldest] = /from revision (\d+).* before revision (\d+) was compacted/.exec(watchesOf(run)[1]?.text ?? '') ?? [];
      return watchesOf(run)[1]?.outcome === 'refused' && Number(wanted) < Number(oldest);
    },
    'Without the compaction, the watcher would have received every event': async ({ scene, nowMs }) => {
      const other = new SceneRunner({ ...scene, faults: scene.faults.filter(({ kind }) => kind !== 'compact') });
      await other.advanceBy(nowMs);
      return watchesOf(other).length === 2 && watchesOf(other)[1]?.toMs === undefined && other.simulation.check().violation === undefined;
    },
  },
};

const memtable: LessonClaims = {
  closeUps: [/n1 loses power/, /n1 starts.*is up at applied index/],
  forMs: 1000,
  checks: {
    'Writes accumulate in n1’s memtable': (run, fromMs) =>
      viewAt(run, 0, fromMs).memtableBytes < viewAt(run, 0, faultMs(run) - 1).memtableBytes,
    'Just before the next flush, the machine loses power': (run) => {
      const { memtableBytes, memtableLimitBytes } = viewAt(run, 0, noteMs(run.recording, /^n1 loses power/) - 1);
      return memtableBytes > 0.7 * memtableLimitBytes;
    },
    'finds the last log index that its SSTables cover and replays the entries after it': (run) => {
      const restart = run.recording.notes.findLast(({ value }) => value.text.startsWith('is up at applied index'));
      return Number(restart?.value.text.split(' ').at(-1)) < viewAt(run, 0, faultMs(run) - 1).applied;
    },
    'No acknowledged write is lost': (run) => viewAt(run, 0, run.nowMs).applied > viewAt(run, 0, faultMs(run) - 1).commit,
  },
};

const level6BytesAt = (run: SceneRunner, ms: number): number =>
  viewAt(run, 0, ms).tables.reduce((sum, { level, bytes }) => sum + (level === 6 ? bytes : 0), 0);

const merge: LessonClaims = {
  closeUps: [/compact the history/],
  forMs: 120,
  checks: {
    'which happens here at 5 s': ({ recording }, fromMs) => fromMs < 5000 && noteMs(recording, /^fault compact the history/) === 5000,
    'History compaction only marks old revisions as obsolete': (run, fromMs) => level6BytesAt(run, 5001) === level6BytesAt(run, fromMs),
    'level 6 shrinks to less than a fifth of its size': (run) => level6BytesAt(run, run.nowMs) < level6BytesAt(run, 5000) / 5,
  },
};

export const CLAIMS: Readonly<Record<string, LessonClaims>> = {
  election,
  'split-vote': splitVote,
  'figure-8': figure8,
  partition,
  'new-member': newMember,
  'read-index': readIndex,
  lease,
  watch,
  memtable,
  merge,
};

/** Runs a lesson, and returns its first claim that the run does not show, or the violation that a checker found. */
export async function falseClaimOf(
  { name, scene, fromMs }: Pick<Lesson, 'name' | 'scene' | 'fromMs'>,
  run: SceneRunner = new SceneRunner(scene),
): Promise<string | undefined> {
  const claims = CLAIMS[name];
  if (claims === undefined) throw new Error(`the lesson “${name}” has no claims; add them to test-support/claims.ts`);
  await run.advanceBy(fromMs + claims.forMs);
  for (const [quotation, holds] of Object.entries(claims.checks)) if (!(await holds(run, fromMs))) return quotation;
  return run.simulation.check().violation;
}
