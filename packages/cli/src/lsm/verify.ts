// The `lsm verify` command, which finds corruption in a store.
import { dirname, join } from 'node:path';
import { type Fault, type VerifyProgress, type VerifyReport, isStoreFile, verifyStore } from '@distrokv/lsm';
import { verifyRaftLog } from '@distrokv/server';
import { commandEnv, processWatch } from '../command-env.ts';
import { stopSignal } from '../client/stop-signal.ts';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { formatSize } from '../output/format.ts';
import { type LsmFormat, toJson } from './json.ts';
import { isInUse } from './locks.ts';
import { ProgressBar } from './progress-bar.ts';

/** With `isMember`, the Raft log next to the store is checked too. */
export async function runVerify(host: Host, directory: string, format: LsmFormat, isMember: boolean): Promise<void> {
  const env = commandEnv(host);
  const bar = new ProgressBar(host);
  const signal = stopSignal(host);
  let percent = 0;
  const onProgress = ({ doneBytes, totalBytes }: VerifyProgress): void => {
    percent = Math.floor((doneBytes * 100) / totalBytes);
    bar.show(doneBytes / totalBytes);
  };
  let report: VerifyReport;
  let inUse = false;
  try {
    const verify = async (): Promise<VerifyReport> => {
      const ofStore = await verifyStore(env, directory, { onProgress, signal });
      const ofLog = isMember ? await verifyRaftLog(env.fs, dirname(directory)) : [];
      return { ...ofStore, faults: [...ofStore.faults, ...ofLog] };
    };
    const before = await directoryFingerprint(directory);
    report = await verify();
    inUse = report.faults.length > 0 && (await isInUse(env.fs, directory));
    // Concurrent writes can look like corruption, even if the writer has exited since. Real corruption is repeatable,
    // so verify again and keep only the faults that both passes found.
    if (inUse || (report.faults.length > 0 && (await directoryFingerprint(directory)) !== before))
      report = keepRepeatedFaults(report, await verify());
  } catch (error) {
    if (!signal.aborted) throw error;
    throw new CommandError('failed', `interrupted at ${percent} %; ${directory} was not fully verified`);
  } finally {
    bar.end();
  }
  const { faults, tables, tableBytes, segments } = report;
  if (format === 'json') host.stdout.write(`${toJson(report)}\n`);
  else {
    for (const { file, offset, what, advice } of faults) host.stdout.write(`${file} at byte ${offset}: ${what}\n  ${advice}\n`);
    host.stdout.write(`tables: ${tables} (${formatSize(tableBytes)}), WAL segments: ${segments}, `);
    host.stdout.write(faults.length === 0 ? 'no corruption found\n' : `faults: ${faults.length}\n`);
  }
  if (faults.length === 0) return;
  const subject = faults.every(({ file }) => isMember && file.startsWith(`${dirname(directory)}/raft`)) ? dirname(directory) : directory;
  const verdict = faults.every(({ kind }) => kind === 'unreadable') ? 'cannot be read in full' : 'is corrupt';
  if (inUse)
    throw new CommandError(
      'failed',
      `${subject} ${verdict} (faults: ${faults.length}), or was modified during verification: another process is using it; stop that process and verify again`,
    );
  throw new CommandError('failed', `${subject} ${verdict} (faults: ${faults.length})`);
}

/**
 * Returns the file names and the size of the manifest. A process that writes to the store eventually changes one of
 * them.
 */
async function directoryFingerprint(directory: string): Promise<string> {
  const { fs } = processWatch().env;
  const names = await fs.readDirectory(directory);
  return [...names.filter(isStoreFile).sort(), await fs.sizeOf(join(directory, 'manifest'))].join();
}

/** Returns the later report, with only those faults that the earlier report also has. */
function keepRepeatedFaults(earlier: VerifyReport, later: VerifyReport): VerifyReport {
  const isKnown = ({ file, offset }: Fault): boolean => earlier.faults.some((fault) => fault.file === file && fault.offset === offset);
  return { ...later, faults: later.faults.filter(isKnown) };
}
