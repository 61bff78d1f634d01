// Looks up the flags of `distrokv server` by their names and aliases. flag-table.ts declares them.
import type { ServerFlagName } from './flag-names.ts';
import type { FlagRow } from './flag-row.ts';
import { flagTable } from './flag-table.ts';

export type { ServerFlagName };

export interface ServerFlag extends FlagRow {
  readonly name: ServerFlagName;
}

/** An unparsed value and its source, such as "--name", "ETCD_NAME" or "etcd.yml:3: name". */
export interface RawSetting {
  readonly flag: string;
  readonly value: string;
  readonly source: string;
}

export const serverFlags: readonly ServerFlag[] = (Object.keys(flagTable) as ServerFlagName[]).map((name) => ({
  name,
  ...flagTable[name],
}));

/** Aliases: the names that some flags had in etcd 2 or while they were experimental. */
const aliases: Readonly<Record<string, ServerFlagName>> = {
  'ca-file': 'trusted-ca-file',
  'peer-ca-file': 'peer-trusted-ca-file',
  'experimental-corrupt-check-time': 'corrupt-check-time',
  'experimental-enable-distributed-tracing': 'enable-distributed-tracing',
  'experimental-distributed-tracing-address': 'distributed-tracing-address',
  'experimental-distributed-tracing-service-name': 'distributed-tracing-service-name',
  'experimental-distributed-tracing-instance-id': 'distributed-tracing-instance-id',
  'experimental-distributed-tracing-sampling-rate': 'distributed-tracing-sampling-rate',
  'experimental-max-learners': 'max-learners',
  'experimental-peer-skip-client-san-verification': 'peer-skip-client-san-verification',
  'experimental-snapshot-catchup-entries': 'snapshot-catchup-entries',
  'experimental-warning-apply-duration': 'warning-apply-duration',
  'experimental-warning-unary-request-duration': 'warning-unary-request-duration',
  'experimental-watch-progress-notify-interval': 'watch-progress-notify-interval',
};

/** Every accepted flag name. The current names come first, followed by the aliases. */
export const serverFlagNames: readonly string[] = [...serverFlags.map(({ name }) => name), ...Object.keys(aliases)];

const byName: ReadonlyMap<string, ServerFlag> = new Map(serverFlags.map((flag) => [flag.name, flag]));

/** Looks up a flag by its name or an alias. */
export function findServerFlag(name: string): ServerFlag | undefined {
  return byName.get(aliases[name] ?? name);
}

/** Returns the environment variable for a flag. For "data-dir", that is DISTROKV_DATA_DIR or ETCD_DATA_DIR. */
export function environmentName(prefix: 'DISTROKV' | 'ETCD', flag: string): string {
  return `${prefix}_${flag.toUpperCase().replaceAll('-', '_')}`;
}
