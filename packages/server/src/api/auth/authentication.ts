// Authentication: establishing which user makes a call.
//
// The model is etcd's. Users, roles and key permissions are replicated state (`mvcc/src/auth/`), and an auth revision
// counts the changes to them. While authentication is enabled, a call passes these steps:
//
// 1. The client logs in once with `Authenticate`. The member checks the password against its bcrypt hash
//    (`passwords.ts`) and issues a simple token or a JWT (`tokens.ts`).
// 2. The client sends the token with every call, or presents a TLS certificate whose common name is the user name.
// 3. The authenticator resolves these credentials to a principal, which holds the user's permissions at the current
//    auth revision (`authenticator.ts`, `principal.ts`).
// 4. The handler checks the request against those permissions. A write also carries its principal into the Raft log and
//    is checked again when it is applied, because a permission may be revoked in between.
// 5. A stream or a long wait is checked again whenever its user's permissions change (`revocations.ts`).
//
// Each member decides from its own copy of the state, which may lag. A member therefore serves nothing until it is
// ready (`consensus/replica/readiness.ts`), and it catches up before it rejects a token that is newer than its state.
//
// Authentication protects only the client port. The peer port needs certificates or the peer secret (`peer-port-warning.ts`).
//
// This file assembles the parts for one member.
import type { Env, Logger } from '@distrokv/env';
import type { Auth, Store } from '@distrokv/mvcc';
import { type ServerConfig, serverDefaults } from '../../common/config/config.ts';
import { serverStopped } from '../../consensus/replica/errors.ts';
import type { Replica } from '../../consensus/replica/replica.ts';
import { Authenticator } from './authenticator.ts';
import { FailedLoginLog } from './failed-logins.ts';
import { Passwords } from './passwords.ts';
import { peerPortWarning } from './peer-port-warning.ts';
import { Revocations } from './revocations.ts';
import { RootPassword, type RootPasswordOptions } from './root-password.ts';
import { SimpleTokens } from './simple-tokens.ts';
import type { IssuedTokens, Tokens } from './tokens.ts';

export interface AuthenticationOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly config: ServerConfig;
  readonly store: Store;
  readonly replica: Pick<Replica, 'inheritedIndex' | 'propose'> & RootPasswordOptions['replica'];
  /** Creates the token provider. If undefined, the member issues simple tokens. */
  readonly tokens: ((auth: Auth) => Tokens) | undefined;
  /** The simple tokens of the member that this one replaces. */
  readonly issued?: IssuedTokens | undefined;
}

export class Authentication {
  readonly authenticator: Authenticator;
  readonly revocations: Revocations;
  readonly tokens: Tokens;
  readonly passwords: Passwords;
  readonly failedLogins: FailedLoginLog;
  /** Undefined without `--root-password-file`. */
  readonly rootPassword: RootPassword | undefined;
  readonly #store: Store;
  readonly #peerPortWarning: string | undefined;

  constructor({ env, logger, config, store, replica, tokens, issued }: AuthenticationOptions) {
    const { tokenTtlMs = serverDefaults.tokenTtlMs, bcryptCost = serverDefaults.bcryptCost } = config;
    this.passwords = new Passwords(env, bcryptCost);
    this.failedLogins = new FailedLoginLog(env.timers, logger);
    this.tokens = tokens?.(store.auth) ?? new SimpleTokens({ env, store, replica, ttlMs: tokenTtlMs, issued });
    this.authenticator = new Authenticator({
      auth: store.auth,
      tokens: this.tokens,
      acceptsCertificates: config.clientTls?.clientCertAuth === true,
      replica,
    });
    this.revocations = new Revocations(store.auth, this.authenticator);
    const path = config.rootPasswordFile;
    this.rootPassword =
      path === undefined ? undefined : new RootPassword({ env, logger, path, auth: store.auth, passwords: this.passwords, replica });
    this.#store = store;
    this.#peerPortWarning = peerPortWarning(config);
    const warn = (): void => this.warnings.forEach((warning) => logger.warn(warning));
    store.auth.listen({ onSwitch: warn });
    warn();
  }

  /** Settings that undermine authentication. They do not make the member unhealthy. */
  get warnings(): string[] {
    const { auth, cluster } = this.#store;
    return auth.isOn && !cluster.requiresPeerSecret && this.#peerPortWarning !== undefined ? [this.#peerPortWarning] : [];
  }

  async stop(): Promise<void> {
    // These calls read the store, which is about to close.
    this.revocations.endAll(serverStopped());
    this.rootPassword?.stop();
    this.tokens.stop();
    this.failedLogins.stop();
    await this.passwords.stop();
  }
}
