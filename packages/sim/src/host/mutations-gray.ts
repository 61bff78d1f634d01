// Mutations of the judgment of fitness and of stepping aside. See scenarios/gray.ts.
import type { Mutation } from './mutation-types.ts';

const gray = (name: string, file: string, find: string, replace: string): Mutation => ({
  name: `gray: ${name}`,
  file,
  find,
  replace,
  scenario: 'gray',
});
const FITNESS = 'raft/dist/fitness.js';
const REDIRECTOR = 'server/dist/api/pipeline/redirector.js';

export const grayMutations: readonly Mutation[] = [
  {
    name: 'gray: a late report of an unsent proposal counts in a later term',
    file: 'server/dist/consensus/replica/proposals.js',
    find: ' && pending.term === term)',
    replace: ')',
    scenario: 'frozen-leader',
  },
  gray('a member does not compare itself with the majority', FITNESS, 'own[vital] > FACTOR * majority[vital]', 'true'),
  gray('a majority of hung disks looks healthy', FITNESS, 'outdone ?? this.#hungDisk(vitals)', 'outdone'),
  gray('a member that misses its leader does not ask the others', FITNESS, 'this.#askVoters();', ';'),
  gray('an unfit leader keeps leading', 'raft/dist/placement.js', 'const isUnfit = fitness.shouldHandOver;', 'const isUnfit = false;'),
  gray('a call is refused before its connection is drained', REDIRECTOR, 'this.#drain(connection, maxHoldMs);', ''),
  gray('a retry is refused again', REDIRECTOR, 'const isRetry = this', 'const isRetry = false && this'),
  gray('watches stay on an unfit member', REDIRECTOR, 'end(this.#refuse(call, undefined));', ';'),
  gray('new connections are not held', REDIRECTOR, 'this.#holds.hold(peer)', 'undefined'),
];
