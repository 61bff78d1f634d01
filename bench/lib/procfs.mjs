// Reads the memory, CPU time and sockets of a process, and the machine's disk writes, from Linux's /proc.
import fs from 'node:fs';
import os from 'node:os';
import { secondsSince } from './async.mjs';
import { sum } from './statistics.mjs';

/** The unit of CPU times in /proc (USER_HZ). */
const TICKS_PER_SECOND = 100;

/**
 * Returns the time for which the machine's cores have had work, and the part of it that a hypervisor gave to other
 * machines. Both are 0 without /proc.
 */
export function machineTicks() {
  if (!fs.existsSync('/proc/stat')) return { busy: 0, stolen: 0 };
  const [user, nice, system, , , irq, softIrq, stolen] = fs.readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).slice(1).map(Number);
  return { busy: user + nice + system + irq + softIrq + stolen, stolen };
}

/** Returns a function that tells how busy the machine's cores have been since this call, in percent. */
export function trackMachineCpu() {
  const [{ busy }, startMs] = [machineTicks(), performance.now()];
  return () => (100 * (machineTicks().busy - busy)) / (TICKS_PER_SECOND * secondsSince(startMs) * os.cpus().length);
}

/** Parses a file of `name: number` lines. Returns no fields if the file does not exist. */
export function readFields(file) {
  if (!fs.existsSync(file)) return {};
  return Object.fromEntries([...fs.readFileSync(file, 'utf8').matchAll(/^(\w+):\s+(\d+)/gm)].map(([, name, n]) => [name, Number(n)]));
}

/**
 * Returns the resident memory of a process (`rss`), and the part that is not backed by files (`anonymous`). The kernel
 * can reclaim file pages, so the anonymous part decides whether a container is killed. `peak` is the highest `rss` so
 * far. All are 0 after the process has exited.
 */
export function memoryMiB(pid) {
  let fields = {};
  try {
    fields = readFields(`/proc/${pid}/status`);
  } catch (error) {
    if (error.code !== 'ENOENT' && error.code !== 'ESRCH') throw error;
  }
  const { VmRSS = 0, RssAnon = 0, VmHWM = 0 } = fields;
  return { rss: VmRSS / 1024, anonymous: RssAnon / 1024, peak: VmHWM / 1024 };
}

/** Makes the `peak` of `memoryMiB` start over from the current `rss`. */
export function resetPeakMemory(pid) {
  fs.writeFileSync(`/proc/${pid}/clear_refs`, '5');
}

/** Returns the bytes that a process has read and written so far, whether or not they reached a disk. They include its sockets. */
export function transferredBytes(pid) {
  const { rchar, wchar } = readFields(`/proc/${pid}/io`);
  return { read: rchar, written: wchar };
}

export const openFiles = (pid) => fs.readdirSync(`/proc/${pid}/fd`).length;

/** Returns the user and system time that a process has used so far. */
function cpuUsOf(pid) {
  const stat = fs.readFileSync(`/proc/${pid}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return ((Number(fields[11]) + Number(fields[12])) * 1e6) / TICKS_PER_SECOND;
}

/**
 * Returns the CPU time that the members of a cluster have used since they started, and the bytes that the machine has
 * written to its disks. The count of a process would not do: it includes the whole of a large folio for any write to it.
 */
export function serverTotals({ members }) {
  const [, writtenKiB] = /^pgpgout (\d+)$/m.exec(fs.readFileSync('/proc/vmstat', 'utf8'));
  return { cpuUs: sum(members.map(({ pid }) => cpuUsOf(pid))), writtenBytes: 1024 * Number(writtenKiB) };
}

/** Whether this process, and not an unrelated one that took the port first, listens on `127.0.0.1:port`. */
export function isListening(pid, port) {
  const address = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const [, inode] = new RegExp(` ${address} 0+:0+ 0A(?: +\\S+){5} +(\\d+)`).exec(fs.readFileSync('/proc/net/tcp', 'utf8')) ?? [];
  if (inode === undefined) return false;
  try {
    return fs.readdirSync(`/proc/${pid}/fd`).some((fd) => fs.readlinkSync(`/proc/${pid}/fd/${fd}`) === `socket:[${inode}]`);
  } catch {
    // The process exited, or closed a descriptor, during the scan.
    return false;
  }
}
