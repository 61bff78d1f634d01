// Runs whole clusters of the Raft core, of every size up to five, without the server around it. A checker watches the
// safety properties throughout, and each step of a script must complete in time.
import { defined, seededRandom } from '@distrokv/base';
import type { Message, Ready } from '@distrokv/raft';
import { runChaos } from '../../../packages/raft/dist/test-support/chaos.js';
import { Violation } from '../../../packages/raft/dist/test-support/checker.js';
import { Cluster, ELECTION_TICKS, type TestNode } from '../../../packages/raft/dist/test-support/cluster.js';
import { describeMessage } from '../../../packages/sim/dist/world/describe-message.js';
import { Broken, type Property, type Story, check, range } from './property.ts';

const PATIENCE_TICKS = 30 * ELECTION_TICKS;
/** Far more than a script needs. Members that answer each other without end would otherwise only hit the time limit. */
const MAX_READIES = 20_000;
const MAX_SIZE = 5;
const SPARES = 2;

const sizeOf = (seed: number): number => 1 + ((seed + 1) % MAX_SIZE);

/** The summary of a failure ends with this many steps, whether or not they are routine. */
const LAST_STEPS = 10;

const describeEntries = (entries: Ready['entries']): string =>
  entries.length === 1 ? `entry ${entries[0]?.index}` : `entries ${entries[0]?.index} to ${entries.at(-1)?.index}`;

function tellMessage(story: Story, message: Message): void {
  story.tell(`${message.from} → ${message.to}: ${describeMessage(message).replace(/ t(\d+)/, ' in term $1')}`, true);
}

function tellReady(story: Story, { id }: TestNode, { softState, entries, committed }: Ready): void {
  if (softState !== undefined) story.tell(`member ${id} is ${softState.role} in term ${softState.term}`);
  if (entries.length > 0) story.tell(`member ${id} starts to write ${describeEntries(entries)} to its disk`, true);
  if (committed.length > 0) story.tell(`member ${id} hands out ${describeEntries(committed)} to be applied`, true);
}

function describeMember({ id, raft, applied }: TestNode): string {
  if (raft === undefined) return `member ${id} is down`;
  const { role, term, lastIndex, commit } = raft.status();
  return `member ${id} is ${role} in term ${term} (last entry ${lastIndex}, committed ${commit}, applied ${applied})`;
}

class Script {
  readonly #cluster: Cluster;
  readonly #story: Story;
  #voters: readonly TestNode[];

  constructor(seed: number, story: Story) {
    const size = sizeOf(seed);
    let readies = 0;
    this.#story = story;
    this.#cluster = new Cluster({
      size,
      spares: SPARES,
      random: seededRandom(seed),
      limits: { maxAppendBytes: 8, maxInflightAppends: 2, maxApplyBytes: 8 },
      onDeliver: (message) => tellMessage(story, message),
      onReady: (node, ready) => {
        check(readies++ < MAX_READIES, 'the members keep producing work, although no time passes');
        tellReady(story, node, ready);
      },
    });
    this.#voters = this.#cluster.nodes.slice(0, size);
    story.tell(`a cluster of ${size} starts`);
    story.state = () => this.#voters.map(describeMember);
  }

  #until(problem: string, isDone: () => boolean): void {
    for (let ticks = 0; !isDone(); ticks++) {
      check(ticks < PATIENCE_TICKS, `liveness: ${problem} within ${PATIENCE_TICKS} ticks`);
      for (const snapshot of [...this.#cluster.snapshots]) {
        this.#story.tell(`member ${snapshot.from} sends member ${snapshot.to} a snapshot up to entry ${snapshot.index}`);
        this.#cluster.deliverSnapshot(snapshot);
      }
      this.#cluster.tickAll();
    }
  }

  /** Waits until one of these members leads, and all of them have applied its new entries. Returns that leader. */
  write(members: readonly TestNode[] = this.#voters): TestNode {
    const find = (): TestNode | undefined => members.find((node) => node === this.#cluster.leader());
    this.#until('no leader was elected', () => find() !== undefined);
    const leader = defined(find(), 'the leader');
    this.#cluster.propose(leader, 6);
    const { lastIndex } = leader.running.status();
    this.#story.tell(`member ${leader.id} appends the entries up to ${lastIndex}`);
    this.#until(`not every member applied entry ${lastIndex}`, () => members.every(({ applied }) => applied >= lastIndex));
    return leader;
  }

  stayIdle(): void {
    const leader = this.write();
    const { term } = leader.running.status();
    this.#story.tell('nothing fails for five election timeouts');
    for (const _ of range(5 * ELECTION_TICKS)) this.#cluster.tickAll();
    const { role, term: now } = leader.running.status();
    check(role === 'leader' && now === term, `member ${leader.id} lost its leadership, although nothing failed`);
  }

  /** With `discards`, the others no longer have the entries that the old leader lacks. */
  replaceLeader(discards: boolean): void {
    if (this.#voters.length < 3) return;
    const old = this.write();
    const others = this.#voters.filter((node) => node !== old);
    this.#story.tell(`FAULT: member ${old.id} is cut off, and appends entries that nobody receives`);
    for (const { id } of others) this.#cluster.cutLink(old.id, id);
    this.#cluster.propose(old, 9);
    this.write(others);
    // The next leader's first guess at the old leader's log is then far off.
    this.restart(others);
    this.write(others);
    if (discards) this.discardLogs(others);
    this.#story.tell('the network heals');
    this.#cluster.cut.clear();
    this.#until(`member ${old.id} did not catch up`, () => others.every(({ applied }) => old.applied >= applied));
  }

  restart(members: readonly TestNode[] = this.#voters): void {
    this.#story.tell(`FAULT: members ${members.map(({ id }) => id).join(', ')} lose power and restart`);
    for (const node of members) this.#cluster.crash(node);
    for (const node of members) this.#cluster.start(node);
  }

  discardLogs(members: readonly TestNode[]): void {
    this.#story.tell(`members ${members.map(({ id }) => id).join(', ')} discard the entries that they have applied`);
    for (const node of members) this.#cluster.compact(node);
  }

  swapLeaderForSpares(): void {
    const leader = this.write();
    this.#voters = this.#cluster.nodes.filter((node) => node !== leader);
    const ids = this.#voters.map(({ id }) => Number(id));
    this.#story.tell(`member ${leader.id} is asked to change the voters to ${ids.join(', ')}`);
    const result = this.#cluster.configure(leader, ids);
    check(result === 'appended', `an idle leader responded to a change of membership with ${result}`);
    this.#until('the change of membership did not complete', () => leader.running.status().role !== 'leader');
    const { voters, outgoing } = this.write().running.status().configuration;
    check(voters.join() === ids.join() && outgoing.length === 0, 'the change of membership was lost');
  }
}

/** The checker's complaint says everything, so it is reported without a stack. */
function judged(story: Story, work: () => unknown): void {
  try {
    work();
  } catch (error) {
    story.endWith(/./, LAST_STEPS);
    throw error instanceof Violation ? new Broken(error.message) : error;
  }
}

export const clusters: readonly Property[] = [
  {
    claim: `clusters of 1 to ${MAX_SIZE} keep committing through elections, restarts, snapshots and a change of members`,
    seeds: MAX_SIZE,
    run: (seed, story) =>
      judged(story, () => {
        const script = new Script(seed, story);
        script.stayIdle();
        script.replaceLeader(false);
        script.replaceLeader(true);
        script.restart();
        script.swapLeaderForSpares();
      }),
  },
  {
    claim: `clusters of 1 to ${MAX_SIZE} stay safe under random faults, and then recover`,
    seeds: MAX_SIZE,
    run(seed, story) {
      story.tell(`a cluster of ${sizeOf(seed)} suffers lost, repeated and reordered messages, partitions and crashes`);
      judged(story, () =>
        runChaos(seed, sizeOf(seed), 600 * sizeOf(seed), {
          onStart({ nodes }) {
            story.tell(
              `members ${nodes
                .slice(sizeOf(seed))
                .map(({ id }) => id)
                .join(' and ')} are spares, which may be added later`,
            );
            story.state = () => nodes.map(describeMember);
          },
          onStep: (text, isRoutine) => story.tell(text, isRoutine),
          onDeliver: (message) => tellMessage(story, message),
          onReady: (node, ready) => tellReady(story, node, ready),
        }),
      );
    },
  },
];
