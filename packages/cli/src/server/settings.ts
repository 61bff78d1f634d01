// Collects a server's settings in etcd's order of precedence: flags, then DISTROKV_* and ETCD_* environment variables,
// then defaults. If a config file is given, it is the only source, and flags and environment variables are ignored.
// There are two exceptions: the backup key file applies from any source, and it is an error if any other security or backup setting
// (a "protection") would be ignored.
// Values remain strings here. `config.ts` validates them, so the same rules apply to every source.
import { existsSync } from 'node:fs';
import { withoutFileMarks } from '@distrokv/base';
import { usage } from '../errors.ts';
import { globalVariables } from '../client/variables.ts';
import { environmentName, findServerFlag, serverFlagNames, type RawSetting, type ServerFlagName } from './flags.ts';
import { isRefused, unsupportedFlags } from './etcd-flags.ts';
import { isSwitch, rejectLostProtections } from './protections.ts';
import { nearestSetting, unknownSetting } from './unknown-setting.ts';

export type { RawSetting };

export interface Settings {
  readonly values: ReadonlyMap<ServerFlagName, RawSetting>;
  /** The path of the config file, if the values came from one. Flags are ignored in that case. */
  readonly configFile?: string;
  /** Messages about settings that were given but have no effect. */
  readonly warnings: readonly string[];
}

export interface SettingsSources {
  /** The flags from the command line, including unsupported ones. */
  readonly flags: readonly RawSetting[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly readConfigFile: (path: string) => Promise<readonly RawSetting[]>;
}

/**
 * Throws CommandError `usage` for a flag that enables an unsupported feature, or for a protection that would be ignored.
 * Propagates errors from `readConfigFile`.
 */
export async function gatherSettings(sources: SettingsSources): Promise<Settings> {
  const environment = readEnvironment(sources.env);
  const given = [...sources.flags, ...environment.values];
  const file = given.find((value) => value.flag === 'config-file' && value.value !== '');
  const warnings = [...environment.warnings];
  const effective = withBackupKey(file ? await sources.readConfigFile(file.value) : given, given);
  if (file) {
    const overridden = given.filter((value) => value.flag !== 'config-file' && !effective.includes(value)).map((value) => value.source);
    if (overridden.length > 0)
      warnings.push(`${overridden.join(', ')}: ignored because the config file ${file.value} is in use; move these settings into the file`);
  }
  const { values, ignored, unknown } = classify(effective);
  rejectLostProtections([...given, ...effective, ...environment.unknown, ...environment.empty], values, file?.value);
  warnings.push(...unknown.map(({ source, flag }) => `${unknownSetting(source, flag).message}; ignored`));
  if (ignored.length > 0) warnings.push(`${ignored.join(', ')}: ignored, no effect in this version`);
  return { values, ...(file && { configFile: file.value }), warnings };
}

const KEY_FILE = 'backup-key-file';

/** Keeps a config file or an empty value from hiding a key file, which would leave the backups unencrypted. */
function withBackupKey(effective: readonly RawSetting[], given: readonly RawSetting[]): readonly RawSetting[] {
  const key = [...effective, ...given].find(({ flag, value }) => flag === KEY_FILE && value !== '');
  return key && effective.find(({ flag }) => flag === 'backup-to')?.value ? [key, ...effective] : effective;
}

/**
 * Separates supported, ignored and unknown settings. `effective` is in order of precedence, so the first value of each
 * flag wins.
 */
function classify(effective: readonly RawSetting[]): { values: Map<ServerFlagName, RawSetting>; ignored: string[]; unknown: RawSetting[] } {
  const values = new Map<ServerFlagName, RawSetting>();
  const unsupported = new Map<string, RawSetting>();
  for (const given of effective) {
    const flag = findServerFlag(given.flag);
    if (flag && !values.has(flag.name)) values.set(flag.name, given);
    if (!flag && !unsupported.has(given.flag)) unsupported.set(given.flag, given);
  }
  const ignored: string[] = [];
  const unknown: RawSetting[] = [];
  for (const given of unsupported.values()) {
    const flag = unsupportedFlags.get(given.flag);
    // Only a config file can supply an unknown name. etcd ignores such keys, and real files contain them.
    if (!flag) unknown.push(given);
    else if (isRefused(flag, given.value))
      throw usage(`${given.source}: ${flag.feature} is not supported in this version; remove the setting to start the server`);
    else ignored.push(given.source);
  }
  return { values, ignored, unknown };
}

/** Environment variables that belong to the client commands or to wrapper scripts, and so cause no warning. */
const foreignVariables = new Set([
  ...globalVariables.map((name) => `DISTROKV_${name}`),
  'DISTROKV_LOCK_SOCKET',
  'ETCD_VERSION',
  'ETCD_UNSUPPORTED_ARCH',
]);

/**
 * Matches the variables that Kubernetes injects into every container for a Service named "distrokv" or "etcd-…", and
 * those that this repository's tests use.
 */
const foreignPatterns =
  /^(DISTROKV|ETCD)_(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP)(_\w+)?)=|_PORT=(tcp|udp):|^DISTROKV_TEST_/;

function readEnvironment(env: SettingsSources['env']): Record<'values' | 'unknown' | 'empty', RawSetting[]> & { warnings: string[] } {
  const values: RawSetting[] = [];
  const empty: RawSetting[] = [];
  const known = new Set(foreignVariables);
  for (const prefix of ['DISTROKV', 'ETCD'] as const) {
    for (const flag of [...serverFlagNames, ...unsupportedFlags.keys()]) {
      const name = environmentName(prefix, flag);
      known.add(name);
      const value = variableValue(flag, env[name] ?? '');
      // As in etcd, an empty variable counts as unset.
      if (value) values.push({ flag, value, source: name });
      else if (env[name] !== undefined && isSwitch(flag)) empty.push({ flag, value, source: name });
    }
  }
  const unknown = Object.keys(env).filter(
    (name) => /^(DISTROKV|ETCD)_/.test(name) && !known.has(name) && !foreignPatterns.test(`${name}=${env[name]}`),
  );
  return {
    values,
    empty,
    unknown: unknown.map((name) => ({ flag: name.slice(name.indexOf('_') + 1), value: env[name] ?? '', source: name })),
    warnings: unknown.length > 0 ? [`${unknown.sort().map(withSuggestion).join(', ')}: unrecognized environment variable, ignored`] : [],
  };
}

/**
 * Removes the byte order mark or carriage return that a file from Windows leaves in a variable. The value stays verbatim if something
 * may already depend on it: the cluster's ID, a stored password, or an existing path. A member could otherwise start empty next to its
 * data.
 */
function variableValue(flag: string, verbatim: string): string {
  const value = withoutFileMarks(verbatim);
  if (value === verbatim || value === '') return value;
  const isIdentity = ['initial-cluster-token', 'discovery-user', 'discovery-password'].includes(flag);
  return isIdentity || existsSync(flag === 'name' ? `${verbatim}.distrokv` : verbatim) ? verbatim : value;
}

function withSuggestion(variable: string): string {
  const [, prefix, name] = /^(DISTROKV|ETCD)_(.*)$/s.exec(variable) as unknown as [string, 'DISTROKV' | 'ETCD', string];
  const nearest = nearestSetting(name);
  return nearest === undefined ? variable : `${variable} (Did you mean ${environmentName(prefix, nearest)}?)`;
}
