// The first process of a job's namespaces. It prints what the job yields, and its exit ends every other process.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';

if (process.pid !== 1) throw new Error('this script needs namespaces of its own: run it with `npm run bench`');
const job = JSON.parse(process.argv[2]);
process.on('exit', () => {
  if (job.logs === undefined) return;
  for (const file of fs.globSync('*.log', { cwd: job.directory })) fs.cpSync(join(job.directory, file), join(job.logs, file));
});
// Node would also print both sides of a failed comparison in full.
process.on('uncaughtException', (error) => {
  console.error(`${job.label}: ${error.stack}`);
  process.exit(1);
});
// The incidents look at the network when they are imported.
execFileSync('ip', ['link', 'set', 'lo', 'up']);
const { run } = await import(job.module);
for await (const result of run(job)) await new Promise((resolve) => process.stdout.write(`${JSON.stringify(result)}\n`, resolve));
process.exit();
