// The workloads of the `workloads` benchmark. Each is a job for go-client/, whose main.go describes the fields.
const KIB = 1024;

const defaults = { callers: 64, keys: 10_000, valueBytes: 4 * KIB, versions: 1 };
/** Gets, compare-and-swap updates and lists, with one watch per API server. */
export const kubernetes = { ...defaults, operation: 'kubernetes', watches: 3, prevKv: true };
const large = { ...defaults, callers: 16, valueBytes: 100 * KIB };
const scan = { ...defaults, callers: 4, hasWriter: true };
const aged = { ...scan, keys: 3000, valueBytes: 8 * KIB, versions: 10 };

/** `beside` changes the job for a second process, which loads the first member meanwhile. */
export const workloads = {
  kubernetes,
  'put-4k': { ...defaults, operation: 'put' },
  'put-100k': { ...large, operation: 'put', keys: 500 },
  'put-lone': { ...defaults, operation: 'put', callers: 1, keys: 1000, valueBytes: KIB },
  'get-4k': { ...defaults, operation: 'get' },
  'get-100k': { ...large, operation: 'get', keys: 1000 },
  list: { ...scan, operation: 'list', keys: 20_000, valueBytes: 2 * KIB },
  'list-aged': { ...aged, operation: 'list' },
  'count-aged': { ...aged, operation: 'count' },
  'queue-aged': { ...scan, operation: 'queue-head', keys: 50_000, valueBytes: KIB / 2 },
  fanout: { ...defaults, operation: 'put', callers: 8, keys: 1000, valueBytes: KIB, watches: 100 },
  leases: { ...defaults, operation: 'renew', versions: 0 },
  lock: { ...defaults, operation: 'lock', callers: 16, versions: 0 },
  neighbor: { ...defaults, operation: 'put', callers: 1, keys: 1000, neighbors: 1000 },
  'neighbor-lists': {
    ...defaults,
    operation: 'put',
    callers: 1,
    keys: 2000,
    valueBytes: 10_000,
    beside: { operation: 'list', callers: 16, connections: 16 },
  },
};

export const descriptions = {
  kubernetes: '64 callers get, update and list objects of 4 KiB, under three watches',
  'put-4k': '64 callers put 4 KiB',
  'put-100k': '16 callers put 100 KiB',
  'put-lone': 'One caller puts 1 KiB',
  'get-4k': '64 callers get 4 KiB',
  'get-100k': '16 callers get 100 KiB',
  list: 'Four callers list pages of 500 keys',
  'list-aged': 'Four callers list pages of 500 keys that have ten versions each',
  'count-aged': 'Four callers count 3,000 keys that have ten versions each',
  'queue-aged': 'Four callers read the first key after 50,000 deleted ones',
  fanout: 'Eight callers put a key that 100 watches receive',
  leases: '64 callers renew leases',
  lock: '16 callers contend for one lock',
  neighbor: 'One caller puts, beside a client with 1,000 puts in flight',
  'neighbor-lists': 'One caller puts, beside 16 clients that list 5 MB each',
};
