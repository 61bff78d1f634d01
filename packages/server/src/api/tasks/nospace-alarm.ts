// Raises and disarms this member's NOSPACE alarm, and logs a warning while the store is approaching it.
//
// The member raises the alarm when its disk is full or its store exceeds the quota, and all members then reject writes
// that add data. It disarms the alarm when space is available again, unless the alarm was raised manually or automatic
// disarming is turned off. Then an operator must disarm it, as in etcd.
//
// An operator can disarm the alarm while the disk is still full, so that the other members accept writes again. This
// member keeps rejecting them, and does not raise the alarm again until it has had free space in between.
import { Throttle } from '@distrokv/base';
import type { Timer } from '@distrokv/env';
import { etcdserverpb as pb } from '@distrokv/proto';
import type { DataFile } from '../../common/files/data-files.ts';
import { removeIfExists, writeFileAtomically } from '../../common/files/files.ts';
import type { ServiceContext } from '../handlers/context.ts';
import { capacityWarning, isAtQuota, quotaOf } from '../../data-dir/storage/storage-quota.ts';

const PERIOD_MS = 1000;
const WARNING_INTERVAL_MS = 60 * 60_000;
/** A leader with a full disk tries to transfer leadership this often. It accepts no commands during an attempt. */
const LEADER_TRANSFER_INTERVAL_MS = 10_000;
/**
 * A proposal from before a restart may still be committed for this long. It exceeds the time for which a proposal is
 * resent.
 */
const LATE_COMMIT_MS = 10_000;
/** This file exists in the data directory while a manually raised alarm is active. */
const MANUAL_ALARM_FILE: DataFile = 'ALARM_BY_HAND';

export class NospaceAlarm {
  readonly #context: ServiceContext;
  #isProposing = false;
  #wasActive: boolean;
  /** Whether this member has proposed the alarm since it was last disarmed. */
  #hasRequestedRaise = false;
  #isManual = false;
  /** Whether this member has proposed to disarm the alarm. */
  #hasRequestedDisarm = false;
  /** Whether an operator has disarmed the alarm while the disk is still full. */
  #isOverridden = false;
  /** Until this is true, an alarm may have been proposed before the restart, so it does not count as manual. */
  #hasCaughtUp = false;
  /** While the log is applied again after a start, an old disarming says nothing about the present alarm. */
  #isReplaying = true;
  #lastTransferMs = -Infinity;
  readonly #warnings = new Throttle(WARNING_INTERVAL_MS);
  #timer: Timer | undefined;
  #catchUpTimer: Timer | undefined;
  #isStopped = false;

  constructor(context: ServiceContext) {
    this.#context = context;
    this.#wasActive = this.#isActive;
    context.admission.quota.onFull(() => this.raise());
  }

  async start(): Promise<void> {
    const { env, config, space } = this.#context;
    this.#isManual = (await env.fs.sizeOf(`${config.dataDirectory}/${MANUAL_ALARM_FILE}`).catch(() => undefined)) !== undefined;
    if (this.#isStopped) return;
    space.onChange(() => this.#check());
    this.#timer = env.timers.every(PERIOD_MS, () => {
      this.#check();
      this.#transferLeadership();
      this.#warn();
    });
    this.#check();
    await this.#catchUp();
  }

  async #catchUp(): Promise<void> {
    const { env, replica } = this.#context;
    const isCurrent = await replica.linearize().then(
      () => true,
      () => false,
    );
    if (this.#isStopped) return;
    if (isCurrent) {
      this.#noticeChange();
      this.#isReplaying = false;
      // The member may have stopped before it noticed that an operator had disarmed the manual alarm.
      if (!this.#isActive) this.#setManual(false);
    }
    this.#catchUpTimer = env.timers.after(isCurrent ? LATE_COMMIT_MS : PERIOD_MS, () => {
      if (!isCurrent) return void this.#catchUp();
      this.#check(); // An alarm that appeared in the meantime was proposed before the restart.
      this.#hasCaughtUp = true;
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#catchUpTimer?.cancel();
  }

  get #isActive(): boolean {
    return this.#context.store.alarms.hasOwn(this.#context.memberId, pb.AlarmType.NOSPACE);
  }

  raise(): void {
    // A disarming that was noticed only later would forget this request, and the new alarm would then count as manual.
    this.#noticeChange();
    if (this.#isActive || this.#isOverridden) return;
    if (!this.#hasRequestedRaise) this.#context.logger.warn('out of space: raising the NOSPACE alarm', {});
    this.#hasRequestedRaise = true;
    this.#propose(pb.AlarmAction.ACTIVATE);
  }

  #check(): void {
    const { config, space } = this.#context;
    if (!space.isFull) this.#isOverridden = false;
    this.#noticeChange();
    if (space.isFull) this.raise();
    else if (this.#isActive && !this.#isManual && (config.autoDisarm ?? true) && !isAtQuota(this.#context)) this.#disarm();
  }

  #warn(): void {
    const { env, logger, store } = this.#context;
    const warning = capacityWarning(this.#context);
    if (warning === undefined || !this.#warnings.admit(env.clock.monotonicMs())) return;
    logger.warn(warning, { sizeBytes: store.sizeBytes, quotaBytes: quotaOf(this.#context) });
  }

  #disarm(): void {
    if (!this.#isProposing) this.#context.logger.info('space is available again: disarming the NOSPACE alarm', {});
    this.#hasRequestedDisarm = true;
    this.#propose(pb.AlarmAction.DEACTIVATE);
  }

  #noticeChange(): void {
    const isActive = this.#isActive;
    if (isActive === this.#wasActive) return;
    this.#wasActive = isActive;
    if (!isActive) {
      this.#isOverridden = this.#context.space.isFull && !this.#hasRequestedDisarm;
      this.#hasRequestedRaise = false;
      this.#hasRequestedDisarm = false;
      if (this.#isOverridden)
        this.#context.logger.warn(
          'NOSPACE alarm was disarmed manually while the disk is full: the cluster continues without this member',
          {},
        );
    }
    if (!this.#isReplaying) this.#setManual(isActive && (this.#isManual || (this.#hasCaughtUp && !this.#hasRequestedRaise)));
  }

  #setManual(isManual: boolean): void {
    if (isManual === this.#isManual) return;
    this.#isManual = isManual;
    this.#persistManualFlag(isManual).catch((error: unknown) =>
      this.#context.logger.warn('failed to record whether the NOSPACE alarm was raised manually', { error }),
    );
  }

  /** Records on disk whether the alarm is manual, so that a restart does not disarm it. */
  async #persistManualFlag(isManual: boolean): Promise<void> {
    const { config, env } = this.#context;
    if (isManual) await writeFileAtomically(env.fs, config.dataDirectory, MANUAL_ALARM_FILE, 'NOSPACE\n');
    else await removeIfExists(env.fs, `${config.dataDirectory}/${MANUAL_ALARM_FILE}`);
  }

  /**
   * Transfers leadership away from a member with a full disk. This happens only after the alarm has been committed,
   * because by then the other members have reported whether they are full too.
   */
  #transferLeadership(): void {
    const { env, memberId, replica, space } = this.#context;
    const nowMs = env.clock.monotonicMs();
    if (
      !space.isFull ||
      !(this.#wasActive || this.#isOverridden) ||
      replica.leader !== memberId ||
      nowMs - this.#lastTransferMs < LEADER_TRANSFER_INTERVAL_MS
    )
      return;
    this.#lastTransferMs = nowMs;
    replica.leadership.transferToMemberWithSpace();
  }

  #propose(action: pb.AlarmAction): void {
    const { memberId, replica, logger } = this.#context;
    if (this.#isProposing) return;
    this.#isProposing = true;
    replica
      .propose({ kind: 'alarm', request: { action, memberID: memberId, alarm: pb.AlarmType.NOSPACE } })
      .catch((error: unknown) => logger.debug('failed to propose a change of the NOSPACE alarm', { error }))
      .finally(() => (this.#isProposing = false));
  }
}
