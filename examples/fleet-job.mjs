// Run a job once across a fleet: three processes try to send today's report, and only one of them does.
//
// Run it with `node examples/fleet-job.mjs`. It exits on its own. Run it again, and today's report is not sent twice.
import { fork } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, open } from 'distrokv';

const address = `http://127.0.0.1:${process.env.PORT ?? 23790}`;
const [, thisFile, name] = process.argv;

if (name) await runWorker();
else await startFleet();

async function runWorker() {
  const kv = await connect(address);
  const today = new Date().toISOString().slice(0, 10);

  const ranHere = await kv.once(`reports/${today}`, () => sendReport(today), { keep: '7d' });

  console.log(ranHere ? `${name}: report sent` : `${name}: nothing to do, the report was already sent`);
  await kv.close();
}

/**
 * If the process crashes here, the next process starts the job over, so a job can run twice. The two runs can even overlap,
 * if this process is paused for so long that it loses its lock. "Fence your writes" in docs/guides/locks.md has the remedy.
 */
async function sendReport(day) {
  console.log(`${name}: sending the report for ${day} …`);
  await sleep(500);
}

/** In production these processes would run on separate machines, and `address` would point to a cluster. */
async function startFleet() {
  const kv = await open('./fleet-job.distrokv', { listen: address });
  const fleet = ['ada', 'bob', 'eve'].map((each) => fork(thisFile, [each]));
  await Promise.all(fleet.map((program) => new Promise((end) => program.on('exit', end))));
  await kv.close();
}
