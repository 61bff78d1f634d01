// What a read-only dashboard may do. `distrokv dashboard --read-only` also checks this itself before it forwards a request,
// because the process that runs the store may be of an earlier release.

export const API_PREFIX = '/dashboard/v3/';
/** The gateway methods that a read-only dashboard may call. */
const readOnlyMethods: ReadonlySet<string> = new Set([
  'kv/range',
  'watch',
  'lease/leases',
  'lease/timetolive',
  'cluster/member/list',
  'maintenance/status',
  'auth/authenticate',
  'auth/status',
  'keys/expiries',
  'browse/list',
  'browse/count',
  'browse/search',
  'browse/author',
  'quota/list',
  'usage/prefixes',
  'usage/traffic',
]);

/** A request with this header is served as by a read-only dashboard. */
export const READ_ONLY_HEADER = 'x-distrokv-read-only';

/** Whether a request for this path of the dashboard may change something. */
export function isDashboardWrite(path: string): boolean {
  return path.startsWith(API_PREFIX) ? !readOnlyMethods.has(path.slice(API_PREFIX.length)) : path === '/dashboard/write';
}
