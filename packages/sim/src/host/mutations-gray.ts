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
  gray('connections are not drained', REDIRECTOR, 'connection.drain();', ''),
  gray('any client is refused', REDIRECTOR, 'state.wasHeld || !isOwnClient(call)', 'state.wasHeld'),
  gray('watches stay on a stranded member', REDIRECTOR, 'resumesStream(call) && !wasHeld', 'false'),
  gray('a watch without hasleader is ended', REDIRECTOR, 'resumesStream(call) && !wasHeld', '!wasHeld'),
  gray('new connections are not held', REDIRECTOR, 'this.#holds.hold(holdMs)', 'Promise.resolve()'),
  gray('every call fails early', 'server/dist/common/clients.js', '!isOwnClient(call) && !requiresLeader(call)', 'false'),
];
