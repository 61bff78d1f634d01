// Lesson: a watcher's member is killed, and the history is compacted before the watcher reconnects.
import { ENDLESS_MS } from '@distrokv/sim';
import type { Lesson } from './lesson.ts';

export const watch: Lesson = {
  name: 'watch',
  title: 'Resuming a watch',
  question: 'Did the watcher miss any events, and how would it know?',
  description:
    'The last row is a client that watches all keys through n2. That member is killed, and the history is compacted before the watcher reconnects to another member.',
  answer:
    'It missed some, and the server reports that. A watcher resumes from the revision after the last one that it received. That revision has been compacted, so the member cancels the watch and returns the oldest revision that is still available. Without the compaction, the watcher would have received every event that it missed.',
  scene: {
    setting: { seed: 3, members: 3, clients: 2, thinkMs: 60, isWatched: true },
    faults: [
      { kind: 'kill', machine: 1, downMs: ENDLESS_MS, atMs: 2312 },
      { kind: 'compact', atMs: 2462 },
    ],
  },
  fromMs: 2118,
  closeUps: [
    { title: 'n2 is killed', fromMs: 2290, toMs: 2360 },
    { title: 'The watch is canceled', fromMs: 2457, toMs: 2567 },
  ],
  speed: 0.11,
};
