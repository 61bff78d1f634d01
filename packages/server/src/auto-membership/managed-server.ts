// Automatic membership (`--members-file`): a server whose cluster follows a desired member list, with no operator.
//
// The process alternates between two roles. As an applicant (`applicant.ts`) it has no identity and waits for one. As a
// member (`reconciler.ts`) it runs an ordinary server, until that identity ends. In both roles it surveys the other
// members (`survey.ts`), and their reports are the only input to its decisions.
//
// Invariants:
//
// 1. A member ID lives and dies with one Raft log. A process that has lost its log never votes under the old ID.
// 2. A running cluster changes only through its Raft log, one change at a time, and only if the configuration is still
//    the one that was surveyed.
// 3. A member is removed only if a majority of the voters no longer lists it, or if another process has proved that it
//    runs at the member's address. Silence is never a reason.
// 4. A cluster is created or recovered only if every listed member responds, and none belongs to a cluster that could
//    still have a quorum. It is created empty only if no member and no backup shows a trace of an earlier one.
// 5. Data is deleted only after its cluster has removed the member and the member serves again. Any other obsolete
//    data is moved aside, once a cluster has added the process or the store that replaces it is complete and verified.
// 6. A recovered cluster assigns no revision that its predecessor may have assigned.
//
// decisions/0017-automatic-membership.md explains the design, and the one case that invariant 4 cannot cover.
import { clusterId, memberId, messageOf } from '@distrokv/base';
import { interruptibleSleep, silentLogger } from '@distrokv/env';
import { GrpcError } from '@distrokv/grpc';
import { peer as pb } from '@distrokv/proto';
import { type AutoMembershipConfig, serverDefaults } from '../common/config/config.ts';
import { ServerError } from '../common/errors.ts';
import { hasPeerError } from '../common/network/peer-errors.ts';
import { PeerSecret } from '../common/network/peer-secret.ts';
import { TlsFiles } from '../common/network/tls-files.ts';
import { OwnChannel } from '../in-process-channel.ts';
import type { ManagedMember, MembershipManager, MembershipStatus } from '../consensus/membership/manager.ts';
import type { OwnServer, StartOptions } from '../running-server.ts';
import { asServerError, hasStartedBefore } from '../data-dir/data-directory.ts';
import { ApplicantDirectory, type FormerData, forgetNextId } from './applicant-directory.ts';
import { openApplicantPorts } from './applicant-ports.ts';
import { Applicant } from './applicant.ts';
import { type DesiredMembership, MAX_LISTED_MEMBERS, type Seat, addressOf, readMembersFile } from './members-file.ts';
import { type Outcome, Reconciler } from './reconciler.ts';
import { holdsState } from './reports.ts';
import type { RoleHost } from './role.ts';
import { StagedStore } from './staged-store.ts';
import { StatusLog } from './status-log.ts';
import { type Report, Surveyor } from './survey.ts';
import { Survivor } from './survivor.ts';

const SURVEY_INTERVAL_MS = 1000;
/** The interval while a change is in progress and all members respond. */
const BUSY_SURVEY_INTERVAL_MS = 250;

/** The ways in which a member's identity can end. */
const ENDINGS = {
  removed: { formerData: 'discard', message: 'this member was removed from the cluster, and waits until it is listed again' },
  orphaned: { formerData: 'keep', message: 'the data of this member is stale, corrupt or superseded, so it rejoins under a new ID' },
  unstarted: { formerData: 'none', message: 'the cluster that added this member is gone, and never sent it any data' },
} as const;

/** Starts an ordinary server on a data directory that has an identity. */
export type StartMember = (options: StartOptions, manager: MembershipManager) => Promise<OwnServer>;

/** Like `startServer`. It resolves once the ports are listening, even if the process is not a member yet. */
export async function startManagedServer(options: StartOptions, settings: AutoMembershipConfig, start: StartMember): Promise<OwnServer> {
  const { env, config } = options;
  const desired = await readMembersFile(env.fs, settings.membersFile);
  const tls = config.peerTls && (await TlsFiles.open(env, config.peerTls));
  const secret = new PeerSecret(env, config);
  await secret.load();
  const surveyor = new Surveyor(options, tls, secret);
  // The listeners watch the same files and log any problem with them.
  tls?.watch(silentLogger, () => {});
  const server = new ManagedServer(options, { settings, desired, secret, surveyor, start });
  return await server.start(() => tls?.close());
}

interface Parts {
  readonly settings: AutoMembershipConfig;
  readonly desired: DesiredMembership;
  readonly secret: PeerSecret;
  readonly surveyor: Surveyor;
  readonly start: StartMember;
}

class ManagedServer implements MembershipManager, RoleHost {
  desired: DesiredMembership;
  status: MembershipStatus;
  readonly #options: StartOptions;
  readonly #parts: Parts;
  readonly #statusLog: StatusLog;
  readonly #listening: PromiseWithResolvers<readonly string[]> = Promise.withResolvers();
  readonly #ready: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #stopping = new AbortController();
  #stopOptions: Parameters<OwnServer['stop']>[0];
  /**
   * The members with data that have surveyed this process while it had none. They may be missing from the members file,
   * and prove that a cluster exists.
   */
  readonly #callers = new Map<string, Seat>();
  /** Returns the report of the current role, or undefined between roles. */
  #reportFor: (caller?: Report) => Report | undefined = () => undefined;
  #server: OwnServer | undefined;
  #member: ManagedMember | undefined;
  /** Aborts when `#member` stops. */
  #memberStopped = new AbortController();
  #lastIdentity = { clusterId: 0n, memberId: 0n };
  #hasCorruptLog = false;
  #fileProblems: readonly string[] = [];
  #lastSurvey = { startMs: 0, isComplete: true };
  #wake: () => void = () => {};

  constructor(options: StartOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    this.desired = parts.desired;
    this.status = { desiredMembers: parts.desired.members.length, absentVoters: 0, progress: [], warnings: [] };
    this.#statusLog = new StatusLog(options.env.clock, options.logger);
  }

  async start(onEnd: () => void): Promise<OwnServer> {
    const stopped = this.#run()
      .then(
        () => undefined,
        (error: unknown) => asServerError(error, this.#options.config.dataDirectory),
      )
      .then((failure) => {
        this.#parts.surveyor.close();
        onEnd();
        this.#listening.reject(failure);
        this.#ready.reject(failure ?? new ServerError('cannot-join', 'the server was stopped before it became a member'));
        return failure;
      });
    this.#ready.promise.catch(() => {}); // `stopped` reports the same error.
    const clientAddresses = await this.#listening.promise;
    const current = (): OwnServer | undefined => this.#server;
    const identity = (): Pick<Report, 'clusterId' | 'memberId'> => this.#reportFor() ?? this.#lastIdentity;
    return {
      get clusterId() {
        return clusterId(identity().clusterId);
      },
      get memberId() {
        return memberId(identity().memberId);
      },
      clientAddresses,
      connect: (target) => new OwnChannel(target, current),
      accept: (socket) => (this.#server === undefined ? socket.destroy() : this.#server.accept(socket)),
      peek: (key, end) => current()?.peek(key, end),
      peekRange: (range) => current()?.peekRange?.(range),
      peekExpiry: (key) => current()?.peekExpiry?.(key),
      leases: () => current()?.leases() ?? [],
      completeBackup: async (withinMs) => current()?.completeBackup(withinMs),
      sync: async () => current()?.sync(),
      syncAtExit: () => current()?.syncAtExit(),
      ready: this.#ready.promise,
      stopped,
      stop: async (stopOptions) => {
        if (!this.stopping.aborted) this.#stopOptions = stopOptions;
        this.#stopping.abort();
        this.#wake();
        await stopped;
      },
    };
  }

  async #run(): Promise<void> {
    const { env, config, logger } = this.#options;
    const path = config.dataDirectory;
    if (!(await hasStartedBefore(env.fs, path, config.configuredPaths))) await this.#runAsApplicant('none');
    while (!this.stopping.aborted) {
      const survivor = new Survivor(this.#options, this);
      const outcome = await this.#runAsMember(survivor);
      if (outcome === 'stop' || this.stopping.aborted) return;
      if (outcome === 'recover') await survivor.recover();
      else {
        logger.warn(ENDINGS[outcome].message);
        await this.#runAsApplicant(ENDINGS[outcome].formerData);
      }
    }
  }

  async #runAsApplicant(formerData: FormerData): Promise<void> {
    const directory = await ApplicantDirectory.open(this.#options, formerData);
    try {
      const applicant = new Applicant(this.#options, this, directory);
      this.#reportFor = () => applicant.report();
      const ports = await openApplicantPorts(
        this.#options,
        (request) => this.onSurvey(request),
        () => applicant.waitingFor,
      );
      this.#listening.resolve(ports.clientAddresses);
      try {
        await applicant.run();
      } finally {
        await ports.close();
      }
    } finally {
      this.#reportFor = () => undefined;
      await directory.release();
    }
  }

  /** Runs a member until it has to stop. Rejects with any failure that a new identity would not remedy. */
  async #runAsMember(survivor: Survivor): Promise<Outcome> {
    const { env, config } = this.#options;
    const reconciler = new Reconciler(this.#options, this, survivor);
    this.#reportFor = (caller) => this.#member && reconciler.report(this.#member, caller);
    this.#hasCorruptLog = false;
    try {
      await forgetNextId(env, config.dataDirectory);
      const server = await this.#parts.start({ ...this.#options, config: { ...config, initialClusterState: 'existing' } }, this);
      this.#server = server;
      this.#listening.resolve(server.clientAddresses);
      server.ready.then(
        () => this.#server === server && this.#ready.resolve(),
        () => {},
      );
      let outcome: Outcome;
      try {
        await new StagedStore(this.#options).discard();
        outcome = await this.#reconcile(server, reconciler);
      } finally {
        this.#server = undefined;
        await server.stop(this.#stopOptions);
      }
      const failure = await server.stopped;
      if (failure) throw failure;
      return outcome;
    } catch (error) {
      const outcome = this.#outcomeOf(error);
      if (outcome === undefined) throw error;
      return outcome;
    }
  }

  async #reconcile(server: OwnServer, reconciler: Reconciler): Promise<Outcome> {
    const { env, logger } = this.#options;
    const { stopWaitMs = serverDefaults.stopWaitMs } = this.#parts.settings;
    let hasStopped = false;
    void server.stopped.then(() => {
      hasStopped = true;
      this.#wake();
    });
    for (let stopByMs = Infinity; !hasStopped;) {
      const wasStopping = this.stopping.aborted;
      if (wasStopping) {
        if (this.#stopOptions?.graceMs === 0 || stopWaitMs === 0) break;
        stopByMs = Math.min(stopByMs, env.clock.monotonicMs() + stopWaitMs);
        if (env.clock.monotonicMs() >= stopByMs) {
          logger.warn('stopping after --stop-wait, although the other voters have no quorum without this member');
          break;
        }
      }
      const outcome = this.#member && (await reconciler.step(this.#member, this.#memberStopped.signal));
      if (outcome !== undefined) return outcome;
      if (!hasStopped && wasStopping === this.stopping.aborted) await this.pause(reconciler.isBusy);
    }
    return 'stop';
  }

  // The services for the roles; see `RoleHost`.

  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  baseReport(): Report {
    const { name, initialAdvertisePeerUrls } = this.#options.config;
    const peerUrls = initialAdvertisePeerUrls.map(({ text }) => text);
    return pb.MemberReport.create({ name, peerUrls, desired: this.desired.members, isStopping: this.stopping.aborted });
  }

  async survey(report: () => Report, seats: readonly Seat[]): ReturnType<RoleHost['survey']> {
    const { settings, secret, surveyor } = this.#parts;
    const problems: string[] = [];
    const keepPrevious = (error: unknown): undefined => void problems.push(`${messageOf(error)}; its previous contents stay in effect`);
    this.desired = (await readMembersFile(this.#options.env.fs, settings.membersFile).catch(keepPrevious)) ?? this.desired;
    await secret.load().catch(keepPrevious);
    this.#fileProblems = problems;
    const own = report();
    if (holdsState(own)) this.#callers.clear();
    const startMs = this.#options.env.clock.monotonicMs();
    const survey = await surveyor.survey(own, [...this.#callers.values(), ...seats, ...this.desired.members]);
    for (const [address, each] of survey.reports) if (!holdsState(each)) this.#callers.delete(address);
    this.#lastSurvey = { startMs, isComplete: survey.failures.size === 0 };
    return { own, survey };
  }

  pause(isBusy: boolean): Promise<void> {
    const { clock, timers } = this.#options.env;
    const { startMs, isComplete } = this.#lastSurvey;
    const remainingMs = isBusy && isComplete ? 0 : startMs + SURVEY_INTERVAL_MS - clock.monotonicMs();
    return interruptibleSleep(timers, Math.max(BUSY_SURVEY_INTERVAL_MS, remainingMs), (interrupt) => (this.#wake = interrupt));
  }

  publish({ progress = [], warnings = [], absentVoters = 0 }: Parameters<RoleHost['publish']>[0]): void {
    this.status = { desiredMembers: this.desired.members.length, absentVoters, progress, warnings: [...this.#fileProblems, ...warnings] };
    this.#statusLog.update(this.status);
  }

  // The callbacks of the member; see `MembershipManager`.

  attach(member: ManagedMember | undefined): void {
    this.#memberStopped.abort();
    this.#memberStopped = new AbortController();
    this.#member = member;
    if (member !== undefined) this.#lastIdentity = member.log.identity;
  }

  onSurvey(request: pb.SurveyRequest): pb.SurveyResponse {
    return this.#parts.surveyor.respond(request, (caller) => {
      const own = this.#reportFor(caller);
      if (own === undefined) throw new GrpcError('unavailable', 'the member is restarting', { isAnswer: true });
      const { name, peerUrls } = caller;
      if (holdsState(caller) && !holdsState(own) && this.#callers.size < MAX_LISTED_MEMBERS)
        this.#callers.set(addressOf(peerUrls), { name, peerUrls });
      return own;
    });
  }

  rejoin(): never {
    this.#hasCorruptLog = true;
    throw new ServerError('lost-data', 'the Raft log is corrupt');
  }

  handles(failure: unknown): boolean {
    return this.#outcomeOf(failure) !== undefined;
  }

  #outcomeOf(failure: unknown): Outcome | undefined {
    const code = failure instanceof ServerError ? failure.code : undefined;
    if (hasPeerError(messageOf(failure), 'cluster-superseded')) return 'orphaned';
    // A removed member with a corrupt store learns of its removal when it asks for a snapshot.
    if (code === 'removed' || hasPeerError(messageOf(failure), 'member-removed')) return 'removed';
    return code === 'lost-data' || this.#hasCorruptLog ? 'orphaned' : undefined;
  }
}
