// Ends the calls that outlive their permission: watches, other streams and long waits.
//
// Such a call is tracked under the user who started it, not under its token, so neither the expiry of the token nor a
// new password ends it. When a command changes what a user may do, the calls of that user, and only those, are checked
// again. When authentication is enabled, every call must present its credentials anew.
//
// Invariant: a call that fails its check has ended before the next command is applied, and before the current log
// entry is published to watchers. It therefore sees nothing that was written after the revocation, however far it or
// its member lags. A Raft snapshot skips commands, so a call that outlives one is checked before it goes on.
import { ApiError, type Auth } from '@distrokv/mvcc';
import type { Authenticator } from './authenticator.ts';
import type { Credentials } from '../../common/network/credentials.ts';
import { Principal } from './principal.ts';
import { type Login, isStillValid, loginOf } from './tokens.ts';

/** A call that is being tracked. Dispose of it when the call ends. */
export interface TrackedCall extends Disposable {
  /** Undefined while authentication is disabled, or if the credentials have not proved a user. */
  readonly user: string | undefined;
  /** Disposes of it, and makes the next member that tracks the call do so under the same user. */
  suspend(): void;
}

/** Both functions are called while a command is being applied. */
export interface Requirement {
  /** Throws ApiError if the caller, who is an existing user, may not continue. */
  readonly check: (principal: Principal) => unknown;
  /** Must end the call at once, and must not throw. */
  readonly onRevoked: (error: Error) => void;
}

interface Entry extends TrackedCall, Requirement {
  readonly credentials: Credentials;
  user: string | undefined;
}

/** The users of the calls that are being passed to another member. */
const suspended = new WeakMap<Credentials, Login | undefined>();

export class Revocations {
  readonly #auth: Auth;
  readonly #authenticator: Pick<Authenticator, 'identify'>;
  readonly #byUser = new Map<string | undefined, Set<Entry>>();

  constructor(auth: Auth, authenticator: Pick<Authenticator, 'identify'>) {
    this.#auth = auth;
    this.#authenticator = authenticator;
    auth.listen({ onSwitch: () => this.#onSwitch(), onRightsChanged: (users) => this.#recheck([...users, undefined]) });
  }

  /** Starts tracking a call. This does not authorize a new call, but a suspended one is checked at once. */
  track(credentials: Credentials, { check, onRevoked }: Requirement): TrackedCall {
    const entry: Entry = {
      credentials,
      check,
      onRevoked,
      user: undefined,
      [Symbol.dispose]: () => this.#remove(entry),
      suspend: () => this.#suspend(entry),
    };
    const login = suspended.get(credentials);
    if (login !== undefined && this.#auth.isOn && isStillValid(this.#auth, login)) entry.user = login.name;
    try {
      if (this.#auth.isOn) entry.user = this.#existingUser(entry).name;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
    }
    this.#add(entry);
    if (suspended.delete(credentials) && this.#auth.isOn) this.#check(entry);
    return entry;
  }

  /** Ends all calls that are still tracked. */
  endAll(error: Error): void {
    for (const entry of this.#entries()) {
      this.#remove(entry);
      entry.onRevoked(error);
    }
  }

  #suspend(entry: Entry): void {
    this.#remove(entry);
    suspended.set(entry.credentials, entry.user === undefined ? undefined : loginOf(this.#auth, entry.user));
  }

  #entries(): Entry[] {
    return [...this.#byUser.values()].flatMap((ofUser) => [...ofUser]);
  }

  #onSwitch(): void {
    for (const entry of this.#entries()) this.#move(entry, undefined);
    this.#recheck([undefined]);
  }

  #recheck(users: readonly (string | undefined)[]): void {
    if (!this.#auth.isOn) return;
    for (const user of users) for (const entry of this.#byUser.get(user) ?? []) this.#check(entry);
  }

  #check(entry: Entry): void {
    try {
      const principal = this.#existingUser(entry);
      if (entry.user === undefined) this.#move(entry, principal.name);
      entry.check(principal);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.#remove(entry);
      entry.onRevoked(error);
    }
  }

  /** Throws ApiError if the caller is anonymous, has an invalid or stale token, or has been deleted. */
  #existingUser({ user, credentials }: Entry): Principal {
    const principal = user === undefined ? this.#authenticator.identify(credentials) : new Principal(this.#auth, user);
    void principal.rights;
    return principal;
  }

  #move(entry: Entry, user: string | undefined): void {
    this.#remove(entry);
    entry.user = user;
    this.#add(entry);
  }

  #add(entry: Entry): void {
    this.#byUser.set(entry.user, (this.#byUser.get(entry.user) ?? new Set<Entry>()).add(entry));
  }

  #remove(entry: Entry): void {
    const ofUser = this.#byUser.get(entry.user);
    if (ofUser?.delete(entry) === true && ofUser.size === 0) this.#byUser.delete(entry.user);
  }
}
