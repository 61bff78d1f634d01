// Runs the trial that GUEST_TRIAL names, inside the namespaces that main.mjs has created for it. The argument is the file
// for its rows of the table. Without an argument, it only builds the trial's disk.
import fs from 'node:fs';
import { log } from '../processes.mjs';
import { Guest, createNetwork } from './guest.mjs';

/**
 * The steps of a trial, which run in order on a guest of their own. A step may return a remark for the table.
 *
 * @typedef {Record<string, (guest: Guest) => Promise<string | void>>} Steps
 */

const [name, results] = [process.env.GUEST_TRIAL, process.argv[2]];
if (process.pid !== 1) throw new Error('this script needs namespaces of its own: run it with `npm run guest`');
await createNetwork();
const trial = await import(`./trials/${name}.mjs`);
const disk = await trial.disk();
if (results !== undefined) fs.writeFileSync(results, JSON.stringify(await runSteps(trial.steps, await Guest.boot(disk))));
// The kernel ends the guest and every other process of the namespace with this one.
process.exit(0);

/** @type {(steps: Steps, guest: Guest) => Promise<string[][]>} */
async function runSteps(steps, guest) {
  const rows = [];
  for (const [title, step] of Object.entries(steps)) {
    const startMs = performance.now();
    let [result, remark] = ['not run', ''];
    try {
      if (rows.every((row) => row[1] === 'passed')) [result, remark] = ['passed', (await step(guest)) ?? ''];
    } catch (error) {
      result = 'FAILED';
      console.error(error);
      await guest.sh('journalctl -n 300; tail -n 50 /var/log/pods/*/*/* /var/lib/docker/containers/*/*.log').catch(() => {});
    }
    const seconds = Math.round((performance.now() - startMs) / 1000);
    rows.push([`${name}: ${title}`, result, String(seconds), remark]);
    log(`${name}: ${title}: ${result} (${seconds} s) ${remark}`);
  }
  return rows;
}
