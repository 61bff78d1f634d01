// Implements `--root-password-file`, which sets up authentication without an operator.
//
// The member keeps two things true: authentication is enabled, and the password of `root` is the one in the file. Until
// the first is true, it serves no client (`principalOf` in api/handlers/context.ts), so a new cluster is never open.
//
// Any member enables authentication, because during a rolling restart the leader may not have the flag yet. Members
// that try at the same time can fail on each other's changes, and find the work done at their next attempt. Afterward,
// only the leader changes the password: a new file reaches the members at different times, and they would otherwise
// undo each other's changes.
import { fromUtf8, messageOf, textFileLines } from '@distrokv/base';
import type { Env, Logger, Timer } from '@distrokv/env';
import { ApiError, type Auth, type AuthChange } from '@distrokv/mvcc';
import { etcdserverpb as pb } from '@distrokv/proto';
import { ServerError } from '../../common/errors.ts';
import type { Replica } from '../../consensus/replica/replica.ts';
import { MAX_PASSWORD_BYTES, type Passwords } from './passwords.ts';
import { Principal, ROOT } from './principal.ts';

const POLL_MS = 2000;
const MAX_FILE_BYTES = 4096;

export interface RootPasswordOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly path: string;
  readonly auth: Auth;
  readonly passwords: Passwords;
  readonly replica: Pick<Replica, 'isReady' | 'leader' | 'linearize' | 'propose' | 'status'>;
}

export class RootPassword {
  readonly #options: RootPasswordOptions;
  /** The password and the stored hash that last matched, so that a poll runs bcrypt only after a change. */
  #matched: { readonly password: string; readonly hash: string } | undefined;
  #applying: Promise<void> | undefined;
  #timer: Timer | undefined;
  #lastWarning = '';

  constructor(options: RootPasswordOptions) {
    this.#options = options;
  }

  /** Starts to poll the file. Throws ServerError `invalid-config` if it holds no valid password. */
  async start(): Promise<void> {
    await this.#read();
    const { env, replica } = this.#options;
    this.#timer = env.timers.every(POLL_MS, () => {
      if (replica.isReady && replica.leader !== undefined) this.apply().catch((error: unknown) => this.#warn(error));
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Makes the changes that are this member's to make. Authentication is enabled once the promise resolves. */
  apply(): Promise<void> {
    return (this.#applying ??= this.#apply().finally(() => (this.#applying = undefined)));
  }

  async #apply(): Promise<void> {
    const { auth, logger, replica } = this.#options;
    if (!auth.isOn) await replica.linearize();
    if (auth.isOn && replica.leader !== replica.status.id) return;
    await this.#setPassword(await this.#read());
    this.#lastWarning = '';
    if (auth.isOn) return;
    if (auth.role(ROOT) === undefined) await this.#propose({ method: 'roleAdd', request: { name: ROOT } });
    await this.#propose({ method: 'userGrantRole', request: { user: ROOT, role: ROOT } });
    await this.#propose({ method: 'authEnable', request: {} });
    logger.info('enabled authentication with the password in --root-password-file');
  }

  async #setPassword(password: string): Promise<void> {
    const { auth, logger, passwords } = this.#options;
    const root = auth.user(ROOT);
    if (root !== undefined) {
      // Such a user authenticates only with a certificate, and cannot be given a password.
      if (root.options?.noPassword === true) return;
      const hash = fromUtf8(root.password);
      if (this.#matched?.password === password && this.#matched.hash === hash) return;
      if (await passwords.matches(password, root.password)) return void (this.#matched = { password, hash });
    }
    const hash = await passwords.hash(password);
    const fields = { name: ROOT, hashedPassword: Buffer.from(hash).toString('base64') };
    if (root === undefined) await this.#propose({ method: 'userAdd', request: pb.AuthUserAddRequest.create(fields) });
    else {
      await this.#propose({ method: 'userChangePassword', request: pb.AuthUserChangePasswordRequest.create(fields) });
      logger.info('changed the password of root to the one in --root-password-file');
    }
    this.#matched = { password, hash: fromUtf8(hash) };
  }

  async #propose(request: AuthChange): Promise<void> {
    const { auth, replica } = this.#options;
    await replica.propose({ kind: 'auth', request }, auth.isOn ? new Principal(auth, ROOT) : undefined);
  }

  async #read(): Promise<string> {
    const { env, path } = this.#options;
    const invalid = (reason: string): ServerError => new ServerError('invalid-config', `root-password-file: ${reason}`);
    const bytes = await env.fs.readFile(path, MAX_FILE_BYTES).catch((error: unknown) => Promise.reject(invalid(messageOf(error))));
    const [password = ''] = textFileLines(bytes);
    const length = Buffer.byteLength(password);
    if (length === 0 || length > MAX_PASSWORD_BYTES)
      throw invalid(`the first line of ${path} has ${length} bytes: it must be a password of 1 to ${MAX_PASSWORD_BYTES} bytes`);
    return password;
  }

  #warn(error: unknown): void {
    const reason = messageOf(error);
    // An ApiError means that another member made the same change first.
    if (error instanceof ApiError || this.#timer === undefined || reason === this.#lastWarning) return;
    this.#lastWarning = reason;
    this.#options.logger.warn('failed to apply --root-password-file; retrying', { reason });
  }
}
