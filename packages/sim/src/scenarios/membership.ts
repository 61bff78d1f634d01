// The scenarios for automatic membership. A cluster bootstraps under faults, and then goes through a few episodes in
// which the desired list changes and disks are lost. Nothing but the members file is ever edited. After each episode the
// faults end, and the cluster must converge (membership-checker.ts).
import { type Random, seededRandom } from '@distrokv/base';
import { serverDefaults } from '@distrokv/server';
import { pick, range, shuffled } from '../random-choice.ts';
import { Violation } from '../violation.ts';
import { untilLeader } from '../world/health.ts';
import type { World } from '../world/world.ts';
import type { ScenarioWitness } from './scenario-witness.ts';
import { MembershipChecker } from './membership-checker.ts';
import type { Machine } from '../world/machine.ts';
import { MEMBERS_FILE, SECRET, SECRET_FILE, fileOf } from '../world/members-file.ts';
import { Orchestrator } from './orchestrator.ts';

const EPISODES_PER_RUN = 4;
const FAULT_PHASE_MS = 10_000;
/** Long enough for any process that wrongly acts on its own to have done so. */
const GRACE_MS = 9000;
/** Like `GRACE_MS`, for a process whose every survey of its peers has to wait for a timeout. */
const SILENCE_MS = 20_000;
/** Two shipping intervals, after which the backup has every write. */
const BACKUP_LAG_MS = 11_000;
/**
 * Before it restores, a recovery waits for as long as a live but idle cluster may leave its backup untouched. A power loss
 * restarts that wait.
 */
const IDLE_BACKUP_MS = 2 * 60_000;
/** The longest election timeout, and the time until a client writes again. */
const MAX_PAUSE_MS = 2 * serverDefaults.electionMs + 1000;

interface Context {
  readonly cluster: World;
  /** Draws the script. Unlike the cluster's generator, it does not depend on timing, so a seed keeps its episodes. */
  readonly random: Random;
  /** Plays Kubernetes: it starts and terminates the processes, and delivers the members file. */
  readonly orchestrator: Orchestrator;
  readonly checker: MembershipChecker;
  /** The client whose history is checked for linearizability. */
  readonly witness: ScenarioWitness;
  /** The members when the episode began. */
  readonly members: readonly Machine[];
  /** The members that may have a new ID after the episode. Any other member that stays listed must keep its ID. */
  readonly replaced: Set<Machine>;
}

interface Episode {
  readonly minMembers: number;
  readonly run: (context: Context) => Promise<void>;
}

const EPISODES: Readonly<Record<string, Episode>> = {
  'the list changes': { minMembers: 1, run: (context) => withShortPause(context, () => changeList(context)) },

  'the list changes under faults': {
    minMembers: 1,
    run: async (context) => {
      const { cluster, random, orchestrator, members, replaced } = context;
      const faults = injectFaults(context);
      changeList(context);
      await cluster.sleep(FAULT_PHASE_MS * random.float());
      const { members: first } = orchestrator.desired;
      for (const machine of members) if (!first.includes(machine)) replaced.add(machine);
      if (random.chance(0.5)) changeList(context);
      // A cluster that passes through fewer than three voters cannot afford to lose a disk.
      else if (Math.min(members.length, first.length) >= 3) loseDisk(context, pick(random, first));
      await faults;
      // A member that crashed while it was being terminated may be needed for the quorum that removes it.
      orchestrator.keepsUnlisted = true;
    },
  },

  'a disk is lost': {
    minMembers: 3,
    run: async (context) => {
      const machine = pick(context.random, context.members);
      await withShortPause(context, () => loseDisk(context, machine));
    },
  },

  'a minority of the disks is lost or damaged under faults': {
    minMembers: 3,
    run: async (context) => {
      const { cluster, random, members } = context;
      const faults = injectFaults(context);
      for (const machine of shuffled(random, members).slice(0, (members.length - 1) / 2)) {
        await cluster.sleep(4000 * random.float());
        if (random.chance(0.6)) loseDisk(context, machine);
        else {
          machine.crash('killed');
          machine.disk.corrupt(random, 'flip');
          context.replaced.add(machine);
        }
      }
      await faults;
    },
  },

  'a member returns with a stale volume': {
    minMembers: 3,
    run: async ({ cluster, random, members, checker, replaced }) => {
      const machine = pick(random, members);
      const stale = machine.disk.copy();
      machine.crash('killed');
      await cluster.sleep(3000);
      await checker.converge(members);
      machine.crash('killed');
      machine.disk.replace(stale);
      replaced.add(machine);
    },
  },

  'one member is partitioned while another has a wrong list': {
    minMembers: 3,
    run: async ({ cluster, random, members, orchestrator }) => {
      const leader = await untilLeader(cluster);
      const others = members.filter((machine) => machine !== leader);
      const isolated = pick(random, others);
      leader.files.set(MEMBERS_FILE, fileOf({ ...orchestrator.desired, members: members.filter((machine) => machine !== isolated) }));
      cluster.partition([isolated]);
      await cluster.sleep(GRACE_MS);
      orchestrator.apply({}, 0);
    },
  },

  'a process without the secret takes the address of a member': {
    minMembers: 3,
    run: async ({ cluster, random, members }) => {
      const machine = pick(random, members);
      machine.crash('killed');
      const volume = machine.disk.copy();
      machine.disk.replace();
      machine.files.set(SECRET_FILE, 'the secret of another cluster');
      await cluster.sleep(GRACE_MS);
      machine.crash('killed');
      machine.disk.replace(volume);
      machine.files.set(SECRET_FILE, SECRET);
    },
  },

  'the list shrinks to one member whose disk is lost': {
    minMembers: 3,
    run: async (context) => {
      const { cluster, random, orchestrator, members } = context;
      const machine = pick(random, members);
      // The others either make themselves known and then fall silent, or cannot be seen at all. Only the members file
      // can rule out a second cluster in the latter case.
      const isHidden = random.chance(0.5);
      const others = members.filter((each) => each !== machine);
      orchestrator.keepsUnlisted = true;
      orchestrator.apply({ members: [machine], bootstrap: !isHidden }, 3000);
      if (isHidden) cluster.partition([machine]);
      else for (const other of others) other.isUnreachable = true;
      loseDisk(context, machine);
      await cluster.sleep(GRACE_MS);
      for (const other of others) other.isUnreachable = false;
      cluster.heal();
      // The remaining voters hand over only to a voter, so the list has to grow before it can shrink.
      orchestrator.apply({ members }, 0);
      for (const other of others) context.replaced.add(other);
    },
  },

  'a majority of the disks is lost while a survivor is silent': {
    minMembers: 3,
    run: async (context) => {
      const { cluster, random, orchestrator, members } = context;
      const order = shuffled(random, members);
      const survivors = order.slice(0, (members.length - 1) / 2);
      const [behind] = survivors;
      // A survivor may lag only if the backup or another survivor has every write.
      const lags = behind !== undefined && (survivors.length > 1 || orchestrator.backup !== undefined) && random.chance(0.5);
      if (lags) cluster.partition([behind]);
      // Otherwise the backup may lag instead.
      else if (orchestrator.backup && random.chance(0.5)) orchestrator.backup.fault = 'full';
      await disaster(context, order.slice(survivors.length), async () => {
        if (random.chance(0.5)) cluster.partition(survivors);
        else for (const machine of survivors) void machine.pause(SILENCE_MS);
        await cluster.sleep(SILENCE_MS);
      });
    },
  },

  'all disks are lost': {
    minMembers: 1,
    run: async (context) => {
      const { cluster, random, orchestrator, members } = context;
      const { backup } = orchestrator;
      if (backup === undefined) return;
      await disaster(context, members, async () => {
        backup.fault = pick(random, ['silent', 'slow'] as const);
        await cluster.sleep(GRACE_MS * random.float());
      });
    },
  },
};

export async function membershipScenario(cluster: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const { trace } = cluster;
  const random = seededRandom(cluster.random.uint32());
  const orchestrator = new Orchestrator(cluster, pick(random, [1, 3, 3, 3, 5]), random.chance(0.5));
  const checker = new MembershipChecker(cluster);
  const contextOf = (): Context => ({
    cluster,
    random,
    orchestrator,
    checker,
    witness,
    members: orchestrator.desired.members,
    replaced: new Set(),
  });
  await bootstrap(contextOf());
  let ids = await checker.converge(orchestrator.desired.members);
  for (let i = 0; i < EPISODES_PER_RUN; i++) {
    const context = contextOf();
    const possible = Object.entries(EPISODES).filter(([, { minMembers }]) => minMembers <= context.members.length);
    const [name, episode] = pick(random, possible);
    trace.note('episode', name);
    await episode.run(context);
    cluster.heal();
    const before = ids;
    ids = await checker.converge(orchestrator.desired.members);
    for (const [machine, id] of ids)
      if ((before.get(machine) ?? id) !== id && !context.replaced.has(machine))
        throw new Violation('membership', `${machine.name} was removed although it was listed and had its data`);
    orchestrator.keepsUnlisted = false;
  }
}

/** A recovery that has to lose writes, followed by a shrink during which every member restarts. */
export async function autoRecoveryScenario(cluster: World, _seed: number, witness: ScenarioWitness): Promise<void> {
  const random = seededRandom(cluster.random.uint32());
  const orchestrator = new Orchestrator(cluster, pick(random, [3, 3, 5]), random.chance(0.8));
  const checker = new MembershipChecker(cluster);
  const context: Context = { cluster, random, orchestrator, checker, witness, members: orchestrator.desired.members, replaced: new Set() };
  await checker.converge(context.members);
  await recoverWithDamagedBackup(context);
  await shrinkWithRestart(context);
}

/** The only survivor lags, an object of the backup is corrupt or missing, and the power fails during the recovery. */
async function recoverWithDamagedBackup(context: Context): Promise<void> {
  const { cluster, random, orchestrator, checker, members } = context;
  const survivor = pick(random, members);
  await cluster.sleep(6000);
  const allowLoss = checker.markWrites();
  await checker.converge(members);
  cluster.partition([survivor]);
  await cluster.sleep(3000);
  const victims = members.filter((machine) => machine !== survivor);
  await disaster(context, victims, async () => {
    await cluster.sleep(100);
    if (orchestrator.backup) cluster.trace.note('backup', `${orchestrator.backup.damageOne()} is damaged`);
    allowLoss();
    survivor.disk.crashAtChange(1 + random.below(200), () => survivor.crash(pick(random, ['killed', 'lost', 'torn'] as const)));
  });
  survivor.disk.heal();
}

/** Every member receives SIGTERM before it sees the shorter list, and the listed ones take a while to return. */
async function shrinkWithRestart({ cluster, random, orchestrator, checker, members }: Context): Promise<void> {
  await checker.converge(members);
  for (const machine of shuffled(random, members)) {
    orchestrator.held.add(machine);
    orchestrator.terminate(machine);
    await cluster.sleep(pick(random, [0, 0, 100]) * random.float());
  }
  orchestrator.apply({ members: members.slice(0, pick(random, [1, 1, 2, 3])), bootstrap: false }, 0);
  await cluster.sleep(2000 + 8000 * random.float());
  orchestrator.held.clear();
  // The orchestrator has no way to start a surplus member again, so the listed ones must manage without.
  await checker.converge(orchestrator.desired.members);
}

/** The machines start at different times, under faults, and one may lose its disk meanwhile. */
async function bootstrap(context: Context): Promise<void> {
  const { cluster, random, orchestrator, members } = context;
  const { time } = cluster;
  for (const machine of members) {
    orchestrator.held.add(machine);
    time.timers.after(pick(random, [0, 0, 5000]) * random.float(), () => orchestrator.held.delete(machine));
  }
  const faults = random.chance(0.5) ? injectFaults(context) : undefined;
  if (members.length >= 3 && random.chance(0.5)) {
    // The most delicate moment is just after the first member has created the cluster.
    const [founder] = members;
    while (!founder?.process?.server?.clusterId) await cluster.sleep(20);
    await cluster.sleep(pick(random, [0, 300, 3000]) * random.float());
    loseDisk(context, pick(random, [founder, ...members]));
  }
  await faults;
}

/** Resizes the cluster, or exchanges a machine. */
function changeList({ cluster, random, orchestrator }: Context): void {
  const { machines } = cluster;
  const { members } = orchestrator.desired;
  const size = pick(
    random,
    [1, 3, 3, 5].filter((each) => each !== members.length),
  );
  const unlisted = machines.filter((machine) => !members.includes(machine));
  const isExchange = members.length >= 3 && random.chance(0.25);
  const next = isExchange ? [...members.slice(1), pick(random, unlisted)] : [...members, ...unlisted].slice(0, size);
  orchestrator.keepsUnlisted = random.chance(0.3);
  // As the documentation recommends, and as the Helm chart does.
  orchestrator.apply({ members: next, bootstrap: false }, pick(random, [0, 2000, 15_000]));
}

function loseDisk({ cluster, replaced }: Context, machine: Machine): void {
  cluster.trace.note(machine.name, 'loses its disk');
  machine.crash('lost');
  machine.disk.replace();
  replaced.add(machine);
}

/** Checks that the cluster converges after `event` with no longer a pause than one election causes. */
async function withShortPause({ checker, orchestrator }: Context, event: () => void): Promise<void> {
  const pauseMs = await checker.longestPauseDuring(async () => {
    event();
    await checker.converge(orchestrator.desired.members);
  });
  if (pauseMs > MAX_PAUSE_MS) throw new Violation('liveness', `writes paused for ${pauseMs.toFixed(0)} ms`);
}

/**
 * Loses the disks of `victims` at a moment when every acknowledged write has another copy, so that a correct recovery
 * loses nothing. The cluster must stay down during `obstacle`, and until the members file allows a restore.
 */
async function disaster(context: Context, victims: readonly Machine[], obstacle: () => Promise<void>): Promise<void> {
  const { cluster, random, orchestrator, checker, members, replaced } = context;
  const isToldInAdvance = random.chance(0.5);
  orchestrator.apply({ bootstrap: true, restore: isToldInAdvance }, 0);
  await cluster.sleep(4000);
  checker.isPaused = true;
  await context.witness.stop();
  await cluster.sleep(orchestrator.backup ? BACKUP_LAG_MS : 2000);
  for (const machine of victims) loseDisk(context, machine);
  for (const machine of members) replaced.add(machine);
  [checker.isPaused, checker.mustBeDown] = [false, true];
  checker.expectSuccessor();
  const { revision } = checker;
  await obstacle();
  cluster.heal();
  if (orchestrator.backup) orchestrator.backup.fault = undefined;
  if (!isToldInAdvance) await cluster.sleep(GRACE_MS + BACKUP_LAG_MS);
  checker.mustBeDown = false;
  orchestrator.apply({ restore: true }, 2000);
  // Processes also crash in the middle of a recovery.
  for (const _ of range(random.below(3))) {
    await cluster.sleep(12_000 * random.float());
    pick(random, members).crash(pick(random, ['killed', 'lost', 'torn'] as const));
  }
  await checker.converge(members, orchestrator.backup ? IDLE_BACKUP_MS : 0);
  for (const machine of members) await checker.checkCompacted(machine, revision);
  await context.witness.checkRecovered(members);
  orchestrator.apply({ restore: false }, 0);
}

/** Injects faults that destroy no data, for `FAULT_PHASE_MS`. */
async function injectFaults({ cluster, orchestrator }: Context): Promise<void> {
  const { random, time, machines } = cluster;
  const powerLoss = (): 'killed' | 'lost' | 'torn' => pick(random, ['killed', 'lost', 'torn'] as const);
  const faults: readonly ((machine: Machine) => unknown)[] = [
    (machine) => machine.crash(powerLoss()),
    (machine) => machine.disk.crashAtChange(1 + random.below(40), () => machine.crash(powerLoss())),
    (machine) => orchestrator.terminate(machine),
    (machine) => machine.pause(5000 * random.float()),
    (machine) => cluster.partition([machine]),
    () => cluster.partition(machines.filter(() => random.chance(0.5))),
    (machine) => cluster.cut(machine, pick(random, machines)),
    (machine) => machine.silencePeerConnections(),
    (machine) => machine.disk.fill(random.below(30_000)),
    (machine) => (machine.disk.errorInjection = { code: 'io', kinds: ['write', 'sync'], chance: 0.05 }),
    (machine) => (machine.disk.callMs = 30 * random.float()),
    (machine) => (machine.clock.wallOffsetMs = 7_200_000 * (random.float() - 0.5)),
    () => cluster.heal(),
  ];
  for (const endMs = time.monotonicMs() + FAULT_PHASE_MS; time.monotonicMs() < endMs; await cluster.sleep(2000 * random.float())) {
    const running = machines.filter(({ process }) => process);
    if (running.length > 0) void pick(random, faults)(pick(random, running));
  }
  for (const machine of machines) {
    machine.disk.heal();
    machine.clock.wallOffsetMs = 0;
  }
  cluster.heal();
}
