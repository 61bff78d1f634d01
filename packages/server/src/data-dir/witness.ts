// The file WITNESS, which says what a member's store and log are known to have held.
//
// Checksums find corruption, but not absence. A log that has lost its end looks like a shorter log, and a store that has
// lost its `auth` record looks like one without authentication. The witness is the second opinion: a start compares it
// with the log, and a repair learns from it what the lost records said.
//
// It states only what is already durable, so an outdated witness is still true. A missing or corrupt one proves nothing,
// and a repair then assumes the worst.
import { type LogIndex, clusterId, crc32Pure, hexId, memberId, messageOf, utf8 } from '@distrokv/base';
import type { Env, FileSystem, Logger, Timer } from '@distrokv/env';
import type { Engine } from '@distrokv/lsm';
import { STATE_KEY, type Store, type StoreState, accessDigest, decodeState } from '@distrokv/mvcc';
import { hasMarker, readMarker, writeMarker } from '../common/files/data-files.ts';
import type { LogIdentity } from '../consensus/raft-log/codec.ts';
import type { RaftLog } from '../consensus/raft-log/raft-log.ts';
import { type TimelineRecord, timelineOf } from './timeline-record.ts';

const PERIOD_MS = 10_000;

export interface Witness {
  readonly identity: LogIdentity;
  readonly peerUrls: readonly string[];
  /** The number of members in the cluster. */
  readonly members: number;
  readonly timeline: TimelineRecord;
  /** An entry that the member has applied and has in its log. The fields above, and the next three, are as of it. */
  readonly index: LogIndex;
  readonly revision: number;
  /** The running clock of key expiry. */
  readonly runningMs: number;
  /** The `accessDigest`. */
  readonly access: number;
  /** The state record in the SSTables, from which the log is replayed. */
  readonly flushed: StoreState | undefined;
}

type StoredWitness = Omit<Witness, 'identity'> & { readonly cluster: string; readonly member: string };

const checksumOf = (json: string): string => crc32Pure(utf8(json)).toString(16).padStart(8, '0');

/** Returns undefined if there is no intact witness, or if it is that of a member other than `of`. */
export async function readWitness(fs: FileSystem, dataDirectory: string, of: LogIdentity | undefined): Promise<Witness | undefined> {
  const text = await readMarker(fs, dataDirectory, 'WITNESS');
  const [json = '', checksum] = text?.split('\n') ?? [];
  if (checksum !== checksumOf(json)) return undefined;
  const { cluster, member, ...fields } = JSON.parse(json) as StoredWitness;
  const identity = { clusterId: clusterId(BigInt(`0x${cluster}`)), memberId: memberId(BigInt(`0x${member}`)) };
  const isOwn = of === undefined || (of.clusterId === identity.clusterId && of.memberId === identity.memberId);
  return isOwn ? { ...fields, identity } : undefined;
}

export interface WitnessRecorderOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly dataDirectory: string;
  readonly engine: Engine;
  readonly store: Store;
  readonly log: RaftLog;
}

/** Rewrites the witness in the background: after a flush, after a change of access, and every ten seconds. */
export class WitnessRecorder {
  readonly #options: WitnessRecorderOptions;
  readonly #timer: Timer;
  #written = '';
  #writing: Promise<void> | undefined;
  #isOutdated = false;
  #isStopped = false;
  /** Abandons the wait for the log, which may be stalled on a full disk. */
  #cancelWait: () => void = () => {};

  constructor(options: WitnessRecorderOptions) {
    const { env, engine, store } = options;
    this.#options = options;
    const update = (): void => this.#update();
    this.#timer = env.timers.every(PERIOD_MS, update);
    engine.onFlush(update);
    store.auth.listen({ onSwitch: update, onUserChanged: update, onRightsChanged: update });
  }

  /** Resolves when the witness is up to date. Call it before the store or the log is closed. */
  async stop({ flush }: { readonly flush: boolean }): Promise<void> {
    if (flush) this.#update();
    else this.#isOutdated = false;
    this.#isStopped = true;
    this.#timer.cancel();
    this.#cancelWait();
    await this.#writing;
  }

  #update(): void {
    if (this.#isStopped) return;
    this.#isOutdated = true;
    this.#writing ??= this.#run();
  }

  async #run(): Promise<void> {
    const { env, logger } = this.#options;
    // A listener is called while its entry is being applied.
    await env.timers.yield();
    while (this.#isOutdated) {
      this.#isOutdated = false;
      await this.#write().catch((error: unknown) => logger.debug('failed to update the file WITNESS', { reason: messageOf(error) }));
    }
    this.#writing = undefined;
  }

  async #write(): Promise<void> {
    const { env, dataDirectory, store, log } = this.#options;
    const flushed = await store.spaces.meta.getFlushed(STATE_KEY);
    const { appliedIndex: index, appliedTerm } = store.state;
    if (index === 0 || !store.isBootstrapped) return;
    const stored: StoredWitness = {
      cluster: hexId(log.identity.clusterId),
      member: hexId(log.identity.memberId),
      peerUrls: store.members.find(({ id }) => id === log.identity.memberId)?.peerURLs ?? [],
      members: store.members.length,
      timeline: timelineOf(store),
      index,
      revision: store.watches.revision,
      runningMs: store.expiries.runningMs,
      access: accessDigest(store),
      flushed: flushed && decodeState(flushed),
    };
    const json = JSON.stringify(stored);
    if (json === this.#written) return;
    // A member may apply entries ahead of its own log.
    if (!this.#isStopped)
      await new Promise<void>((resolve, reject) => {
        this.#cancelWait = resolve;
        log.whenDurable(index).then(resolve, reject);
      });
    if (log.termAt(index) !== appliedTerm) return;
    // `kubeadm reset` empties the directory of a member that is still running, and the next join needs it to stay empty.
    if (!(await hasMarker(env.fs, dataDirectory, 'VERSION'))) return;
    await writeMarker(env.fs, dataDirectory, 'WITNESS', `${json}\n${checksumOf(json)}\n`);
    this.#written = json;
  }
}
