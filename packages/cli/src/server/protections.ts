// Rejects a protection that was asked for but would not take effect. A protection is a setting that secures the member or its data,
// such as a root password, the verification of certificates or a backup.
//
// As in etcd, a config file hides flags and variables, an unknown key or variable is ignored, and an empty value selects
// the default. A member that lost its password or its backup in one of these ways would still look healthy.
import { parseBoolean } from '../boolean.ts';
import { usage } from '../errors.ts';
import { type RawSetting, type ServerFlag, type ServerFlagName, findServerFlag } from './flags.ts';
import { nearestSetting } from './unknown-setting.ts';

/**
 * The "switches": settings that turn on a protection which etcd lacks. Each has a pattern for the wrong names that people guess for it.
 * The first match counts.
 */
const SWITCHES: ReadonlyMap<ServerFlagName, RegExp> = new Map([
  ['backup-key-file', /^backup.?(encryption.?)?keys?.?(file|path)?$/i],
  ['backup-to', /^backup/i],
  ['root-password-file', /^root.?pass/i],
  ['peer-secret-file', /^peer.?secret/i],
  ['audit-log-dir', /^audit/i],
]);

/** The protections other than the switches and the settings of backups. */
const RESTRICTIONS: ReadonlySet<ServerFlagName> = new Set([
  'client-cert-auth',
  'trusted-ca-file',
  'client-crl-file',
  'client-cert-allowed-cn',
  'client-cert-allowed-hostname',
  'peer-client-cert-auth',
  'peer-trusted-ca-file',
  'peer-crl-file',
  'peer-cert-allowed-cn',
  'peer-cert-allowed-hostname',
  'tls-min-version',
  'cipher-suites',
  'host-whitelist',
  'dashboard',
  'members-file',
  'hold-feature-level',
  'audit-log-max-size',
  'audit-log-max-files',
]);

export function isSwitch(name: string): boolean {
  return SWITCHES.has(name as ServerFlagName);
}

export function isProtection({ name, group }: ServerFlag): boolean {
  // This setting is on by default, so ignoring it cannot weaken anything.
  if (name === 'backup-wait') return false;
  return group === 'backup' || SWITCHES.has(name) || RESTRICTIONS.has(name);
}

/**
 * `given` has the settings from every source, known or not, and `values` those that take effect. Throws CommandError
 * `usage`.
 */
export function rejectLostProtections(
  given: readonly RawSetting[],
  values: ReadonlyMap<ServerFlagName, RawSetting>,
  configFile?: string,
): void {
  const isOn = (flag: ServerFlag): boolean => turnsOn(flag, values.get(flag.name)?.value ?? '');
  for (const setting of given) {
    const { value, source } = setting;
    const known = findServerFlag(setting.flag);
    const flag = known ?? findServerFlag(intendedName(setting) ?? '');
    if (flag === undefined || !isProtection(flag) || isOn(flag)) continue;
    // Without a backup, the key may be meant for the restore commands on this machine.
    if (flag.name === 'backup-key-file' && !values.get('backup-to')?.value) continue;
    if (value === '' && known && SWITCHES.has(flag.name))
      throw usage(`${source}: the value is empty, perhaps because a variable is unset; give it a value, or leave it out`);
    if (!turnsOn(flag, value)) continue;
    if (known === undefined) throw usage(`${source}: unknown setting, which would be ignored; set ${flag.name} instead, or remove it`);
    if (configFile !== undefined)
      throw usage(
        `${source}: would be ignored because the config file ${configFile} is in use; set ${flag.name} in that file, or remove it`,
      );
  }
}

/** Whether the value asks for something: it is not empty, not the default, and not false. */
export function turnsOn({ kind, shownDefault }: ServerFlag, value: string): boolean {
  return value !== '' && value !== shownDefault && !(kind === 'boolean' && parseBoolean(value) === false);
}

/**
 * Returns the setting that an unknown name was probably meant to be. An ETCD_ variable must be a near misspelling, or name the backup
 * key, because scripts around etcd have variables of their own, such as ETCD_BACKUP_DIR and Bitnami's ETCD_ROOT_PASSWORD.
 */
function intendedName({ flag, source }: RawSetting): string | undefined {
  const guessed = [...SWITCHES].find(([, pattern]) => pattern.test(flag))?.[0];
  if (guessed === 'backup-key-file') return guessed;
  return nearestSetting(flag) ?? (source.startsWith('ETCD_') ? undefined : guessed);
}
