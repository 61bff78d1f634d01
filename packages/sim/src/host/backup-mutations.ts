// The mutations of backups, restores and standbys. See mutations.ts.
import type { Mutation } from './mutation-types.ts';

export const backupMutations: readonly Mutation[] = [
  {
    name: 'backup: a restore beyond the end or across a gap reports success',
    file: 'server/dist/operations/backup/restore/restore-plan.js',
    find: 'if (restorePoint.allowsIncomplete === true)',
    replace: 'if (true)',
    scenario: 'backup-faults',
  },
  {
    name: 'backup: a store that has failed neither ships nor reports its last writes',
    file: 'server/dist/member.js',
    find: 'hasFailed && this.#options.storage.store.members.length === 1',
    replace: 'false',
    scenario: 'backup-closes',
    ciSeed: 1,
  },
  {
    name: 'backup: a write without a revision passes for idleness',
    file: 'server/dist/operations/backup/shipping/unshipped-writes.js',
    find: '!entries.every(isTimekeeping)',
    replace: 'false',
    scenario: 'backup-closes',
    ciSeed: 4,
  },
  {
    name: 'backup: a target that cannot be read counts as empty',
    file: 'server/dist/first-start.js',
    find: 'if (!(await hasStartedBefore(env.fs, dataDirectory, configuredPaths)))',
    replace: "if (!String(error).includes('cannot be read'))",
    scenario: 'backup-closes',
    ciSeed: 7,
  },
  {
    name: 'backup: a write is applied without a look at the fence',
    file: 'server/dist/operations/backup/runs/run.js',
    find: 'await shipper.shipAhead(index);',
    replace: 'await shipper.shipAhead(index); return true;',
    scenario: 'deployments',
    ciSeed: 1,
  },
  {
    name: 'backup: a start does not replay what was written during its download',
    file: 'server/dist/restoring-start.js',
    find: 'await this.#staged.catchUpFully(archive, plan.cluster) : -1',
    replace: 'Number.MAX_SAFE_INTEGER : -1',
    scenario: 'deployments',
    ciSeed: 1,
  },
  {
    name: 'backup: a restore overlooks a base backup that has only its link',
    file: 'server/dist/operations/backup/target/catalog.js',
    find: "file === 'link' && hasGuard",
    replace: 'false',
    // A shipper that misses its own link in the listing would upload a whole base backup before its first write.
    also: [
      {
        file: 'server/dist/operations/backup/shipping/log-shipper.js',
        find: '.every(({ name }) => name !== base.name)',
        replace: '.length < 0',
      },
    ],
    scenario: 'deployments',
    ciSeed: 1,
  },
  {
    name: 'standby: progress is reported before it is durable',
    file: 'server/dist/operations/backup/standby/follower.js',
    find: 'await engine.flush();',
    replace: ';',
    scenario: 'standby',
    ciSeed: 46,
  },
];
