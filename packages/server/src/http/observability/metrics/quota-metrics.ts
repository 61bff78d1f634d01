// Metrics of quotas per prefix and of the limits of users.
import { utf8 } from '@distrokv/base';
import type { Store } from '@distrokv/mvcc';
import type { quotapb } from '@distrokv/proto';
import { type Metric, type Sample, counter, gauge } from '../../../common/metrics-format.ts';
import { labelText } from './usage-metrics.ts';

/** Only this many quotas have series of their own: those that are closest to a limit, which an alert must see. */
const MAX_LABELED_QUOTAS = 50;

export function* quotaMetrics({ quotas, counts }: Store, rateLimited: number): Iterable<Metric> {
  yield gauge('distrokv_quotas', 'Number of prefixes that have a quota.', quotas.size);
  yield counter('distrokv_quota_rejections_total', 'Total number of writes rejected by the quota of a prefix.', counts.quotaRejections);
  yield counter('distrokv_rate_limited_requests_total', 'Total number of requests refused by the rate limit of a user.', rateLimited);
}

/** The metrics whose labels name prefixes or users, which not every scraper may see. */
export function* quotaUsageMetrics({ quotas, counts }: Store): Iterable<Metric> {
  yield counter(
    'distrokv_prefix_rejections_total',
    'Total number of writes rejected by a quota, by prefix and limit.',
    counts.prefixRejections.list().map(({ tenant, limit, count }) => [count, { prefix: labelText(Buffer.from(tenant, 'latin1')), limit }]),
  );
  yield counter(
    'distrokv_user_rejections_total',
    'Total number of requests rejected by a limit of their user, by user and limit.',
    counts.userRejections.list().map(({ tenant, limit, count }) => [count, { user: labelText(utf8(tenant)), limit }]),
  );
  const fullest = quotas
    .list()
    .sort((a, b) => usedFraction(b) - usedFraction(a))
    .slice(0, MAX_LABELED_QUOTAS);
  const samples = (field: 'usedBytes' | 'usedKeys' | 'maxBytes' | 'maxKeys'): Sample[] =>
    fullest.map((quota) => [quota[field], { prefix: labelText(quota.prefix) }]);
  const isLimit = ([value]: Sample): boolean => value !== 0;
  yield gauge('distrokv_quota_used_bytes', 'Bytes of the live keys and values under a prefix that has a quota.', samples('usedBytes'));
  yield gauge('distrokv_quota_limit_bytes', 'Limit on the live bytes under a prefix.', samples('maxBytes').filter(isLimit));
  yield gauge('distrokv_quota_used_keys', 'Number of live keys under a prefix that has a quota.', samples('usedKeys'));
  yield gauge('distrokv_quota_limit_keys', 'Limit on the number of live keys under a prefix.', samples('maxKeys').filter(isLimit));
}

function usedFraction({ usedBytes, maxBytes, usedKeys, maxKeys }: quotapb.Quota): number {
  return Math.max(maxBytes === 0 ? 0 : usedBytes / maxBytes, maxKeys === 0 ? 0 : usedKeys / maxKeys);
}
