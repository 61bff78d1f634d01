// The text in which `distrokv repair` and `distrokv lsm repair` describe the repair of a member's data directory.
import { type RepairPlan, describeLoss } from '@distrokv/server';
import { goQuote } from '../output/escape.ts';

export function describeLosses({ losses }: RepairPlan): string[] {
  return losses.map((loss) => describeLoss(loss, goQuote));
}

/** Print it before anything is replaced, so that an interrupted repair has named its losses too. */
export function describePlan(plan: RepairPlan, path: string): string {
  const { faults, flushed, repaired, losses, raisedRevision, revisionWarning, keptIn } = plan;
  const fromLog = repaired.entry - flushed.entry;
  const hasOtherLosses = losses.some(({ kind }) => kind !== 'log');
  const lines = [
    ...faults.map((fault) => `corrupt: ${fault}`),
    `recoverable: ${hasOtherLosses ? 'the remaining data' : 'everything'} up to revision ${repaired.revision} (log entry ${repaired.entry})`,
    `  from ${path}/db: up to revision ${flushed.revision} (entry ${flushed.entry}); from the Raft log: ${fromLog === 0 ? 'no further entries' : `${fromLog} further entries`}`,
    ...(losses.length === 0 ? ['lost: no writes'] : [...describeLosses(plan), 'if a file was only moved or renamed, put it back instead']),
    ...(raisedRevision === undefined
      ? []
      : ['the revision will rise, the history will count as compacted, and the backup will begin a new timeline']),
    ...(revisionWarning === undefined ? [] : [revisionWarning]),
    `${path}/db and ${path}/raft will be replaced; the originals will be kept in ${keptIn}`,
  ];
  return `${lines.join('\n')}\n`;
}

export function describeCompletion({ needsNewCluster, raisedRevision, keptIn }: RepairPlan): string {
  const next = needsNewCluster
    ? "start the member with --force-new-cluster to continue from this data; without the flag, it replaces the data with a peer's"
    : 'start the member as usual';
  const raised = raisedRevision === undefined ? '' : `the revision is now ${raisedRevision}\n`;
  return `${raised}repair complete: ${next}\nthe old files are in ${keptIn}; keep them until you have checked the data and taken a backup, then: rm -r ${shellQuote(keptIn)}\n`;
}

/** Quotes a path for a POSIX shell, if necessary. */
export function shellQuote(path: string): string {
  return /^[\w./@:+-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}
