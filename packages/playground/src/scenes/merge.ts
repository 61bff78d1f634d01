// Lesson: history compaction makes old revisions obsolete, and LSM compaction then reclaims their disk space.
//
// The file is named after the lesson's link, `#merge`, because find-scene.ts locates it by that name.
import type { Lesson } from './lesson.ts';

export const compaction: Lesson = {
  name: 'merge',
  title: 'Compaction',
  question: 'When is the disk space of old values reclaimed?',
  description:
    'Clients overwrite the same few keys repeatedly. Every old value remains readable at its revision until the history is compacted, which happens here at 5 s.',
  answer:
    'When an LSM compaction rewrites the SSTables. History compaction only marks old revisions as obsolete. The next LSM compaction drops them, and level 6 shrinks to less than a fifth of its size. Before the history is compacted, an LSM compaction has to keep every revision and can only merge them into sorted order.',
  scene: {
    setting: { seed: 3, members: 1, clients: 2, thinkMs: 20, valueBytes: 200, memtableBytes: 16_384 },
    faults: [{ kind: 'compact', atMs: 5000 }],
  },
  fromMs: 4980,
  closeUps: [{ title: 'Old values are dropped', fromMs: 4990, toMs: 5100 }],
  speed: 0.01,
  showsStorage: true,
};
