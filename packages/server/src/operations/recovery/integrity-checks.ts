// The background integrity checks of a running member, which find corruption before a client does. The scrubber
// verifies SSTable checksums (`scrub.ts`), and the consistency check compares state hashes between members
// (`consistency-check.ts`). This class also keeps the PEERS file current, which recovery needs to find the peers.
import { type LogIndex, logIndex } from '@distrokv/base';
import type { Configuration } from '@distrokv/raft';
import { type ServerConfig, serverDefaults } from '../../common/config/config.ts';
import type { RaftLog } from '../../consensus/raft-log/raft-log.ts';
import type { Replica } from '../../consensus/replica/replica.ts';
import type { SnapshotReceiver } from '../../data-dir/snapshot/receiver.ts';
import type { Borrow, Comparison, StateHash } from '../../consensus/peers/transport.ts';
import { ConsistencyCheck, type ConsistencyCheckOptions } from './consistency-check.ts';
import { PeersFile } from '../../consensus/membership/peers-file.ts';
import { Scrubber, type ScrubberOptions } from './scrub.ts';

export interface IntegrityChecksOptions
  extends Pick<ScrubberOptions, 'engine' | 'env' | 'logger' | 'others'>, Pick<ConsistencyCheckOptions, 'onDivergence' | 'peers' | 'store'> {
  readonly config: ServerConfig;
  readonly log: RaftLog;
  readonly replica: Replica;
  readonly receiver: SnapshotReceiver;
  readonly borrow: Borrow;
}

export class IntegrityChecks {
  readonly #scrub: Scrubber;
  readonly #consistencyCheck: ConsistencyCheck;
  readonly #peersFile: PeersFile;

  constructor(options: IntegrityChecksOptions) {
    const { config, env, logger, log, replica, receiver, borrow } = options;
    const periodMs = config.corruptCheckMs ?? serverDefaults.corruptCheckMs;
    /** A fetched snapshot must include at least this entry, so that the log continues from it without a gap. */
    const lastTruncatedIndex = (): number => log.firstIndex() - 1;
    this.#peersFile = new PeersFile({ env, logger, dataDirectory: config.dataDirectory, memberId: log.identity.memberId });
    this.#consistencyCheck = new ConsistencyCheck({ ...options, periodMs, onCorruptRead: (error) => void this.reportCorruption(error) });
    this.#scrub = new Scrubber({
      ...options,
      periodMs,
      borrow: async ({ targets }) => {
        await replica.leadership.transferBeforeStop(); // This member is about to restart, so it should not be the leader.
        return await borrow(targets, log.identity, logIndex(lastTruncatedIndex()));
      },
      receive: (source) => receiver.receive(source, (index) => index >= lastTruncatedIndex()),
    });
  }

  start(): void {
    this.#scrub.start();
    this.#consistencyCheck.start();
  }

  async stop(): Promise<void> {
    this.#consistencyCheck.stop();
    await this.#scrub.stop();
    await this.#peersFile.stop();
  }

  /** Called when the cluster configuration changes. */
  onConfiguration(configuration: Configuration): void {
    this.#peersFile.update(configuration);
  }

  /** The log may hold the only intact copy of a corrupt store's data, so none of it should be truncated. */
  get neededAfter(): LogIndex | undefined {
    return this.#scrub.isCorrupt ? logIndex(0) : undefined;
  }

  get problems(): readonly string[] {
    return [...this.#scrub.problems, ...this.#consistencyCheck.problems];
  }

  /**
   * Reports that a read hit corruption, and starts replacing the store. Returns whether there is a peer to fetch the
   * data from.
   */
  reportCorruption(error: unknown): boolean {
    return this.#scrub.reportCorruption(error);
  }

  /** Handles the leader's request for this member's state hash. */
  handleComparison(comparison: Comparison): Promise<StateHash> {
    return this.#consistencyCheck.handleComparison(comparison);
  }
}
