// The role of a process that has no identity, because its disk is empty or its former identity has ended. It waits
// until a cluster adds it, or until it is entitled to create or restore one (`plan-founding.ts`).
import { defined, messageOf, unreachable } from '@distrokv/base';
import type { RestorePlan } from '../operations/backup/restore/restore-plan.ts';
import type { ListenerOptions } from '../common/network/listeners.ts';
import type { ApplicantDirectory } from './applicant-directory.ts';
import { BACKUP_POLL_MS, BackupCheck } from './backup-check.ts';
import { type ApplicantPlan, RECOVERY_ADVICE, planAsApplicant } from './plan-founding.ts';
import { type RoleHost, Settling, restoreProgress } from './role.ts';
import { StagedStore } from './staged-store.ts';
import type { Report } from './survey.ts';

export class Applicant {
  readonly #options: ListenerOptions;
  readonly #host: RoleHost;
  readonly #directory: ApplicantDirectory;
  readonly #backup: BackupCheck | undefined;
  #waitingFor = 'contacting the other members';
  /** Why this process, as the first listed member, has not created the cluster. The others repeat it. */
  #obstacle = '';
  #nextAttemptMs = 0;

  constructor(options: ListenerOptions, host: RoleHost, directory: ApplicantDirectory) {
    const { env, config } = options;
    this.#options = options;
    this.#host = host;
    this.#directory = directory;
    this.#backup = config.backup && new BackupCheck(env, config.backup, host.stopping);
  }

  get waitingFor(): string {
    return this.#waitingFor;
  }

  report(): Report {
    const { id, hasFormerData } = this.#directory;
    return { ...this.#host.baseReport(), memberId: id, hasData: hasFormerData, waitingFor: this.#obstacle };
  }

  /** Resolves when the directory is that of a member, or the process is stopping. */
  async run(): Promise<void> {
    const { env, logger } = this.#options;
    const settling = new Settling(env.clock);
    while (!this.#host.stopping.aborted) {
      const plan = await this.#plan();
      const isSettled = settling.observe(foundersOf(plan));
      if (plan.kind !== 'found') this.#obstacle = '';
      switch (plan.kind) {
        case 'join':
          logger.info('the cluster has added this member', { member_id: this.#directory.id, cluster_id: plan.clusterId });
          return this.#directory.join(plan.clusterId);
        case 'renew-id':
          await this.#directory.renewId();
          break;
        case 'found':
          if (isSettled && env.clock.monotonicMs() >= this.#nextAttemptMs && (await this.#found(plan))) return;
          this.#waitFor(this.#obstacle || 'no listed member belongs to a cluster: creating one unless that changes');
          break;
        case 'wait':
          this.#waitFor(plan.reason);
          break;
        default:
          unreachable(plan);
      }
      await this.#host.pause(true);
    }
  }

  async #plan(): Promise<ApplicantPlan> {
    const { own, survey } = await this.#host.survey(() => this.report(), []);
    return planAsApplicant(own, survey);
  }

  #waitFor(reason: string): void {
    this.#waitingFor = reason;
    this.#host.publish(this.#obstacle === '' ? { progress: [reason] } : { warnings: [reason] });
  }

  /** Creates or restores the cluster, and returns whether it did. Otherwise `#obstacle` says why not. */
  async #found(plan: ApplicantPlan & { readonly kind: 'found' }): Promise<boolean> {
    const { env, logger } = this.#options;
    try {
      const source = await this.#chooseSource(plan.founders);
      const commit = await (source ? this.#prepareRestore(plan.founders, source) : this.#directory.prepareCluster(plan.founders));
      // A restore can take hours, during which the other members may have changed.
      if (foundersOf(await this.#plan()) !== foundersOf(plan)) return false;
      await commit();
      const members = plan.founders.map(({ name }) => name).join();
      if (source === undefined) logger.info('created a new cluster', { members });
      else logger.warn('restored the cluster from its backup; later writes are lost', { members, revision: source.end.revision });
      return true;
    } catch (error) {
      this.#obstacle = messageOf(error);
      this.#nextAttemptMs = env.clock.monotonicMs() + BACKUP_POLL_MS;
      return false;
    }
  }

  /** Stages the backup, and returns a function that commits it. */
  async #prepareRestore(founders: readonly Report[], plan: RestorePlan): Promise<() => Promise<void>> {
    const onProgress = restoreProgress(this.#host, (text) => {
      this.#obstacle = text;
      this.#waitFor(text);
    });
    const place = defined(this.#backup, 'the backup target').archive;
    const lineage = await new StagedStore(this.#options).restore({ place, plan, onProgress });
    return () => this.#directory.recover(founders, { lineage, backupEnd: plan.end });
  }

  /** Returns the backup to restore, or undefined for an empty cluster. Throws the reason if neither is allowed. */
  async #chooseSource(founders: readonly Report[]): Promise<RestorePlan | undefined> {
    const { bootstrap, restore } = this.#host.desired;
    const backup = this.#backup;
    const refusal = (reason: string): Error => new Error(`not creating an empty cluster, because ${reason}`);
    const unreadable = (error: unknown): never => {
      throw refusal(`the backup target cannot be used: ${messageOf(error)}`);
    };
    if (backup !== undefined && (await backup.isUsed().catch(unreadable))) {
      const { title } = backup.archive;
      if (!restore) throw refusal(`${title} holds an earlier one: ${RECOVERY_ADVICE}; to start empty, choose another --backup-to`);
      const timeline = await backup.timelineOf(this.#host.desired).catch(unreadable);
      if (!(await backup.isIdle(timeline).catch(unreadable))) throw new Error(`restoring from ${title} once no cluster is writing to it`);
      return await backup.plan(timeline).catch(unreadable);
    }
    const former = founders.find(({ hasData }) => hasData);
    if (former !== undefined)
      throw refusal(`${former.name} has data of an earlier one: bring the lost volumes back, or move that data aside to start empty`);
    if (restore && backup !== undefined && !bootstrap)
      throw refusal(`${backup.archive.title} holds no backup: check --backup-to, or set "bootstrap: true" to start empty`);
    if (!bootstrap)
      throw refusal('the members file says "bootstrap: false": bring the lost volumes back, or set it to true to start empty');
    return undefined;
  }
}

function foundersOf(plan: ApplicantPlan): string | undefined {
  return plan.kind === 'found' ? plan.founders.map(({ memberId }) => memberId).join() : undefined;
}
