// Raises the cluster's feature level so that its members separate large values from their keys (value files, in
// packages/lsm/DESIGN.md).
//
// Unlike other features, this one is not requested by a client, so the leader proposes it once every member supports
// it. That ends the possibility of a rollback. The leader therefore waits until the store is large enough to be
// flushed and to gain from it, and an operator can hold it off with `--hold-feature-level`.
import type { Timer } from '@distrokv/env';
import { commands } from '@distrokv/mvcc';
import type { ServiceContext } from '../handlers/context.ts';

const PERIOD_MS = 500;
/** The store size, as a fraction of the memtable size, at which the level is raised. */
const MEMTABLE_FRACTION = 1 / 2;
/** With a large memtable, the level is raised at this size already. */
const MAX_THRESHOLD_BYTES = 4 << 20;
const LEVEL = commands['separate-values'].level;

export class FormatUpgrade {
  readonly #context: ServiceContext;
  #timer: Timer | undefined;
  #isProposing = false;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  start(): void {
    const { env, engine, store } = this.#context;
    if (store.level >= LEVEL) return;
    const minBytes = Math.min(MAX_THRESHOLD_BYTES, engine.tree().memtableLimitBytes * MEMTABLE_FRACTION);
    this.#timer = env.timers.every(PERIOD_MS, () => void this.#check(minBytes));
  }

  stop(): void {
    this.#timer?.cancel();
  }

  async #check(minBytes: number): Promise<void> {
    const { replica, store, logger } = this.#context;
    if (store.level >= LEVEL) return this.stop();
    if (this.#isProposing || replica.leader !== replica.id || store.sizeBytes < minBytes || !replica.canPropose('separate-values')) return;
    this.#isProposing = true;
    try {
      await replica.propose({ kind: 'separate-values', request: undefined });
      logger.info('raised the feature level to store large values in value files; older versions can no longer join or open the data', {
        featureLevel: LEVEL,
      });
    } catch (error) {
      logger.debug('failed to raise the feature level', { error });
    } finally {
      this.#isProposing = false;
    }
  }
}
