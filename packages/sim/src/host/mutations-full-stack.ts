// Mutations that only the full-stack scenarios can detect, because they need complete servers on simulated sockets:
// startup, authentication, the peer transport, HTTP/2 and backups.
import type { Mutation } from './mutation-types.ts';

const mutations: readonly Mutation[] = [
  {
    name: 'a joining member without a leader serves from its empty store',
    file: 'server/dist/consensus/replica/readiness.js',
    find: "if (!this.#store.members.some((member) => member.id === id && member.name !== ''))",
    replace: 'if (false)',
  },
  {
    name: 'a starting member returns UNIMPLEMENTED',
    file: 'server/dist/port-probe.js',
    find: 'refusingConnections(env.net)',
    replace: 'env.net',
  },
  {
    name: 'a former leader rejects tokens that it has just issued',
    file: 'server/dist/consensus/replica/replica.js',
    find: 'if (first !== undefined && first <= this.#inheritedIndex)',
    replace: 'if (false)',
  },
  {
    name: 'compaction does not require the root role',
    file: 'server/dist/api/pipeline/methods.js',
    find: '...CLUSTER_ADMIN, cost: 1,',
    replace: "...CLUSTER_ADMIN, cost: 1, access: 'anyone',",
  },
  {
    name: 'usage by prefix ignores the permissions of the caller',
    file: 'server/dist/api/handlers/usage/prefixes.js',
    find: 'rights?.readable(requested) ?? [requested]',
    replace: '[requested]',
    also: [
      {
        file: 'server/dist/api/pipeline/methods.js',
        find: '...BY_PREFIX, cost: 1,',
        replace: '...BY_PREFIX, cost: 1, access: loggedIn,',
      },
    ],
    scenario: 'access',
  },
  {
    name: 'a silent peer connection is kept until its keepalive fails',
    file: 'server/dist/consensus/peers/silence-detector.js',
    find: 'this.#silentChecks >= this.#lastCheck',
    replace: 'false',
  },
  {
    name: 'a stream has only 256 lease renewals in flight',
    file: 'server/dist/api/handlers/lease-renewals.js',
    find: 'this.#inFlight < this.#capacity',
    replace: 'false',
  },
  {
    name: 'a role name that no member can store is accepted',
    file: 'mvcc/dist/auth/limits.js',
    find: 'if (bytes > MAX_NAME_BYTES)',
    replace: 'if (false)',
    also: [
      {
        file: 'mvcc/dist/auth/records.js',
        find: 'if (key.length > MAX_KEY_BYTES || record.length > MAX_VALUE_BYTES)',
        replace: 'if (false)',
      },
    ],
  },
  {
    name: 'a member limits peer messages by its own maximum request size',
    file: 'server/dist/consensus/peers/grpc-peer-transport.js',
    find: "'peers', { maxReceiveBytes,",
    replace: "'peers', { maxReceiveBytes: PEER_BATCH_BYTES + 2 * config.maxRequestBytes,",
  },
  {
    name: 'reads canceled during a stall count as a flood',
    file: 'http2/dist/abuse-limiter.js',
    find: 'return this.#shared?.excuse?.() === true;',
    replace: 'return false;',
  },
  {
    name: 'standby: progress is reported before it is durable',
    file: 'server/dist/operations/backup/follower.js',
    find: 'await engine.flush();',
    replace: ';',
  },
  {
    name: 'backup: a restore beyond the end or across a gap reports success',
    file: 'server/dist/operations/backup/restore-plan.js',
    find: 'if (restorePoint.allowsIncomplete === true)',
    replace: 'if (true)',
  },
  {
    name: 'backup: shipping the tail of the log needs a quorum',
    file: 'server/dist/operations/backup/continuous-backup.js',
    find: 'await LogShipper.shipTail(',
    replace: 'if (!this.#leaderState) return; await this.#marks.take(); await LogShipper.shipTail(',
    scenario: 'backup-faults',
  },
  {
    name: 'backup: the leader overlooks a missing segment',
    file: 'server/dist/operations/backup/continuous-backup.js',
    find: 'await shipper.findDamage(recent)',
    replace: 'undefined',
    scenario: 'backup-faults',
  },
  {
    name: 'backup: a clone of the volumes writes into the timeline of the original',
    file: 'server/dist/operations/backup/log-shipper.js',
    find: 'async #verifySegment(segment, now) {',
    replace: 'async #verifySegment(segment, now) { return;',
    also: [
      {
        file: 'server/dist/operations/backup/log-shipper.js',
        find: 'if (Math.max(base?.index ?? 0, head?.index ?? 0) > now.index)',
        replace: 'if (false)',
      },
    ],
  },
  {
    name: 'backup: retention removes the base backup that the oldest day needs',
    file: 'server/dist/operations/backup/retention.js',
    find: 'if (age < options.keepMs)',
    replace: 'if (age < options.keepMs && (oldestKept = base))',
  },
  {
    name: 'low space: history of the last hour is compacted',
    file: 'server/dist/api/tasks/auto-compactor.js',
    find: 'const revision = isLastStep ? expired : Math.ceil((compactRevision + expired) / 2);',
    replace: 'const revision = store.state.revision;',
    scenario: 'low-space',
  },
  {
    name: 'low space: history is never compacted',
    file: 'server/dist/api/tasks/auto-compactor.js',
    find: 'this.#compactForSpace(expired);',
    replace: ';',
    scenario: 'low-space',
  },
  {
    name: 'low space: history is compacted without a warning',
    file: 'server/dist/admission/storage-quota.js',
    find: 'WARNING_FRACTION = 0.7',
    replace: 'WARNING_FRACTION = 2',
    scenario: 'low-space',
  },
  {
    name: 'repair: the history continues after a loss',
    file: 'server/dist/operations/recovery/offline-repair.js',
    find: 'losses.length === 0',
    replace: 'true',
    scenario: 'repair',
  },
  {
    name: 'repair: the deadlines of lost keys stay',
    file: 'mvcc/dist/state/parts.js',
    find: 'check: checkDeadlines',
    replace: 'check: PRIMARY',
    scenario: 'repair',
  },
  {
    name: 'audit: the log is not synced',
    file: 'server/dist/api/audit/files.js',
    find: 'await file.sync();',
    replace: '',
    scenario: 'audit',
  },
  {
    name: 'write sessions: the outcome of a write is forgotten',
    file: 'mvcc/dist/sessions/write-sessions.js',
    find: 'this.#fill(session, id, fits ? summary : []);',
    replace: '',
    scenario: 'exactly-once',
  },
  {
    name: 'write sessions: a write that was reported as not applied can still be applied',
    file: 'mvcc/dist/sessions/write-sessions.js',
    find: 'id.sequence <= (slotOf(session, id)?.sequence ?? 0)',
    replace: 'false',
    scenario: 'exactly-once',
  },
  {
    name: 'audit: a crash is not reported',
    file: 'server/dist/api/audit/log.js',
    find: 'last !== undefined && ',
    replace: 'false && ',
    scenario: 'audit',
  },
  {
    name: 'audit: a write that timed out is logged as failed',
    file: 'server/dist/consensus/replica/errors.js',
    find: 'no leader|too many requests',
    replace: 'no leader|too many requests|request timed out',
    scenario: 'audit',
  },
  {
    name: 'audit: a borrowed put is read after the call',
    file: 'server/dist/api/audit/auditor.js',
    find: 'rule.keep === undefined ? owned(request) : rule.keep(request)',
    replace: 'request',
    scenario: 'audit',
  },
  {
    name: 'audit: a fast-path put keeps the author of the previous command',
    file: 'mvcc/dist/apply/state-machine.js',
    find: 'this.#context.authors.user = caller?.name;',
    replace: 'if (request !== this.#put || this.#context.authors.user === undefined) this.#context.authors.user = caller?.name;',
    scenario: 'audit',
  },
];

export const fullStackMutations: readonly Mutation[] = mutations.map((mutation) => ({ ...mutation, isFullStack: true }));
