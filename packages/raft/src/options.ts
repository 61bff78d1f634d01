// Validates `RaftOptions` and fills in the defaults.
import { EMPTY } from '@distrokv/base';
import { faultOf } from './configuration.ts';
import { RaftError } from './errors.ts';
import { leaseTimesOf } from './leader-lease.ts';
import type { LeaseTimes } from './leader-lease.ts';
import type { RaftOptions } from './types.ts';

const MIB = 1024 * 1024;

/** The validated settings from `RaftOptions`, with defaults applied. */
export interface Limits {
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly maxAppendBytes: number;
  readonly maxInflightAppends: number;
  readonly maxInflightBytes: number;
  readonly maxApplyBytes: number;
  readonly maxUncommittedBytes: number;
  readonly firstEntryData: Uint8Array;
  readonly openingCommand?: RaftOptions['openingCommand'];
  /** Undefined if lease reads are disabled. */
  readonly lease: LeaseTimes | undefined;
}

/** Throws `RaftError` with the code `bad-options` if an option is invalid. */
export function limitsOf(options: RaftOptions): Limits {
  const limits: Omit<Limits, 'lease' | 'firstEntryData' | 'openingCommand'> = {
    electionTicks: options.electionTicks,
    heartbeatTicks: options.heartbeatTicks,
    maxAppendBytes: options.maxAppendBytes ?? MIB,
    maxInflightAppends: options.maxInflightAppends ?? 64,
    maxInflightBytes: options.maxInflightBytes ?? Number.MAX_SAFE_INTEGER,
    maxApplyBytes: options.maxApplyBytes ?? MIB,
    maxUncommittedBytes: options.maxUncommittedBytes ?? 64 * MIB,
  };
  for (const [name, value] of Object.entries(limits)) {
    if (!Number.isSafeInteger(value) || value < 1) throw new RaftError('bad-options', `${name} must be a positive integer, got ${value}`);
  }
  if (limits.electionTicks <= limits.heartbeatTicks) {
    throw new RaftError('bad-options', `electionTicks (${limits.electionTicks}) must exceed heartbeatTicks (${limits.heartbeatTicks})`);
  }
  const { id, configuration } = options;
  if (id === 0n) throw new RaftError('bad-options', 'member id must not be 0');
  const fault = configuration.addresses.size > 0 ? faultOf(configuration) : undefined;
  if (fault !== undefined) throw new RaftError('bad-options', `invalid cluster configuration: ${fault}`);
  return {
    ...limits,
    firstEntryData: options.firstEntryData ?? EMPTY,
    openingCommand: options.openingCommand,
    lease: leaseTimesOf(options),
  };
}
