// The rows for the calls that a store adds to a space: locks, elections, semaphores, `once`, rate limits, snapshots and `close`.
//
// A row tells the sweep how to make one call, and how to judge it. space-rows.ts explains one in full. `kv` is the store that
// meets the failure, `other` one that does not, and `mark(i)` a text that only call `i` writes.
import { KvError, type Lead, type Lock, type LockOptions, type Space, type Store } from '@distrokv/kv';
import { Violation } from '../violation.ts';
import { APP, type Row, type RowsOf, type Scene, counterAt, expect, mark, marksUnder } from './row.ts';

const NAME = `${APP}name`;
/** Longer than a failure lasts. */
const TTL = '30s';

/** Each call acquires, works for a moment and releases. At most `size` may hold at once. */
function hold(acquire: (kv: Store, options: LockOptions) => Promise<Lock>, size: number): Row {
  return {
    kind: 'wait',
    errors: ['lost'],
    takesLeases: true,
    async prepare({ kv, call, sleep }) {
      const holders = new Set<Lock>();
      return async () => {
        const held = await acquire(kv, { ttl: TTL, ...call });
        if ([...holders.add(held)].filter(({ signal }) => !signal.aborted).length > size) throw new Violation('sweep', 'too many holders');
        await sleep(2);
        holders.delete(held);
        held.release().catch(() => undefined);
      };
    },
  };
}

/** Another process holds the lock or the only slot, so each call must end with `busy`, or with an error within `wait` and a timeout. */
function tryFor(acquire: (kv: Store, options: LockOptions) => Promise<Lock>): Row {
  return {
    variant: 'with a limit on its wait',
    kind: 'write',
    errors: ['busy', 'lost', 'no-answer'],
    takesLeases: true,
    timeouts: 1.3,
    async prepare({ kv, other, call }) {
      const held = await acquire(other, {});
      // An acquisition that succeeds fails this check, because a lock never equals a number.
      return async () => expect(await acquire(kv, { ttl: TTL, wait: '1s', ...call }), held.fence);
    },
  };
}

/** Returns a row that spends `cost` of a rate limit. With a cost other than 1, the call reads before it writes. */
function spend(cost: number): Row {
  return {
    kind: 'write',
    effects: (changes) => counterAt('name')(changes) / cost,
    prepare:
      async ({ kv, call }) =>
      async () =>
        expect((await kv.rateLimit(NAME, { limit: 1000, window: '1h', cost, ...call })).allowed, true),
  };
}

const lock = (kv: Store, options: LockOptions): Promise<Lock> => kv.lock(NAME, options);
const slot = (kv: Store, options: LockOptions): Promise<Lock> => kv.semaphore(NAME, 1, options);

export const STORE_ROWS: RowsOf<Store, keyof Space<string> | 'queue' | 'sync'> = {
  lock: [hold(lock, 1), tryFor(lock)],
  elect: [hold((kv, options) => kv.elect(NAME, 'value', options), 1)],
  semaphore: [hold((kv, options) => kv.semaphore(NAME, 3, options), 3), tryFor(slot)],
  observe: [
    {
      kind: 'wait',
      async prepare({ kv, other, call }) {
        const leader = await other.elect(NAME, 'value');
        return async () => {
          for await (const value of kv.observe(NAME, call)) return expect([value, leader.fence > 0], ['value', true]);
        };
      },
    },
  ],
  once: [
    {
      kind: 'wait',
      errors: ['lost'],
      takesLeases: true,
      async prepare({ kv, call, mayRollBack }) {
        // The job may run once, and once more for each doubt: a restore, or a call that has failed after running it.
        let runs = 0;
        let doubts = Number(mayRollBack);
        return async () => {
          let hasRun = false;
          const job = async (): Promise<void> => {
            hasRun = true;
            if (++runs > doubts + 1) throw new Violation('sweep', 'the job ran again although no call had failed after running it');
          };
          await kv.once(NAME, job, { keep: '1h', ...call }).then(
            (ran) => expect(ran, hasRun),
            (error: unknown) => {
              if (hasRun && error instanceof KvError) {
                doubts++;
                expect(error.maybeApplied, true);
              }
              throw error;
            },
          );
        };
      },
    },
  ],
  rateLimit: [spend(1), { ...spend(2), variant: 'with a cost' }],
  saveSnapshot: [
    {
      kind: 'wait',
      needsRoot: true,
      errors: ['no-answer', 'unreachable'],
      prepare:
        async ({ kv, call, directory = '' }) =>
        () =>
          kv.saveSnapshot(`${directory}/snapshot.db`, call),
    },
  ],
  purge: [
    {
      kind: 'wait',
      needsRoot: true,
      needsDistroKv: true,
      discardsHistory: true,
      pollMs: 250,
      errors: ['refused', 'unsupported', 'no-answer', 'unreachable', 'unknown-outcome'],
      async prepare({ kv, other, call, mayRollBack }) {
        const at = await other.set(`${APP}erased`, 'value');
        await other.delete(`${APP}erased`);
        return async () => {
          await kv.purge(call);
          // The read may meet the failure too.
          if (!mayRollBack) expect(await other.get(`${APP}erased`, { at, ...call }).catch(() => undefined), undefined);
        };
      },
    },
  ],
  close: [
    {
      kind: 'write',
      isInvisible: true,
      isUncancellable: true,
      async prepare({ kv }) {
        const leadership = await kv.elect(NAME, '');
        return () => kv.close({ timeout: '1s' }).then(() => expect(leadership.signal.aborted, true));
      },
    },
  ],
};

function asLeader(run: (leadership: Lead, i: number) => Promise<unknown>, more: Partial<Row>): Row {
  const prepare = async ({ kv, own }: Scene): ReturnType<Row['prepare']> => {
    const leadership = own(await kv.elect(NAME, '', { ttl: TTL }));
    return (i) => run(leadership, i);
  };
  return { kind: 'write', isUncancellable: true, prepare, ...more };
}

export const LEAD_ROWS: RowsOf<Lead> = {
  release: [
    asLeader((leadership) => leadership.release(), {
      // However many calls there are, the key is deleted once.
      effects: (changes) => (changes.some(({ value }) => value === undefined) ? 1 : 0),
      isOverwritten: true,
    }),
  ],
  proclaim: [
    asLeader((leadership, i) => leadership.proclaim(mark(i)), {
      effects: marksUnder('name/'),
      isOrdered: true,
      isUnnumbered: true,
      errors: ['lost'],
    }),
  ],
};
