// Measures what survives a garbage collection in this process. Members load it with `--import`, and answer SIGWINCH in
// the directory that UPTIME_PROBE_DIR names.
import fs from 'node:fs';
import { join } from 'node:path';
import v8 from 'node:v8';
import vm from 'node:vm';
import { isMainThread } from 'node:worker_threads';

const MIB = 2 ** 20;
let collect;

/** Also writes a heap snapshot if `snapshotFile` is given. */
export function measure(snapshotFile) {
  v8.setFlagsFromString('--expose-gc');
  collect ??= vm.runInNewContext('gc');
  collect();
  collect();
  const { heapUsed, arrayBuffers, rss } = process.memoryUsage();
  const figures = {
    heapMiB: heapUsed / MIB,
    buffersMiB: arrayBuffers / MIB,
    rssMiB: rss / MIB,
    descriptors: fs.readdirSync('/proc/self/fd').length,
    handles: process.getActiveResourcesInfo().length,
  };
  if (snapshotFile !== undefined) v8.writeHeapSnapshot(snapshotFile);
  return figures;
}

/** Makes another process call `measure`, and returns a function that returns the result once it is there. */
export function requestMeasurement(pid, snapshotFile) {
  const file = join(process.env.UPTIME_PROBE_DIR, String(pid));
  fs.rmSync(file, { force: true });
  fs.writeFileSync(`${file}.request`, JSON.stringify({ snapshotFile }));
  process.kill(pid, 'SIGWINCH');
  return () => fs.existsSync(file) && JSON.parse(fs.readFileSync(file, 'utf8'));
}

function answer() {
  const file = join(process.env.UPTIME_PROBE_DIR, String(process.pid));
  // A terminal sends the same signal when it is resized.
  if (!fs.existsSync(`${file}.request`)) return;
  const { snapshotFile } = JSON.parse(fs.readFileSync(`${file}.request`, 'utf8'));
  fs.writeFileSync(`${file}.request`, JSON.stringify(measure(snapshotFile)));
  fs.renameSync(`${file}.request`, file);
}

if (isMainThread && process.env.UPTIME_PROBE_DIR !== undefined) process.on('SIGWINCH', answer);
