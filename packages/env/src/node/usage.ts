// Reports the resource usage of this process. Values that come from /proc are omitted on systems without it.
//
// A hung disk occupies every thread of libuv's pool, and that is when metrics matter most. Nothing here waits long for
// the pool: the files in /proc are small and in memory, so they are read synchronously.
import { readdir } from 'node:fs/promises';
import type { ProcessUsage } from '../env.ts';
import { readOrEmpty } from './cgroup-memory.ts';
import { clearTimeout, setTimeout } from './host-time.ts';

const START_SECONDS = Date.now() / 1000 - process.uptime();
/** How long a caller waits for a new count of the open files before it gets the previous one. */
const COUNT_WAIT_MS = 200;

let openFiles: number | undefined;
/** Set while a count is in flight. Resolves when that count is done, or after `COUNT_WAIT_MS`. */
let counting: Promise<void> | undefined;
/** The reading that waits for that count. Its callers share it, so a flood of calls reads /proc once. */
let reading: Promise<ProcessUsage> | undefined;

/** Updates `openFiles`. This does use the thread pool, because the list grows with the number of connections. */
function countOpenFiles(): Promise<void> {
  return (counting ??= new Promise((resolve) => {
    const timer = setTimeout(resolve, COUNT_WAIT_MS);
    const done = (count: number | undefined): void => {
      openFiles = count;
      counting = undefined;
      clearTimeout(timer);
      resolve();
    };
    // Exclude the descriptor of the directory being read.
    readdir('/proc/self/fd').then(
      (files) => done(files.length - 1),
      () => done(undefined),
    );
  }));
}

export function processUsage(): Promise<ProcessUsage> {
  return (reading ??= countOpenFiles().then(readUsage));
}

function readUsage(): ProcessUsage {
  reading = undefined;
  const [limits = '', status = '', net = ''] = ['limits', 'status', 'net/netstat'].map((name) => readOrEmpty(`/proc/self/${name}`));
  const numberIn = (text: string, pattern: RegExp): number | undefined => {
    const found = pattern.exec(text)?.[1];
    return found === undefined ? undefined : Number(found);
  };
  // The file has two lines that begin with `IpExt`: the names of the counters, and then their values.
  const ip = [...net.matchAll(/^IpExt: (.*)/gm)].map(([, row = '']) => row.split(' '));
  const ipCounter = (name: string): number | undefined => {
    const at = ip[0]?.indexOf(name) ?? -1;
    return at < 0 ? undefined : Number(ip[1]?.[at]);
  };
  const virtualKiB = numberIn(status, /^VmSize:\s+(\d+) kB/m);
  const { user, system } = process.cpuUsage();
  const { rss, heapTotal, heapUsed, external } = process.memoryUsage();
  return {
    cpuSeconds: (user + system) / 1e6,
    residentBytes: rss,
    heapBytes: heapTotal,
    bufferBytes: external,
    usedHeapBytes: heapUsed,
    runtime: `Node.js ${process.versions.node}`,
    threads: numberIn(status, /^Threads:\s+(\d+)/m),
    startSeconds: START_SECONDS,
    virtualBytes: virtualKiB && virtualKiB * 1024,
    openFiles,
    receivedBytes: ipCounter('InOctets'),
    sentBytes: ipCounter('OutOctets'),
    mostVirtualBytes: /^Max address space\s+unlimited/m.test(limits) ? Infinity : numberIn(limits, /^Max address space\s+(\d+)/m),
    mostFiles: parseMaxOpenFiles(limits),
  };
}

/** Returns this process's file descriptor limit, or undefined on systems without /proc. */
export async function mostFiles(): Promise<number | undefined> {
  return parseMaxOpenFiles(readOrEmpty('/proc/self/limits'));
}

function parseMaxOpenFiles(limits: string): number | undefined {
  const found = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
  return found === undefined ? undefined : Number(found);
}
