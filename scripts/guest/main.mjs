// `npm run guest`: runs the systemd unit, the image, the Compose file and the Helm chart in a QEMU guest. See README.md.
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { parseArgs } from 'node:util';
import { formatTable } from '../../bench/lib/report.mjs';
import { log } from '../processes.mjs';
import { debian, previousRelease, programs, slimDebian } from './downloads.mjs';
import { Guest, createNetwork, hasKvm } from './guest.mjs';
import { cache, root, work } from './host.mjs';

/**
 * The steps of a trial, which run in order on a guest of their own. A step may return a remark for the table.
 *
 * @typedef {Record<string, (guest: Guest) => Promise<string | void>>} Steps
 */

const TRIALS = ['systemd', 'container', 'compose', 'helm', 'limits', 'image'];
const PROGRAMS = ['qemu-system-x86_64', 'qemu-img', 'mmdebstrap', 'mke2fs', 'ssh', 'ip', 'micromamba'];

const { only, isolated } = parseArgs({ options: { only: { type: 'string' }, isolated: { type: 'boolean' } } }).values;
const chosen = only?.split(',') ?? TRIALS;
process.exit(isolated ? await runTrials() : await downloadAndIsolate());

/** Runs this script again in new namespaces. It has no network there, and none of its processes can outlive it. */
async function downloadAndIsolate() {
  const problems = [
    ...chosen.filter((name) => !TRIALS.includes(name)).map((name) => `unknown trial "${name}": choose from ${TRIALS.join(', ')}`),
    ...PROGRAMS.filter((name) => spawnSync('which', [name]).status !== 0).map((name) => `install ${name} (see scripts/guest/README.md)`),
    ...(process.getuid?.() === 0 && process.platform === 'linux' && process.arch === 'x64' ? [] : ['run this as root, on Linux for x64']),
  ];
  for (const problem of problems) console.error(`error: ${problem}`);
  if (problems.length > 0) return 1;
  fs.rmSync(work, { recursive: true, force: true });
  fs.mkdirSync(work, { recursive: true });
  for (const download of [debian, slimDebian, programs, previousRelease]) await download();
  const unshare = '--pdeathsig=KILL unshare --net --mount --pid --mount-proc --kill-child'.split(' ');
  return spawnSync('setpriv', [...unshare, process.execPath, ...process.argv.slice(1), '--isolated'], { stdio: 'inherit' }).status ?? 1;
}

async function runTrials() {
  await createNetwork();
  const commit = execFileSync('git', ['describe', '--always', '--dirty'], { cwd: root, encoding: 'utf8' }).trim();
  const rows = [];
  for (const name of chosen) {
    const record = `${cache}/passed/${commit}-${name}.json`;
    const hasPassed = only === undefined && !commit.endsWith('-dirty') && fs.existsSync(record);
    const results = hasPassed ? JSON.parse(fs.readFileSync(record, 'utf8')) : await runTrial(name);
    fs.mkdirSync(`${cache}/passed`, { recursive: true });
    if (results.every(([, result]) => result === 'passed')) fs.writeFileSync(record, JSON.stringify(results));
    else fs.rmSync(record, { force: true });
    rows.push(...results);
  }
  console.log(`${commit}, ${hasKvm ? 'with KVM' : 'under emulation'}. The logs are in ${work}.\n`);
  console.log(formatTable(['step', 'result', 'seconds', 'remark'], rows));
  return rows.every(([, result]) => result === 'passed') ? 0 : 1;
}

/** Returns a row of the table for each step. @param {string} name */
async function runTrial(name) {
  const { disk, steps } = await import(`./trials/${name}.mjs`);
  const guest = await Guest.boot(await disk());
  const rows = [];
  for (const [title, step] of Object.entries(steps)) {
    const [label, startMs] = [`${name}: ${title}`, performance.now()];
    let [result, remark] = ['not run', ''];
    try {
      if (rows.every((row) => row[1] === 'passed')) [result, remark] = ['passed', (await step(guest)) ?? ''];
    } catch (error) {
      result = 'FAILED';
      console.error(error);
      await guest.sh('journalctl -n 300; tail -n 50 /var/log/pods/*/*/* /var/lib/docker/containers/*/*.log').catch(() => {});
    }
    rows.push([label, result, Math.round((performance.now() - startMs) / 1000), remark]);
    log(rows.at(-1).join(', '));
  }
  await guest.powerOff();
  return rows;
}
