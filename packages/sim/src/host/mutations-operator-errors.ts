// Mutations that each remove the safeguard against one kind of operator error.
import type { Mutation } from './mutation-types.ts';

/** Disables the handshake check that distinguishes a member that lost its state from one that merely restarted. */
const IGNORE_START_NUMBER = { file: 'server/dist/consensus/peers/handshake.js', find: 'remote.number > known.number', replace: 'true' };

export const operatorErrorMutations: readonly Mutation[] = [
  // --- Two servers in one data directory ---
  {
    name: 'a second server starts in a locked data directory',
    file: 'env/dist/memory/file-system.js',
    find: 'if (this.#locks.has(key))',
    replace: 'if (false)',
  },
  {
    name: 'a server keeps writing after another machine takes over its data directory',
    file: 'env/dist/memory/disk.js',
    find: "if (this.#failure === 'lock-lost' && mutates)",
    replace: 'if (false)',
    operatorErrors: ['takeover'],
  },
  // --- Wiped disks and stale data directories ---
  {
    name: 'a member with an empty data directory skips the bootstrap check',
    file: 'server/dist/consensus/membership/bootstrap-check.js',
    find: '!(await this.#isNew(others))',
    replace: 'false',
    also: [IGNORE_START_NUMBER],
    operatorErrors: ['wiped-disk'],
  },
  {
    name: 'a member with a stale data directory participates in Raft',
    ...IGNORE_START_NUMBER,
    also: [{ file: 'raft/dist/follower.js', find: "return 'lost-entries';", replace: "return 'beyond-log';" }],
  },
  // --- Copies of the volumes ---
  {
    name: 'a copy of a running member is taken for its restart',
    file: 'server/dist/consensus/peers/copy-check.js',
    find: 'isRegistered && !hasRival()',
    replace: 'true',
    scenario: 'copies',
  },
  {
    name: 'a copy of a cluster dials the addresses of the original',
    file: 'server/dist/consensus/membership/member-addresses.js',
    find: 'this.#hasClusterLeft(initial)',
    replace: 'false',
    scenario: 'copies',
  },
  // --- Full disks ---
  {
    name: 'a log record that failed on a full disk counts as written',
    file: 'server/dist/consensus/raft-log/raft-log.js',
    find: 'await this.#env.timers.sleep(DISK_FULL_RETRY_MS);',
    replace: 'return undefined;',
  },
  {
    name: 'the log continues after a record that was partly written to a full disk',
    file: 'server/dist/consensus/raft-log/raft-log.js',
    find: '() => this.#writer.rewind()',
    replace: 'async () => { }',
  },
  // --- Address changes ---
  {
    name: 'peer addresses are not updated after startup',
    file: 'server/dist/member.js',
    find: 'this.#peers.update(this.#addresses.addresses(configuration));',
    replace: 'if (!this.hasAddresses) this.#peers.update(this.#addresses.addresses(configuration)); this.hasAddresses = true;',
  },
];
