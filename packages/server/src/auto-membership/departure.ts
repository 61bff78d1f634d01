// Decides when a member that was asked to stop may exit.
//
// While some voter keeps running, `mayStop` decides. If all of them stop at once, the cluster is either shutting down or
// restarting, and it may come back with a shorter list. The members that return would then never have a quorum to remove
// the others. So only the first listed voter exits. It returns with the current list, and each of the others waits until
// it finds itself on that list or has been removed.
//
// This delays a real shutdown by `--stop-wait`, so it needs a reason: a members file shows the shorter list, or the flag
// was set explicitly. The latter is for supervisors like Kubernetes, which do not update the file of a stopping member.
import type { Configuration } from '@distrokv/raft';
import type { ListenerOptions } from '../common/network/listeners.ts';
import { addressOf, isListed } from './members-file.ts';
import { hasLostQuorum, isQuorum, mayStop, reportOf } from './reports.ts';
import type { Report, Survey } from './survey.ts';

export class Departure {
  readonly #options: ListenerOptions;
  /** Whether this member has stayed behind at a time when no voter was going to keep running. */
  #awaitsRestart = false;

  constructor(options: ListenerOptions) {
    this.#options = options;
  }

  /** Returns whether this member may exit now. Call it after every survey in which `own` reported that it is stopping. */
  async mayExit(configuration: Configuration, own: Report, survey: Survey): Promise<boolean> {
    const voters = [...configuration.voters, ...configuration.outgoing];
    if (!voters.some((id) => id === own.memberId) || hasLostQuorum(configuration, own, survey)) return true;
    const reports = voters.flatMap((id) => reportOf(id, own, survey) ?? []);
    const running = reports.filter(({ isStopping }) => !isStopping);
    if (running.length > 0) {
      if (!this.#awaitsRestart) return mayStop(configuration, own, survey);
      // A voter has restarted. This member may go if it is still listed, or if the running voters have a quorum without it.
      const willReturn = running.every(({ desired }) => isListed(desired, own.peerUrls));
      return willReturn || isQuorum(configuration, (id) => running.some(({ memberId }) => memberId === id));
    }
    // All voters that respond are stopping. The first one on the list exits, and a list that omits a voter takes precedence.
    const addresses = voters.map((id) => configuration.addresses.get(id) ?? []);
    const shorter = reports.find(({ desired }) => addresses.some((urls) => !isListed(desired, urls)));
    const first = (shorter ?? own).desired.find((seat) => addresses.some((urls) => isListed([seat], urls)));
    if (first === undefined || addressOf(first.peerUrls) === addressOf(own.peerUrls)) return true;
    this.#awaitsRestart ||= shorter !== undefined || this.#options.config.autoMembership?.stopWaitMs !== undefined;
    return !this.#awaitsRestart || (await this.#isUninstalled(addresses.flat(), own));
  }

  /**
   * Whether DNS no longer knows the cluster, as after `helm uninstall`, so that no member that returns could reach this one.
   * A pod finds its own name in /etc/hosts, so its domain, which is the name of the headless Service, stands in for it.
   */
  async #isUninstalled(voterUrls: readonly string[], own: Report): Promise<boolean> {
    const { env, config } = this.#options;
    const peers = voterUrls.filter((url) => !own.peerUrls.includes(url) && URL.canParse(url)).map((url) => new URL(url).hostname);
    const domains = config.initialAdvertisePeerUrls.map(({ host }) => host.slice(host.indexOf('.') + 1));
    for (const name of [...peers, ...domains]) {
      try {
        await env.net.resolve?.(name.replace(/^\[|\]$/g, ''));
        return false;
      } catch (error) {
        if ((error as { code?: unknown }).code !== 'ENOTFOUND') return false;
      }
    }
    return true;
  }
}
