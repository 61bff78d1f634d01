// Mutations that only a long or thin link exposes. See scenarios/wide-area.ts.
import type { Mutation } from './mutation-types.ts';

export const networkMutations: readonly Mutation[] = [
  {
    name: 'network: heartbeats queue behind appends',
    file: 'server/dist/consensus/peers/control-link.js',
    find: '!isControl(message)',
    replace: 'true',
    scenario: 'wide-area',
  },
  {
    name: 'network: a read index that takes over 500 ms is ignored',
    file: 'server/dist/consensus/replica/read-barrier.js',
    find: 'round.context === context',
    replace: 'round.context === context && this.#options.now() - round.requestedMs < 500',
    scenario: 'wide-area',
  },
];
