// The checks of signatures.ts that are known to fail. A row excuses them only for the releases up to `until`, so a further
// change to the same type fails against a later release. Add a row only if no type can serve both the old and the new use.
import type { Release } from '../support/released.ts';

export interface AcceptedChange {
  /** The last release that has the old signature. */
  readonly until: Release;
  /** What has changed, and which programs notice. */
  readonly reason: keyof typeof reasons;
  readonly checks: readonly string[];
}

const reasons = {
  'more members':
    'An object that the package returns has gained members other than methods (own-interfaces.ts). A stub of the whole type must add them.',
  'more fields': 'A protobuf message has gained fields. `create` fills them in, but an object literal must add them.',
  'more cases': 'A union of codes or modes has gained a case. A `switch` without a default must add it.',
  'wider option': 'An option accepts more. A program that reads the option back must handle that.',
  'error text': "The text in the compiler's message for a rejected type has changed.",
  'parsed CRL': 'The TLS options of `Env.net` take a parsed revocation list instead of its bytes.',
} as const;

export const acceptedChanges: readonly AcceptedChange[] = [
  { until: 'cbb3d05', reason: 'more members', checks: ['build Held', 'build Engine'] },
  { until: 'cbb3d05', reason: 'more cases', checks: ['read ServerErrorCode'] },
  { until: 'cbb3d05', reason: 'wider option', checks: ['read WatchOptions.onCreated'] },

  {
    until: '53872517',
    reason: 'more members',
    checks: [
      ...['build Client', 'build Queue', 'write Store.queue'],
      ...['build EngineStats', 'build Keyspace', 'build Peek', 'build StoreSummary'],
    ],
  },
  { until: '53872517', reason: 'more fields', checks: ['build etcdserverpb.StatusResponse'] },
  { until: '53872517', reason: 'more cases', checks: ['read AutoCompaction'] },
  { until: '53872517', reason: 'wider option', checks: ['read ConnectOptions.tls', 'read SetOptions.ttl', 'read UpdateOptions.ttl'] },
  { until: '53872517', reason: 'error text', checks: ['read Json', 'write Json'] },
  { until: '53872517', reason: 'parsed CRL', checks: ['read Env.net', 'write Env.net'] },

  // A stub of `rateLimit` may still omit `resetAfterMs` (tests/released/typed-api.ts).
  { until: 'ac9578ca', reason: 'more members', checks: ['build RateLimit', 'build KeyIterator'] },
  {
    until: 'ac9578ca',
    reason: 'more fields',
    checks: [
      ...['read quotapb.ListQuotasRequest', 'write quotapb.ListQuotasRequest', 'build quotapb.ListQuotasResponse'],
      ...['build quotapb.QuotaSettings', 'build quotapb.RateLimit'],
    ],
  },
  { until: 'ac9578ca', reason: 'wider option', checks: ['read SendOptions.delay'] },

  { until: 'd720c1df', reason: 'more cases', checks: ['read KvErrorReason'] },

  { until: '949cfac7', reason: 'wider option', checks: ['read IndexKey'] },
];
