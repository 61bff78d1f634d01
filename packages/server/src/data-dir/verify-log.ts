// Checks a member's Raft log for `distrokv lsm verify`, and modifies nothing.
import { logIndex } from '@distrokv/base';
import { type FileSystem, FsError } from '@distrokv/env';
import type { Fault } from '@distrokv/lsm';
import { dataPath, hasMarker } from '../common/files/data-files.ts';
import { UNREADABLE_SECTOR, salvageRaftLog } from '../consensus/raft-log/salvage.ts';
import { readWitness } from './witness.ts';
import { FLAG_TERMS } from '../common/terms.ts';

const ATTEMPTS = 3;

/** Returns the faults of the Raft log in a data directory. A standby has no log, and so no faults. */
export async function verifyRaftLog(fs: FileSystem, dataDirectory: string): Promise<Fault[]> {
  if (!(await hasMarker(fs, dataDirectory, 'VERSION'))) return [];
  const directory = dataPath(dataDirectory, 'raft');
  const advice = `if this is the only member, run "distrokv repair ${dataDirectory}"; otherwise move ${dataDirectory} aside and start with ${FLAG_TERMS.rejoin}`;
  for (let attempt = 1; ; attempt++)
    try {
      // The witness is read first, because a running member may advance both.
      const witness = await readWitness(fs, dataDirectory, undefined);
      const { faults, identity, lastIndex } = await salvageRaftLog(fs, directory, logIndex(Number.MAX_SAFE_INTEGER));
      const applied = witness !== undefined && witness.identity.memberId === identity?.memberId ? witness.index : 0;
      const lostEnd = `the log has lost its end: the member has applied entry ${applied}, but the log ends at entry ${lastIndex}`;
      if (faults.length === 0 && applied > lastIndex) return [{ kind: 'corrupt', file: directory, offset: 0, what: lostEnd, advice }];
      return faults.map(({ file, offset = 0, what }) =>
        what === UNREADABLE_SECTOR
          ? { kind: 'unreadable', file, offset, what, advice: `check the disk for errors; then: ${advice}` }
          : { kind: 'corrupt', file, offset, what, advice },
      );
    } catch (error) {
      // A running member has truncated its log meanwhile.
      if (!(error instanceof FsError) || error.code !== 'not-found' || attempt === ATTEMPTS) throw error;
    }
}
