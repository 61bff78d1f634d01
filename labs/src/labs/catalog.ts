// Lists the labs in the order of the course.
import { campaignLabs } from './campaign.ts';
import { grpcLabs } from './grpc.ts';
import type { Lab } from './lab.ts';
import { applyLabs, leaderLabs } from './leader.ts';
import { logLabs } from './log.ts';
import { compactionLabs, tableLabs } from './lsm.ts';
import { mvccLabs } from './mvcc.ts';
import { pickerLabs } from './picker.ts';
import { productionLabs } from './production.ts';
import { commitLabs, electionLabs, readLabs, replicationLabs } from './raft.ts';
import { serverLabs } from './server.ts';
import { simulationLabs } from './simulation.ts';

export interface Chapter {
  readonly path: string;
  readonly labs: readonly Lab[];
}

export const CHAPTERS: readonly Chapter[] = [
  { path: 'docs/course/01-log.md', labs: logLabs },
  { path: 'docs/course/02-sstables.md', labs: tableLabs },
  { path: 'docs/course/03-compaction.md', labs: [...compactionLabs, ...pickerLabs] },
  { path: 'docs/course/04-election.md', labs: [...electionLabs, ...campaignLabs] },
  { path: 'docs/course/05-replication.md', labs: [...replicationLabs, ...leaderLabs] },
  { path: 'docs/course/06-commit.md', labs: [...commitLabs, ...applyLabs] },
  { path: 'docs/course/07-reads.md', labs: readLabs },
  { path: 'docs/course/08-grpc.md', labs: grpcLabs },
  { path: 'docs/course/09-mvcc.md', labs: mvccLabs },
  { path: 'docs/course/10-simulation.md', labs: simulationLabs },
  { path: 'docs/course/11-server.md', labs: serverLabs },
  { path: 'docs/course/12-production.md', labs: productionLabs },
];

export const LABS: readonly Lab[] = CHAPTERS.flatMap(({ labs }) => labs);

/** The capstone has no code of its own. It checks all solved labs together. */
export const STORE: Pick<Lab, 'name' | 'properties'> = {
  name: 'store',
  properties: async () => (await import('../checks/store.ts')).store,
};

export const chapterOf = (lab: Lab): string | undefined => CHAPTERS.find(({ labs }) => labs.includes(lab))?.path;
