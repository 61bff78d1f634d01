// The sizes and times that select a path in the product, and the values that a seed draws for them.
//
// Most rare paths begin at a threshold: a message that needs a second frame, a window that is used up, a follower that
// the log no longer covers. Where the threshold is a setting, the table lowers it. Where it is a constant, the table has
// loads on both sides of it. DESIGN.md lists the path that each row selects.
import { seededRandom } from '@distrokv/base';
import { pick } from './random-choice.ts';
import type { Machine } from './world/machine.ts';

/** `undefined` leaves the product's default. */
const THRESHOLDS = {
  // HTTP/2
  maxFrameSize: [undefined, 65_536, 1_048_576],
  streamWindowBytes: [undefined, 1024, 16_384, 65_535, 4_194_304],
  connectionWindowBytes: [undefined, 65_535, 16_777_216],
  windowsGrow: [true, false],
  // Requests and responses
  valueBytes: [1500, 20_000, 70_000, 300_000, 1_100_000],
  maxConcurrentStreams: [undefined, 16, 100],
  memoryLimitBytes: [undefined, 134_217_728],
  watchQueueBytes: [undefined, 16_384],
  clientDelayMs: [0, 1, 20],
  // The log
  syncMs: [0.5, 5, 40],
  segmentBytes: [16_384, 16_384, 262_144, 4_194_304],
  recentBytes: [16_384, 1_048_576, 8_388_608],
  memtableBytes: [131_072, 262_144, 1_048_576],
  keptEntries: [0, 0, 0, 3, 5000],
  // Catching up
  outage: ['firewall', 'firewall', 'firewall', 'crash', 'partition', 'pause'],
  outageMs: [500, 4000],
  catchUpBytesPerSecond: [125_000, 250_000, 4_000_000],
  leaseTtlSeconds: [5, 5, 10],
  leaseClient: ['go', 'rust'],
  membersFileReadMs: [undefined, 1, 100, 400],
} as const;

export type Thresholds = { readonly [Name in keyof typeof THRESHOLDS]: (typeof THRESHOLDS)[Name][number] };

/** Draws from a random stream of its own. Add a row at the end, so that a seed keeps its other values. */
export function drawThresholds(seed: number): Thresholds {
  const random = seededRandom(seed + 0.5625 * 2 ** 32);
  return Object.fromEntries(Object.entries(THRESHOLDS).map(([name, values]) => [name, pick<unknown>(random, values)])) as Thresholds;
}

export function http2Of({ maxFrameSize, streamWindowBytes, connectionWindowBytes, windowsGrow }: Thresholds): Machine['http2'] {
  return {
    ...(maxFrameSize && { maxFrameSize }),
    ...(streamWindowBytes && { streamWindowBytes }),
    ...(connectionWindowBytes && { connectionWindowBytes }),
    // A maximum below the initial window is raised to it.
    ...(!windowsGrow && { maxStreamWindowBytes: 0, maxConnectionWindowBytes: 65_535 }),
  };
}

/** Lists the values that are not defaults. */
export function describeThresholds(thresholds: object): string {
  return Object.entries(thresholds)
    .flatMap(([name, value]) => (value === undefined ? [] : [`${name} ${String(value)}`]))
    .join(', ');
}
