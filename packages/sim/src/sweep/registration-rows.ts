// The rows for `register` and its handle.
//
// A row tells the sweep how to make one call, and how to judge it. space-rows.ts explains one in full. `kv` is the store that
// meets the failure, `other` one that does not, and `mark(i)` a text that only call `i` writes.
import { type KvError, type Registration, register } from '@distrokv/kv';
import { range } from '../random-choice.ts';
import { APP, type Row, type RowsOf, type Scene, mark, marksUnder, persist } from './row.ts';

const PREFIX = 'services/';
const POLL_MS = 1000;

const keyOf = (i: number): string => `${APP}${PREFIX}${i}`;
const registerAll = ({ kv, own, count }: Scene): Promise<Registration<string>[]> =>
  Promise.all(range(count).map(async (i) => own(await register(kv, keyOf(i), 'up'))));

/** A registration writes its value again when it has a new lease, or after a restore. */
const distinctMarks: Row['effects'] = (changes) => [...new Set(marksUnder(PREFIX)(changes))];

export const REGISTRATION_ROWS: RowsOf<Registration<string> & { register: typeof register }> = {
  register: [
    {
      kind: 'write',
      effects: distinctMarks,
      prepare:
        async ({ kv, call, own }) =>
        async (i) =>
          void own(await register(kv, keyOf(i), mark(i), call)),
    },
    {
      variant: 'after its key was deleted',
      kind: 'background',
      async prepare(scene) {
        const { kv, other, sleep } = scene;
        await registerAll(scene);
        await other.clear({ prefix: APP + PREFIX });
        let probe: Promise<unknown> | undefined;
        // A registration never gives up, so only another call shows that the failure is final.
        const throwIfFinal = (error: KvError): void => {
          if (['closed', 'stopped', 'permission-denied'].includes(error.reason ?? error.code)) throw error;
        };
        // Each call waits until the registration has written its key again. After 30 polls, the calls share one probe for a final
        // failure.
        return async (i) => {
          for (let polls = 0; (await persist(sleep, () => other.get(keyOf(i)))) !== 'up'; await sleep(POLL_MS))
            if (++polls > 30) await (probe ??= kv.get(APP).catch(throwIfFinal));
        };
      },
    },
  ],
  update: [
    {
      kind: 'write',
      effects: distinctMarks,
      isOrdered: true,
      isUncancellable: true,
      async prepare({ kv, own }) {
        const registration = own(await register(kv, keyOf(0), 'up'));
        return (i) => registration.update(mark(i));
      },
    },
  ],
  release: [
    {
      kind: 'write',
      effects: (changes) => changes.filter(({ value }) => value === undefined).length,
      // After a restore, a key is deleted in both clusters.
      isOverwritten: true,
      isUncancellable: true,
      async prepare(scene) {
        const registrations = await registerAll(scene);
        return async (i) => registrations[i]?.release();
      },
    },
  ],
};
