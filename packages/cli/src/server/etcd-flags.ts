// The etcd flags that DistroKV accepts but does not implement, so that an existing etcd command line can start this
// server. A flag that is safe to ignore produces a warning. A flag that the operator would rely on, such as proxy mode,
// prevents the server from starting.

import { parseBoolean } from '../boolean.ts';

export interface UnsupportedFlag {
  readonly name: string;
  /** A `boolean` flag needs no value on the command line. */
  readonly kind: 'boolean' | 'value';
}

export interface RefusedFlag extends UnsupportedFlag {
  /** The values that leave the feature disabled, and are therefore accepted. */
  readonly allowedValues: readonly string[];
  /** The name of the unsupported feature, for the error message. */
  readonly feature: string;
}

const values = (...names: string[]): UnsupportedFlag[] => names.map((name) => ({ name, kind: 'value' }));
const booleans = (...names: string[]): UnsupportedFlag[] => names.map((name) => ({ name, kind: 'boolean' }));

/** Flags that are accepted with a warning and have no effect. */
export const ignoredFlags: readonly UnsupportedFlag[] = [
  ...values('snapshot-count', 'max-snapshots', 'max-wals'),
  ...values('compaction-batch-limit', 'compaction-sleep-interval'),
  ...values('compact-hash-check-time'),
  ...values('backend-batch-interval', 'backend-batch-limit', 'backend-bbolt-freelist-type'),
  ...values('bootstrap-defrag-threshold-megabytes', 'downgrade-check-time', 'logger'),
  ...values('log-output', 'log-package-levels'),
  ...values('v2-deprecation', 'proxy-failure-wait'),
  ...values('proxy-refresh-interval', 'proxy-dial-timeout', 'proxy-write-timeout', 'proxy-read-timeout', 'discovery-fallback'),
  ...values('local-address', 'raft-read-timeout', 'raft-write-timeout'),
  ...booleans('pre-vote', 'initial-election-tick-advance', 'enable-v2'),
  ...booleans('memory-mlock', 'unsafe-no-fsync'),
  ...booleans('experimental-initial-corrupt-check', 'experimental-compact-hash-check-enabled', 'debug'),
  ...booleans('experimental-enable-lease-checkpoint', 'experimental-enable-lease-checkpoint-persist', 'experimental-memory-mlock'),
  ...booleans('experimental-txn-mode-write-with-shared-buffer'),
  ...booleans('experimental-stop-grpc-service-on-defrag'),
  ...values('client-cert-file', 'client-key-file'),
  ...values('experimental-compact-hash-check-time', 'experimental-compaction-batch-limit'),
  ...values('experimental-compaction-sleep-interval', 'experimental-wait-cluster-ready-timeout'),
  ...values('experimental-enable-v2v3'),
  ...values('experimental-bootstrap-defrag-threshold-megabytes'),
  ...values('experimental-backend-bbolt-freelist-type'),
  ...values('discovery-dial-timeout', 'discovery-keepalive-time', 'discovery-keepalive-timeout'),
  ...values('experimental-downgrade-check-time'),
  // Flags of etcd 0.4 and of Go's test runner, which etcd 3.7 still parses as booleans with any value, and ignores.
  ...booleans('cluster-active-size', 'cluster-remove-delay', 'cluster-sync-interval', 'config', 'force', 'max-result-buffer'),
  ...booleans('max-retry-attempts', 'peer-heartbeat-interval', 'peer-election-timeout', 'retry-interval', 'snapshot', 'v', 'vv'),
  ...booleans('test.coverprofile', 'test.outputdir'),
];

const refused = (feature: string, allowedValues: readonly string[], flags: readonly UnsupportedFlag[]): RefusedFlag[] =>
  flags.map((flag) => ({
    ...flag,
    allowedValues: flag.kind === 'boolean' ? ['false', ...allowedValues] : ['', ...allowedValues],
    feature,
  }));

/** Flags that are rejected unless their value leaves the feature disabled. */
export const refusedFlags: readonly RefusedFlag[] = [
  ...refused('v2 discovery', [], values('discovery', 'discovery-proxy')),
  ...refused('proxy mode', ['off'], values('proxy')),
];

export const unsupportedFlags: ReadonlyMap<string, UnsupportedFlag | RefusedFlag> = new Map(
  [...ignoredFlags, ...refusedFlags].map((flag) => [flag.name, flag]),
);

/** Whether this value of the flag enables an unsupported feature. */
export function isRefused(flag: UnsupportedFlag | RefusedFlag, value: string): flag is RefusedFlag {
  if (!('allowedValues' in flag) || flag.allowedValues.includes(value)) return false;
  return flag.kind !== 'boolean' || parseBoolean(value) !== false;
}
