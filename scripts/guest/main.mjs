// `npm run guest`: runs the systemd unit, the images, the Compose file and the Helm chart in QEMU guests. See README.md.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import { parseArgs } from 'node:util';
import { table } from '../../packages/cli/dist/test-support/markdown-table.js';
import { debian, previousRelease, programs, slimDebian } from './downloads.mjs';
import { hasKvm } from './guest.mjs';
import { root, work } from './host.mjs';

/** The longest trials come first, so that those that run side by side end at about the same time. */
const TRIALS = ['helm', 'image', 'kubeadm', 'compose', 'limits', 'systemd', 'container'];
const PROGRAMS = ['qemu-system-x86_64', 'qemu-img', 'mmdebstrap', 'mke2fs', 'ssh', 'ip', 'micromamba'];
const BYTES_PER_GUEST = 7 * 2 ** 30;

const { only } = parseArgs({ options: { only: { type: 'string' } } }).values;
const chosen = [...new Set(only?.split(',') ?? TRIALS)];
const problems = [
  ...chosen.filter((name) => !TRIALS.includes(name)).map((name) => `unknown trial "${name}": choose from ${TRIALS.join(', ')}`),
  ...PROGRAMS.filter((name) => spawnSync('which', [name]).status !== 0).map((name) => `install ${name} (see scripts/guest/README.md)`),
  ...(process.getuid?.() === 0 && process.platform === 'linux' && process.arch === 'x64' ? [] : ['run this as root, on Linux for x64']),
];
for (const problem of problems) console.error(`error: ${problem}`);
if (problems.length > 0) process.exit(1);

const commit = execFileSync('git', ['describe', '--always', '--dirty'], { cwd: root, encoding: 'utf8' }).trim();
const resultsOf = (name) => `${work}/${name}/results-${commit}.json`;
/** @type {(name: string) => string[][]} */
const rowsOf = (name) =>
  fs.existsSync(resultsOf(name)) ? JSON.parse(fs.readFileSync(resultsOf(name), 'utf8')) : [[name, 'FAILED', '', 'no result: see above']];
const hasPassed = (name) => rowsOf(name).every(([, result]) => result === 'passed');
const pending = chosen.filter((name) => only !== undefined || commit.endsWith('-dirty') || !hasPassed(name));

fs.mkdirSync(work, { recursive: true });
for (const download of [debian, slimDebian, programs, previousRelease]) await download();
// The trials share their disks, so these are built before any trial starts.
for (const name of pending) {
  fs.rmSync(`${work}/${name}`, { recursive: true, force: true });
  fs.mkdirSync(`${work}/${name}`);
  if ((await isolated(name, [])) !== 0) process.exit(1);
}
const guests = Math.min(os.availableParallelism() / (hasKvm ? 2 : 1), os.totalmem() / BYTES_PER_GUEST);
await Promise.all(
  Array.from({ length: Math.max(1, Math.floor(guests)) }, async () => {
    for (let name = pending.shift(); name !== undefined; name = pending.shift()) await isolated(name, [resultsOf(name)]);
  }),
);
console.log(`${commit}, ${hasKvm ? 'with KVM' : 'under emulation'}. The logs are in ${work}.\n`);
console.log(table(['step', 'result', 'seconds', 'remark'], chosen.flatMap(rowsOf)));
process.exitCode = chosen.every(hasPassed) ? 0 : 1;

/**
 * Runs trial.mjs in new namespaces, and resolves to its exit code. It has no network there, and none of its processes
 * can outlive this one.
 *
 * @type {(name: string, args: string[]) => Promise<number | null>}
 */
async function isolated(name, args) {
  const unshare = '--pdeathsig=KILL unshare --net --mount --pid --mount-proc --kill-child'.split(' ');
  const env = { ...process.env, GUEST_TRIAL: name };
  const child = spawn('setpriv', [...unshare, process.execPath, `${root}/scripts/guest/trial.mjs`, ...args], { env, stdio: 'inherit' });
  return (await once(child, 'exit'))[0];
}
