// Tracks the feature levels of the members, to decide which commands may be proposed during a rolling upgrade.
//
// An older member stops when it applies a command that it does not know. A command is therefore proposed only if every
// member has reported a sufficient feature level (packages/mvcc/src/feature-levels.ts) on its current connection. A
// disconnected member could return with any version, so it counts as the oldest one that the handshake accepts.
//
// Once a command of some level has been applied, that level needs no further check, because no member can be downgraded
// below it (decisions/0007-feature-levels.md).
import { type MemberId, RELEASE, isEarlierRelease } from '@distrokv/base';
import type { Logger } from '@distrokv/env';
import { LEVEL, OWN_LEVEL, type Store } from '@distrokv/mvcc';
import type { Configuration } from '@distrokv/raft';
import { OLDEST_PEER } from '../../common/config/oldest-peer.ts';
import { MemberNotConnected, featureLevelHeld, olderMember } from './errors.ts';
import { memberName } from './membership.ts';
import type { ReplicaOptions } from './options.ts';

export interface FeatureLevelsOptions {
  readonly id: MemberId;
  readonly logger: Logger;
  readonly store: Store;
  /** `--hold-feature-level`: this member proposes nothing that would end the possibility of a rollback. */
  readonly isHeld: boolean;
  readonly configuration: () => Configuration;
  readonly peers: Pick<ReplicaOptions['peers'], 'levelOf' | 'releaseOf'>;
}

export class FeatureLevels {
  readonly #options: FeatureLevelsOptions;
  /** The names of the older members, as last logged. */
  #lastLogged: string | undefined;

  constructor(options: FeatureLevelsOptions) {
    this.#options = options;
  }

  /** The highest feature level whose commands and files every member is known to support. */
  get clusterLevel(): number {
    const lowest = Math.min(...this.#members().map(({ level = OLDEST_PEER.level }) => level));
    return Math.max(lowest, this.#options.store.level);
  }

  /** Returns the error with which to reject a command of this level, if any. */
  check(needed: number): Error | undefined {
    if (needed <= this.#options.store.level) return undefined;
    if (this.#options.isHeld && needed > this.#initialLevel) return featureLevelHeld();
    const outdated = this.#members().find(({ level = OLDEST_PEER.level }) => level < needed);
    if (outdated === undefined) return undefined;
    const name = memberName(this.#options.store.members, outdated.id);
    return outdated.level === undefined ? new MemberNotConnected(name) : olderMember(name);
  }

  /** The names of the connected members that run an older version than this one. Two releases can have one level. */
  get olderMembers(): string[] {
    const older = this.#members().filter(
      ({ id, level = OWN_LEVEL }) => level < OWN_LEVEL || isEarlierRelease(this.#options.peers.releaseOf?.(id) ?? RELEASE, RELEASE),
    );
    return older.map(({ id }) => memberName(this.#options.store.members, id));
  }

  /** Called on every tick. Logs when the set of older members changes, but not while a member is disconnected. */
  poll(): void {
    const members = this.#members();
    if (members.some(({ level }) => level === undefined)) return;
    const older = this.olderMembers.join(', ');
    if (older === this.#lastLogged) return;
    this.#lastLogged = older;
    const { logger } = this.#options;
    if (older === '') logger.info('all members support the feature level of this version', { understands: OWN_LEVEL });
    else logger.info('some members run an older version: features that they lack are rejected until they are upgraded', { members: older });
  }

  /** The level that a held cluster may still reach. A cluster with a UUID was created by a version that supports `LEVEL.auth`. */
  get #initialLevel(): number {
    return this.#options.store.cluster.uuid === undefined ? LEVEL.first : LEVEL.auth;
  }

  #members(): { readonly id: MemberId; readonly level: number | undefined }[] {
    const { id: localId, configuration, peers } = this.#options;
    const ids = [...configuration().addresses.keys()];
    if (ids.length === 0) return [{ id: localId, level: undefined }]; // Still joining: the members are not known yet.
    return ids.map((id) => ({ id, level: id === localId ? OWN_LEVEL : peers.levelOf?.(id) }));
  }
}
