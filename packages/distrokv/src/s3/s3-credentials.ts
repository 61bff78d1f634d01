// Finds the credentials for an S3 target. Access keys are looked up here, because the SDK's chain prefers AWS_PROFILE
// to keys in the environment and never rereads a credentials file. Everything else is left to that chain: roles, SSO
// and credential processes.
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { messageOf } from '@distrokv/base';
import { access, constants } from 'node:fs/promises';
import { S3Error } from './s3-errors.ts';
import { isProcessEnvironment, readProfile } from './s3-settings.ts';
import type { S3Options, Variables } from './s3-target.ts';

type Chain = ReturnType<typeof defaultProvider>;
type Identity = Awaited<ReturnType<Chain>>;
type Caller = Parameters<Chain>[0];

const NONE_FOUND =
  'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, name a profile with AWS_PROFILE and AWS_SHARED_CREDENTIALS_FILE, or give the pod, task or instance an IAM role';

export class S3Credentials {
  readonly #variables: Variables;
  readonly #given: Identity | undefined;
  #chain: Chain | undefined;
  #latest: Identity | undefined;

  constructor(variables: Variables, given?: S3Options['credentials']) {
    this.#variables = variables;
    this.#given = identityOf(given?.accessKeyId, given?.secretAccessKey, given?.sessionToken);
  }

  /**
   * The SDK's credential provider. `caller` carries the client's request handler, so that STS is reached through the
   * same proxy.
   */
  async provide(caller: Caller): Promise<Identity> {
    this.#latest = this.#given ?? this.#fromVariables() ?? (await this.#fromProfile()) ?? (await this.#fromChain(caller));
    return this.#latest;
  }

  /** Removes the secrets in use from text that a server sent: an error response may quote the request. */
  redact(text: string): string {
    const secrets = [this.#latest?.sessionToken, this.#latest?.secretAccessKey];
    return secrets.reduce<string>((rest, secret) => (secret ? rest.replaceAll(secret, '[redacted]') : rest), text);
  }

  #fromVariables(): Identity | undefined {
    const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token } = this.#variables;
    return identityOf(id, secret, token);
  }

  async #fromProfile(): Promise<Identity | undefined> {
    const { name, values } = await readProfile(this.#variables);
    // The SDK's chain would fall back to the instance role, so a mistyped profile name would select a different
    // identity.
    if (values === undefined && this.#variables['AWS_PROFILE'] && name !== 'default')
      throw await this.#failure(`AWS_PROFILE names the profile ${name}, which is in neither the credentials file nor the config file`);
    if (values === undefined || values['role_arn'] !== undefined) return undefined;
    const identity = identityOf(values['aws_access_key_id'], values['aws_secret_access_key'], values['aws_session_token']);
    // The SDK refreshes credentials that are about to expire, so marking them expired makes rotated keys take effect
    // with the next request.
    return identity && { ...identity, expiration: new Date() };
  }

  async #fromChain(caller: Caller): Promise<Identity> {
    if (!isProcessEnvironment(this.#variables)) throw await this.#failure(NONE_FOUND);
    try {
      return await (this.#chain ??= defaultProvider())(caller);
    } catch (error) {
      // A chain caches the source that it selected. Discard it, because the next attempt may find a different source.
      this.#chain = undefined;
      throw await this.#failure(explainChainFailure(messageOf(error), this.#variables));
    }
  }

  async #failure(reason: string): Promise<S3Error> {
    for (const name of ['AWS_SHARED_CREDENTIALS_FILE', 'AWS_CONFIG_FILE']) {
      const file = this.#variables[name];
      try {
        if (file && !file.startsWith('~/')) await access(file, constants.R_OK);
      } catch (error) {
        return new S3Error(`no credentials: cannot read ${name} (${messageOf(error)}); ${reason}`);
      }
    }
    return new S3Error(`no credentials: ${reason}`);
  }
}

function identityOf(accessKeyId?: string, secretAccessKey?: string, sessionToken?: string): Identity | undefined {
  return accessKeyId && secretAccessKey ? { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) } : undefined;
}

function explainChainFailure(message: string, variables: Variables): string {
  if (!message.startsWith('Could not load credentials from any providers'))
    return `${message.split('\n', 1)[0]}; check the role or profile that the AWS_* environment variables select`;
  // The chain discards the error of each source that it skips, so infer the cause from the environment.
  if (variables['AWS_CONTAINER_CREDENTIALS_FULL_URI'] || variables['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI'])
    return 'the container credentials endpoint returned none; check the role of the pod or task';
  if (variables['AWS_PROFILE'])
    return `the profile ${variables['AWS_PROFILE']} provided none; check its keys, or run its credential_process manually`;
  return NONE_FOUND;
}
