// Lesson: a key has a five-second lease, and the leader is killed after four seconds.
import { ENDLESS_MS } from '@distrokv/sim';
import type { Lesson } from './lesson.ts';

export const lease: Lesson = {
  name: 'lease',
  title: 'Lease expiry during failover',
  question: 'The leader fails. Does the lease expire early or late?',
  description:
    'A client has put a key with a 5-second lease and keeps polling it. The leader tracks lease time, and it is killed after 4 seconds.',
  answer:
    'Late. Lease time advances only through ticks that the leader replicates in the Raft log, and a new leader resumes from the last committed tick, so a lease never expires early. Here the key lives for about 10 seconds. Lease time stands still until there is a new leader, and for one more second in which clients can find it and renew. The new leader also adds a safety margin, because it does not know exactly when the lease was last renewed.',
  scene: {
    setting: { seed: 1, members: 3, clients: 0, guest: { comesMs: 2000, ttlSeconds: 5 } },
    faults: [{ kind: 'kill', machine: 2, downMs: ENDLESS_MS, atMs: 6000 }],
  },
  fromMs: 2500,
  closeUps: [
    { title: 'n3 is killed', fromMs: 5950, toMs: 6030 },
    { title: 'n1 takes over', fromMs: 7168, toMs: 7236 },
    { title: 'The key is gone', fromMs: 12132, toMs: 12172 },
  ],
  speed: 1.5,
};
