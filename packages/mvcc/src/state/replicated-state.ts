// The replicated state: everything that the log determines, divided into parts. Each field but `spaces` is a part, and
// needs a row in parts.ts.
import type { Engine } from '@distrokv/lsm';
import { Alarms } from '../apply/alarms.ts';
import { Auth } from '../auth/auth.ts';
import { Authors } from '../auth/authors.ts';
import { Expiries } from '../leases/expiries.ts';
import { Leases } from '../leases/leases.ts';
import { HistoryUsage } from '../quotas/history-usage.ts';
import { Quotas } from '../quotas/quotas.ts';
import { RateLimits } from '../quotas/rate-limits.ts';
import { WriteSessions } from '../sessions/write-sessions.ts';
import { Cluster } from '../storage/cluster.ts';
import { Epochs } from '../storage/epochs.ts';
import { History } from '../storage/history.ts';
import { type StoreKeyspaces, keyspacesOf } from '../storage/keyspaces.ts';
import { SkippedRevisions } from '../storage/skipped-revisions.ts';
import { type StoreState, readState } from '../storage/state.ts';

export type StateParts = Omit<ReplicatedState, 'endEntry'>;

export class ReplicatedState {
  readonly spaces: StoreKeyspaces;
  /** The keys themselves stay in the engine. `state` is updated in place, to avoid an allocation per revision. */
  readonly keys: { readonly state: { -readonly [K in keyof StoreState]: StoreState[K] }; readonly history: History };
  readonly leases: Leases;
  readonly expiries: Expiries;
  readonly auth: Auth;
  readonly quotas: Quotas;
  readonly rateLimits: RateLimits;
  readonly alarms: Alarms;
  readonly cluster: Cluster;
  readonly authors: Authors;
  readonly sessions: WriteSessions;
  readonly historyUsage: HistoryUsage;
  readonly skipped: SkippedRevisions;
  readonly epochs: Epochs;

  /** Loads every part. Throws `StoreError` with code `corrupt` on a malformed record. */
  constructor(engine: Engine) {
    this.spaces = keyspacesOf(engine);
    this.keys = { state: readState(engine), history: new History(this.spaces) };
    this.leases = new Leases(this.spaces);
    this.expiries = new Expiries(this.spaces);
    this.auth = new Auth(this.spaces);
    this.quotas = new Quotas(this.spaces);
    this.rateLimits = new RateLimits(this.spaces);
    this.alarms = new Alarms(this.spaces);
    this.cluster = new Cluster(this.spaces);
    this.authors = new Authors(this.spaces);
    this.sessions = new WriteSessions(this.spaces, this.keys.state);
    this.historyUsage = new HistoryUsage(this.spaces, this.keys.state.compactRevision);
    this.skipped = new SkippedRevisions(this.spaces);
    this.epochs = new Epochs(this.spaces, this.keys.state);
    this.auth.listen({
      onUserChanged: (name) => {
        if (this.auth.user(name) !== undefined) return;
        this.rateLimits.remove(name);
        this.sessions.removeUser(name);
      },
    });
  }

  /** Writes what the parts have buffered during a log entry. */
  endEntry(): void {
    this.keys.history.endEntry();
    this.expiries.endEntry();
    this.quotas.endEntry();
    this.authors.endEntry();
    this.sessions.endEntry();
    this.historyUsage.endEntry(this.keys.state.compactRevision);
  }
}
