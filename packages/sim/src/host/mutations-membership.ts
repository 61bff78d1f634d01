// Mutations of automatic membership, which its scenarios must detect.
import type { Mutation } from './mutation-types.ts';

const directory = 'server/dist/auto-membership';

const mutations: readonly Mutation[] = [
  {
    name: 'members that do not respond are assumed to be empty',
    file: `${directory}/plan-founding.js`,
    find: 'if (failures.size > 0)',
    replace: 'if (false)',
  },
  {
    name: 'an empty cluster is created although the backup holds an earlier one',
    file: `${directory}/backup-check.js`,
    find: '(await timelineIds(this.archive)).length > 0',
    replace: 'false',
  },
  {
    name: '"bootstrap: false" is ignored',
    file: `${directory}/applicant.js`,
    find: 'if (!bootstrap)',
    replace: 'if (false)',
  },
  {
    name: 'an unlisted member that has made itself known is forgotten',
    file: `${directory}/managed-server.js`,
    find: '...this.#callers.values(), ',
    replace: '',
  },
  {
    name: 'a survivor recovers without being told to',
    file: `${directory}/reconciler.js`,
    find: 'this.#host.desired.restore ?',
    replace: 'true ?',
  },
  {
    name: 'every survivor continues from its own data',
    file: `${directory}/reconciler.js`,
    find: 'survivors[0] === own',
    replace: 'true',
  },
  {
    name: 'a survivor that lags is preferred to the backup',
    file: `${directory}/survivor.js`,
    find: 'index > own.lastIndex',
    replace: 'false',
  },
  {
    name: 'the members file of one voter is enough for a change',
    file: `${directory}/plan-change.js`,
    find: '.length >= majorityOf(voters.length)',
    replace: '.length >= 1',
  },
  {
    name: 'a peer does not have to know the secret',
    file: `${directory}/survey.js`,
    find: '!timingSafeEqual(proof, expected)',
    replace: 'false',
  },
  {
    name: 'a terminated member exits although the quorum needs it',
    file: `${directory}/departure.js`,
    find: 'mayStop(configuration, own, survey)',
    replace: 'true',
  },
  {
    name: 'a member that lost its disk keeps its ID',
    file: `${directory}/applicant-directory.js`,
    find: 'hex(env.random.bytes(8))',
    replace: 'hex(Buffer.from(config.name))',
  },
  {
    name: 'a survivor insists on a damaged backup',
    file: `${directory}/backup-check.js`,
    find: "error.code === 'corrupt'",
    replace: 'false',
    scenario: 'auto-recovery',
  },
  {
    name: 'a recovery does not raise the revision',
    file: 'server/dist/data-dir/new-history.js',
    find: 'Math.max(known + REVISION_BUMP, byClock)',
    replace: 'readState(engine).revision',
    scenario: 'auto-recovery',
  },
  {
    name: 'members that all stop at once do not wait for a shorter list',
    file: `${directory}/departure.js`,
    find: 'first === undefined ||',
    replace: 'true ||',
    scenario: 'auto-recovery',
  },
];

export const membershipMutations: readonly Mutation[] = mutations.map((mutation) => ({
  ...mutation,
  name: `membership: ${mutation.name}`,
  scenario: mutation.scenario ?? 'membership',
}));
