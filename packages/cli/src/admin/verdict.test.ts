// Causes each problem of `PROBLEM_TABLE` and each alarm in a simulated cluster, and checks that every place reports it
// with the same remedy: the member's status, the dashboard and `top` of every member, `upgrade check`, the alert rules
// and the manual.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { fromUtf8, seededRandom, utf8 } from '@distrokv/base';
import { etcdserverpb as pb } from '@distrokv/client';
import { silentLogger } from '@distrokv/env';
import { type ClusterStatus, PROBLEM_TABLE, type ProblemKind, describeBrokenLink, describeProblem } from '@distrokv/pictures';
import type { Method } from '@distrokv/proto';
import type { ServerConfig } from '@distrokv/server';
import { type Machine, World, hostConfig } from '@distrokv/sim/world';
import { parse } from 'yaml';
import { createColors } from '../output/colors.ts';
import { renderScreen } from '../top/screen.ts';
import { upgradeOrder } from './upgrade.ts';
import { slowTest } from 'distrokv/internal/test-support/tier';

const SIZES = { memtableBytes: 1 << 20, segmentBytes: 1 << 20, recentBytes: 1 << 20 };
const QUOTA_BYTES = 1 << 20;

const readFromRoot = (path: string): string => readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8');

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly annotations: { readonly summary: string };
}

const RULES = (parse(readFromRoot('deploy/monitoring/alerts.yml')) as { groups: { rules: Rule[] }[] }).groups.flatMap(({ rules }) => rules);

class Cluster {
  readonly world = new World({ seed: 1, usesGrpc: true, socketDelayMs: 5 });
  readonly machines: Machine[] = [];
  leader!: Machine;
  /** The follower that gets the problem, and the other one. */
  victim!: Machine;
  bystander!: Machine;

  static async start(t: TestContext, settings: Partial<ServerConfig> = {}, size = 3): Promise<Cluster> {
    const cluster = new Cluster();
    const { machines, world } = cluster;
    t.after(() => world.close());
    for (let i = 1; i <= size; i++) machines.push(world.machineNamed(`n${i}`, SIZES));
    const initial = machines.map(({ name }) => `${name}=http://${name}:2380`).join();
    const configOf = ({ name }: Machine): ServerConfig => ({ ...hostConfig(name, undefined, initial), dashboard: 'read', ...settings });
    const starts = machines.map((machine) => machine.embed(configOf(machine), silentLogger));
    await cluster.waitFor(Promise.all(starts.map(async (start) => (await start).ready)));
    await world.time.advance(2000);
    cluster.leader = world.leader ?? assert.fail();
    [cluster.victim = cluster.leader, cluster.bystander = cluster.leader] = machines.filter((machine) => machine !== cluster.leader);
    return cluster;
  }

  async waitFor<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    work.finally(() => (isDone = true)).catch(() => {});
    for (let i = 0; i < 1200 && !isDone; i++) await this.world.time.advance(50);
    assert.ok(isDone, 'timed out');
    return await work;
  }

  async call<Q extends object, R>(machine: Machine, method: Method<Q, R, 'unary'>, request: Partial<Q>): Promise<R> {
    const channel = machine.connect();
    return await this.waitFor(channel.unary(method, method.request.create(request))).finally(() => channel.close());
  }

  status(machine: Machine): Promise<pb.StatusResponse> {
    return this.call(machine, pb.Maintenance.methods.status, {});
  }

  raise(alarm: pb.AlarmType, memberID = idOf(this.victim)): Promise<unknown> {
    return this.call(this.leader, pb.Maintenance.methods.alarm, { action: pb.AlarmAction.ACTIVATE, memberID, alarm });
  }

  cut(one: Machine, other: Machine): void {
    this.world.network.cut(one.index, other.index);
    this.world.network.cut(other.index, one.index);
  }

  /** Returns what has arrived once it matches `end`. */
  async get({ name }: Machine, path: string, end: RegExp): Promise<string> {
    const socket = await this.waitFor(this.world.network.sockets.at('client').connect({ host: name, port: 2379 }));
    let text = '';
    const arrived = new Promise<void>((resolve) => {
      const onData = (bytes: Uint8Array): unknown => end.test((text += fromUtf8(bytes))) && resolve();
      socket.open({ onData, onDrain: () => {}, onEnd: resolve, onClose: () => resolve() });
    });
    socket.write(utf8(`GET ${path} HTTP/1.1\r\nHost: ${name}:2379\r\nConnection: close\r\n\r\n`));
    await this.waitFor(arrived);
    socket.destroy();
    return text;
  }

  /** The summary that the member's dashboard and `top` show. It skips a status, so that a starved peer has responded. */
  async summary(machine: Machine): Promise<string> {
    const pulses = /\{"kind":"pulse".*\n[^]*?(\{"kind":"pulse".*)\n/;
    const status = JSON.parse(pulses.exec(await this.get(machine, '/dashboard/stream', pulses))?.[1] ?? '') as ClusterStatus;
    const history = { kind: 'past', from: machine.name, samples: [], leaders: [] } as const;
    const lines = renderScreen({ history, status, samples: [] }, createColors(false));
    return lines.slice(0, lines.indexOf('')).join('\n');
  }

  async upgradeProblems(): Promise<readonly string[]> {
    const states = [];
    for (const machine of this.machines)
      states.push({ id: idOf(machine), name: machine.name, isLearner: false, status: await this.status(machine) });
    return upgradeOrder(states).problems;
  }

  /** Evaluates the rules that begin by comparing one series with a constant. */
  async alerts(machine: Machine): Promise<Rule[]> {
    const lines = (await this.get(machine, '/metrics', /(?!)/)).split('\n');
    return RULES.filter(({ expr }) => {
      const [, metric, label = '', value] = /^(\w+)(?:\{([^}]*)\})? == (\d)/.exec(expr) ?? [];
      return lines.some((line) => /^\w+/.exec(line)?.[0] === (metric ?? '') && line.includes(label) && line.endsWith(` ${value}`));
    });
  }
}

const idOf = ({ process }: Machine): bigint => process?.server?.memberId ?? assert.fail();

async function putLarge(cluster: Cluster, count: number): Promise<void> {
  const random = seededRandom(1);
  for (let i = 0; i < count; i++) {
    const value = new Uint8Array(Uint32Array.from({ length: 10_000 }, () => random.uint32()).buffer);
    await cluster.call(cluster.victim, pb.KV.methods.put, { key: utf8(`k${i}`), value });
  }
}

interface Case {
  readonly settings?: Partial<ServerConfig>;
  readonly size?: number;
  /** Returns the member that has the problem, if that is not `cluster.victim`. */
  readonly cause: (cluster: Cluster) => Machine | void | Promise<void>;
  /** The words of a member that describes the problem itself. */
  readonly remedy?: string;
  /** A page of docs/operations/, and the names and commands that it must have as code. Its wording is free. */
  readonly manual: readonly [page: string, ...code: string[]];
  /** Whether the other members cannot hear the member, and so cannot repeat its words. */
  readonly isCutOff?: boolean;
}

const NOSPACE = ['disaster-recovery', 'distrokv del', 'distrokv compact'] as const;

/** A member of this release is never merely `unfit`. The server's cluster-poller.test.ts covers that. */
const CASES: Readonly<Record<Exclude<ProblemKind, 'unfit'>, Case>> = {
  isolated: {
    cause: (cluster) => [cluster.leader, cluster.bystander].forEach((other) => cluster.cut(cluster.victim, other)),
    manual: ['gray-failures', '`isolated`'],
    isCutOff: true,
  },
  lagging: {
    // A change of the access rules is applied only once it is on the member's own disk.
    cause: async (cluster) => {
      cluster.victim.disk.hangUntilHealed();
      await cluster.call(cluster.leader, pb.Auth.methods.roleAdd, { name: 'role' });
    },
    manual: ['gray-failures', '`lagging`'],
  },
  starved: { cause: ({ victim }) => void victim.starve(10, 190), manual: ['gray-failures', '`starved`'] },
  'stalled-disk': {
    cause: ({ victim }) => void victim.disk.hangUntilHealed(),
    manual: ['gray-failures', '`stalled-disk`'],
  },
  'stalled-quorum': {
    cause: ({ leader, victim, bystander }) => {
      for (const { disk } of [victim, bystander]) disk.hangUntilHealed();
      return leader;
    },
    manual: ['gray-failures', '`stalled-quorum`'],
  },
  'disk-full': { cause: ({ victim }) => victim.disk.fill(0), manual: NOSPACE },
  quota: {
    settings: { quotaBytes: QUOTA_BYTES },
    cause: (cluster) => assert.rejects(putLarge(cluster, 100), /space exceeded/),
    manual: NOSPACE,
  },
  'nospace-alarm': {
    settings: { autoDisarm: false },
    cause: async (cluster) => void (await cluster.raise(pb.AlarmType.NOSPACE)),
    manual: [...NOSPACE, 'distrokv alarm disarm'],
  },
  'corrupt-alarm': {
    cause: async (cluster) => void (await cluster.raise(pb.AlarmType.CORRUPT)),
    manual: ['disaster-recovery', 'distrokv alarm disarm'],
  },
  damaged: {
    // A peer would replace the store at once.
    size: 1,
    settings: { corruptCheckMs: 3_600_000 },
    cause: async (cluster) => {
      await putLarge(cluster, 5);
      await cluster.call(cluster.victim, pb.Maintenance.methods.defragment, {});
      const { fs } = cluster.victim.disk;
      for (const { path } of fs.files()) if (path.endsWith('.sst')) fs.damage(path, (bytes) => void bytes.fill(0xff, 10, 20));
      await cluster.world.time.advance(60_000);
    },
    remedy: 'distrokv repair',
    manual: ['disaster-recovery', 'distrokv repair'],
  },
  error: {
    cause: async (cluster) => {
      const peerURLs = [`http://${cluster.victim.name}:9`];
      await cluster.call(cluster.leader, pb.Cluster.methods.memberUpdate, { id: idOf(cluster.victim), peerURLs });
    },
    remedy: 'member update',
    manual: ['monitoring', '`ERRORS`'],
  },
};

test('no place reports a problem in a healthy cluster, and the status and the metrics show its feature level', async (t) => {
  const cluster = await Cluster.start(t);
  for (const machine of cluster.machines) {
    const { errors, warnings } = await cluster.status(machine);
    assert.deepEqual([errors, warnings, await cluster.alerts(machine)], [[], [], []]);
    assert.match(await cluster.summary(machine), /The cluster is healthy/);
  }
  assert.deepEqual(await cluster.upgradeProblems(), []);
  const levels = async (): Promise<(number | undefined)[]> => [
    (await cluster.status(cluster.leader)).featureLevel,
    Number(/^distrokv_level_reached (\d+)$/m.exec(await cluster.get(cluster.leader, '/metrics', /(?!)/))?.[1]),
  ];
  assert.deepEqual(await levels(), [1, 1]);
  await cluster.call(cluster.leader, pb.Auth.methods.roleAdd, { name: 'role' });
  assert.deepEqual(await levels(), [2, 2]);
});

for (const [kind, { settings, size, cause, manual, isCutOff, ...own }] of Object.entries(CASES) as [ProblemKind, Case][]) {
  slowTest(`every place reports the problem ${kind} with the same remedy`, async (t) => {
    const cluster = await Cluster.start(t, settings, size);
    const patient = (await cause(cluster)) ?? cluster.victim;
    await cluster.world.time.advance(8000);
    const { effect, says, remedy } = { ...PROBLEM_TABLE[kind], ...own };

    const { errors } = await cluster.status(patient);
    const line = errors.find((error) => error.includes(remedy)) ?? assert.fail(`the status has only ${errors.join('; ')}`);
    assert.ok((await cluster.upgradeProblems()).includes(line));

    for (const machine of cluster.machines) {
      const summary = await cluster.summary(machine);
      const isHeard = !isCutOff || machine === patient;
      assert.doesNotMatch(summary, /healthy/);
      assert.ok(summary.includes(isHeard ? remedy : `${patient.name} is unreachable`), summary);
      if (isCutOff) continue;
      assert.equal(summary.startsWith('Writes are blocked'), effect === 'no-writes', summary);
      assert.equal(summary.includes('Puts are rejected'), effect === 'no-puts', summary);
    }

    const alerts = await cluster.alerts(patient);
    const rule = alerts.find(({ annotations }) => annotations.summary.endsWith(describeProblem(kind)));
    assert.ok(rule, `no alert says that it ${says}, among ${alerts.map(({ alert }) => alert).join()}`);

    const [page, ...code] = manual;
    for (const each of code) assert.ok(readFromRoot(`docs/operations/${page}.md`).includes(each), `${page}.md lacks ${each}`);
  });
}

for (const [name, alarm] of Object.entries(pb.AlarmType).filter(([, type]) => type !== pb.AlarmType.NONE)) {
  test(`every place reports a ${name} alarm for an ID that belongs to no member`, async (t) => {
    const cluster = await Cluster.start(t);
    await cluster.raise(alarm, 0xabcn);
    const words = `abc has a ${name} alarm`;
    const { errors } = await cluster.status(cluster.leader);
    assert.equal(errors[0], `memberID:2748 alarm:${name} `);
    for (const text of [errors.join(), await cluster.summary(cluster.victim), (await cluster.upgradeProblems()).join()])
      assert.ok(text.includes(words), text);
    assert.ok((await cluster.alerts(cluster.leader)).some(({ annotations }) => annotations.summary.includes(`${name} alarm`)));
  });
}

test('every place reports a broken link between the followers', async (t) => {
  const cluster = await Cluster.start(t);
  const { leader, victim, bystander } = cluster;
  cluster.cut(victim, bystander);
  await cluster.world.time.advance(20_000);
  const line = describeBrokenLink(victim.name, [bystander.name]);
  const verdict = `the others cannot form a majority without ${leader.name}`;
  assert.deepEqual((await cluster.status(victim)).warnings, [line]);
  assert.deepEqual((await cluster.upgradeProblems()).slice(0, 2), [verdict, line]);
  for (const machine of cluster.machines) {
    const summary = await cluster.summary(machine);
    assert.ok(summary.includes(verdict) && !summary.includes('unreachable'), summary);
  }
  const summaries = (await cluster.alerts(victim)).map(({ annotations }) => annotations.summary.toLowerCase());
  assert.deepEqual(summaries, [describeBrokenLink('{{ $labels.instance }}', ['{{ $labels.remote }}'])]);
});

test('the manual lists every alert', () => {
  const manual = readFromRoot('docs/operations/monitoring.md');
  for (const { alert } of RULES) assert.ok(manual.includes(`\`${alert.replace('DistroKV', '')}\``), alert);
});
