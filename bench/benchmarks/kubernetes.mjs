// Operates a release of the Helm chart under write load, and measures how long each operation pauses writes.
import assert from 'node:assert/strict';
import { waitUntil } from '../../tests/dist/support/wait.js';
import { underLoad } from '../../tests/dist/support/kubernetes/load.js';
import { Release, productionValues, startKubernetes } from '../../tests/dist/support/kubernetes/release.js';
import { integer, list, number } from '../lib/options.mjs';
import { logProgress, printTable } from '../lib/report.mjs';

/** Each scenario starts and ends with three members. `measure` runs a step under load, and `time` without load. */
const scenarios = {
  async resize(release, { measure }) {
    await measure('3 to 5 members', () => release.upgrade('members=5'));
    await measure('5 to 3 members', () => release.upgrade('members=3'));
  },
  async 'lost-volume'(release, { measure }) {
    const leader = await leaderOf(release);
    await measure("a follower's volume is deleted", () => release.loseVolumes((leader + 1) % 3));
    await measure("the leader's volume is deleted", async () => release.loseVolumes(await leaderOf(release)));
    await measure('the leader crashes and loses its volume', async () => failNodes(release, await leaderOf(release)));
  },
  async upgrade(release, { measure }) {
    await measure('rolling upgrade', () => release.upgrade(`image.tag=next-${Date.now()}`));
  },
  async 'resize-hard'(release, { measure }) {
    await measure('3 to 5 members, with any old volumes', () => release.upgrade('members=5'));
    await measure('5 to 3 members during a rolling upgrade', () => release.upgrade('members=3', `image.tag=next-${Date.now()}`));
    await measure('3 to 1 member', () => release.upgrade('members=1'));
    await measure('1 to 3 members', () => release.upgrade('members=3'));
  },
  async restore(release, { time }) {
    await release.upgrade('restore=true');
    const keys = await countKeys(release);
    const key = `marker/${Date.now()}`;
    await release.client.put(key, 'present');
    await waitForBackup(release, /present/, 'get', '/backups', key);
    await time('two members crash and lose their volumes', () => failNodes(release, 0, 1));
    assert.equal(await countKeys(release), keys + 1);
    await waitForBackup(release, /./, 'verify', '/backups');
    await time('all members crash and lose their volumes', () => failNodes(release, 0, 1, 2));
    assert.equal(await countKeys(release), keys + 1);
  },
  async reinstall(release, { time }) {
    const keys = await countKeys(release);
    await time('reinstall on the same volumes', async () => {
      await release.uninstall({ keepVolumes: true });
      await release.install(productionValues);
    });
    assert.equal(await countKeys(release), keys);
    await waitForBackup(release, /./, 'verify', '/backups');
    await time('reinstall on new volumes, with restore: true', async () => {
      await release.uninstall();
      await release.install({ ...productionValues, restore: true });
    });
    assert.equal(await countKeys(release), keys);
  },
  // This comes last, because a restored snapshot leaves the backup target with two candidate timelines.
  async 'restore-from'(release, { time }) {
    const keys = await countKeys(release);
    const snapshot = await release.saveSnapshot();
    const { header } = await release.client.put('after-snapshot', 'first');
    await release.client.put('after-snapshot', 'second');
    await waitForBackup(release, /second/, 'get', '/backups', 'after-snapshot');
    const reinstall = async (restoreFrom) => {
      await release.uninstall();
      await release.install({ ...productionValues, restoreFrom });
      await release.upgrade('restoreFrom.backup=', 'restoreFrom.snapshot=');
    };
    await time('reinstall from a point in the backup', () => reinstall({ backup: '/backups', args: [`--revision=${header.revision}`] }));
    assert.match(await release.pod(2).exec('distrokv', 'get', 'after-snapshot'), /first/);
    await time('reinstall from a snapshot', () => reinstall({ snapshot }));
    assert.equal(await countKeys(release), keys);
  },
};

export const description = `Installs the Helm chart with TLS, authentication and backups, and runs each scenario on that release.

Helm, kube-apiserver and kube-controller-manager must be on the PATH. The pods run as local processes, in the order that
the StatefulSet controller decides. "Longest pause" is the longest time in which no put was acknowledged. "Elections"
is the increase of the Raft term, which includes leadership transfers. The run fails if an acknowledged write is lost
or a container crashes.`;

export const options = {
  only: list('scenarios', Object.keys(scenarios)),
  writers: integer('concurrent writers', 8),
  restMs: integer('time that a writer rests between puts', 10, { min: 0 }),
  dnsDelay: number('seconds until the name of a new pod resolves', 3, { min: 0 }),
  volumeDelay: number('longest time in seconds until a pod sees a changed ConfigMap', 10, { min: 0 }),
};

export async function run({ only, writers, restMs, dnsDelay, volumeDelay }) {
  await using kubernetes = await startKubernetes({ dnsDelayMs: 1000 * dnsDelay, volumeDelayMs: 1000 * volumeDelay });
  await using release = await Release.prepare(kubernetes, 'bench');
  const rows = [];
  async function time(label, operation) {
    const startMs = performance.now();
    const { elections = NaN, longestPauseMs = NaN, slowestPutMs = NaN, acknowledged = NaN, failed = NaN } = (await operation()) ?? {};
    rows.push([label, (performance.now() - startMs) / 1000, elections, longestPauseMs, slowestPutMs, acknowledged, failed]);
    logProgress(
      `${label}: ${Number.isNaN(longestPauseMs) ? 'done' : `longest pause ${Math.round(longestPauseMs)} ms, ${failed} failed puts`}`,
    );
  }
  const measure = (label, operation) => time(label, () => underLoad(release.client, { writers, restMs }, operation));
  try {
    await time('install', () => release.install(productionValues));
    await measure('no operation', () => new Promise((resolve) => setTimeout(resolve, 3000)));
    for (const [name, scenario] of Object.entries(scenarios)) if (only.includes(name)) await scenario(release, { measure, time });
  } finally {
    printTable(['operation', 'duration (s)', 'elections', 'longest pause (ms)', 'slowest put (ms)', 'puts', 'failed puts'], rows);
  }
}

async function failNodes(release, ...ordinals) {
  await Promise.all(ordinals.map((ordinal) => release.pod(ordinal).crash()));
  await release.loseVolumes(...ordinals);
}

async function leaderOf({ client }) {
  const { members } = await client.memberList();
  const { leader } = await client.status(members[0].clientURLs[0]);
  return Number(members.find(({ id }) => id === leader).name.split('-')[1]);
}

async function countKeys({ client }) {
  return (await client.get('', { prefix: true, countOnly: true })).count;
}

/** Repeats a `distrokv backup` command until it succeeds with the expected output. */
function waitForBackup(release, expected, ...args) {
  const hasOutput = async () => expected.test(await release.pod(0).exec('distrokv', 'backup', ...args));
  return waitUntil(`backup ${args.join(' ')} prints ${expected}`, hasOutput, { retryOn: /./ });
}
