// The types that the files of the `breadth` benchmark share.

export type Pairs = [key: string, value: unknown][];
export type Call = (i: number) => unknown;
type Work = () => unknown;

/** What step.mjs is to do, and on which store. */
export interface Job {
  readonly store: string;
  readonly step: string;
  readonly directory: string;
  readonly packageDirectory: string;
  readonly keys: number;
  readonly ms: number;
  readonly cpu: boolean;
  /** Absent for an embedded store. A shared store's owner has no endpoint. */
  readonly server?: { readonly pid: number; readonly endpoint: string };
}

export interface Timer {
  once(work: Work): Promise<number>;
  each(call: Call, callers?: number): Promise<number>;
  settle(sampleMs: number): Promise<void>;
}

export type Context = Job & Timer & { readonly job: Job };
export type Measure = (store: Store, context: Context) => unknown;

export interface Space {
  get: (key: string) => Promise<{ length: number }>;
  set: (key: string, value: unknown) => unknown;
  setMany: (pairs: Pairs) => unknown;
}

export interface Invoices {
  setMany: (pairs: Pairs) => unknown;
  /** Reads a tenant's invoices in the order of their keys, and keeps those with this amount. */
  pageWith: (tenant: number, cents: number, limit: number) => Promise<unknown[]> | unknown[];
  sum: (tenant: number) => unknown;
}

/** Every operation that a row can need. A store has only some of them. */
export interface Store {
  isEmbedded: true;
  close: Work;

  get: (key: string) => unknown;
  getMany: (keys: string[]) => unknown;
  set: (key: string, value: unknown) => unknown;
  setMany: (pairs: Pairs) => unknown;
  count: (prefix?: string) => unknown;
  scan: (reverse: boolean) => AsyncIterable<unknown> | Iterable<unknown>;
  keys: () => AsyncIterable<unknown> | Iterable<unknown>;
  search: (text: string) => AsyncIterable<unknown> | Iterable<unknown>;
  page: (from: string, limit: number, reverse: boolean) => Promise<unknown[]> | unknown[];
  live: (lt: string) => Promise<{ size: number }> | { size: number };
  update: (key: string, change: (record: { balance: number }) => unknown) => unknown;
  /** Changes two records in one transaction. */
  updateBoth: (first: string, second: string, change: (record: { balance: number }) => unknown) => unknown;
  increment: (key: string) => unknown;
  clear: (gte: string) => unknown;
  purge: Work;
  space: (codec: 'bytes' | 'strict' | 'cbor', schema?: unknown) => Promise<Space> | Space;

  setExpiring: (pairs: Pairs, atMs: number) => unknown;
  /** Ends when the keys whose time has come are gone. */
  expire: Work;
  /** Returns a call that writes a key, and waits for all watchers. */
  fanOut: (watchers: number) => Promise<Call> | Call;
  lock: (name: string | number) => unknown;
  semaphore: (name: string, limit: number) => unknown;
  rateLimit: (name: string | number, limit: number) => unknown;
  sessions: Record<string, (id: string, session?: unknown) => unknown>;
  keyv: Work;
  unstorage: Work;

  send: (i: number, group: string) => unknown;
  jobCounts: Work;
  jobPage: (limit: number) => unknown;
  groupCounts: (group: string) => unknown;
  groupPage: (group: string, limit: number) => unknown;
  /** Ends when a new worker has a job, and returns the function that stops that worker. */
  firstJob: () => Promise<Work | undefined> | undefined;
  sendAt: (i: number, atMs: number) => unknown;
  workDelayed: (handler: () => void) => unknown;
  /** Returns a call that runs a job of three steps, and waits for its result. */
  workflows: () => Call;

  index: Work;
  verify: Work;
  find: (email: string) => unknown;
  setIndexed: (pairs: Pairs) => unknown;
  indexPage: (team: number, limit: number) => unknown;
  indexCount: (gte: number, lt: number) => unknown;
  indexClear: (team: number) => unknown;
  dropIndexes?: Work;
  rollBackIndexes: Work;
  invoices: () => Promise<Invoices> | Invoices;

  start: Work;
  startReadOnly: Work;
  command: (...args: string[]) => unknown;
  du: Work;
  saveSnapshot: Work;
  restoreSnapshot: Work;
  export: Work;
  createEmpty: Work;
  import: Work;
  backUp: Work;
  restoreBackup: Work;
}
