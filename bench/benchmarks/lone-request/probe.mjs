// Preloaded into each process of the `lone-request` benchmark. It answers every line on a Unix socket with its counters.
import { createHook } from 'node:async_hooks';
import { rmSync } from 'node:fs';
import net from 'node:net';
import { createInterface } from 'node:readline';
import { GCProfiler, getHeapStatistics } from 'node:v8';
import { isMainThread } from 'node:worker_threads';

const COUNTERS = { PROMISE: 'promises', Timeout: 'timers', Immediate: 'timers', TickObject: 'timers' };
const created = { promises: 0, timers: 0 };
const hook = createHook({ init: (_id, type) => void (type in COUNTERS && created[COUNTERS[type]]++) });

let profiler;
let collectedBytes = 0;

function allocatedBytes() {
  for (const { beforeGC, afterGC } of profiler?.stop().statistics ?? [])
    collectedBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  profiler = new GCProfiler();
  profiler.start();
  return collectedBytes + getHeapStatistics().used_heap_size;
}

function serve(socket) {
  createInterface({ input: socket }).on('line', (line) => {
    if (line === 'hook') hook.enable();
    const { user, system } = process.cpuUsage();
    const hops = process.resourceUsage().voluntaryContextSwitches;
    socket.write(`${JSON.stringify({ ...created, hops, cpuUs: user + system, bytes: allocatedBytes() })}\n`);
  });
}

if (isMainThread) {
  const path = new URL(import.meta.url).searchParams.get('socket');
  // A member re-executes itself, and so comes here twice.
  rmSync(path, { force: true });
  net.createServer(serve).listen(path);
}
