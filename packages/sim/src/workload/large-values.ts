// Makes some of the values in a script larger than a block, an HTTP/2 frame and a small memtable.
import type { Random } from '@distrokv/base';
import type { Script } from './scripts.ts';

export const MAX_LARGE_VALUE_BYTES = 24_000;
const CHANCE = 0.15;

export function withLargeValues(random: Random, script: Script): Script {
  return script.map((action) => {
    const { operation } = action;
    if (operation.kind !== 'step' || operation.step.kind !== 'put' || !random.chance(CHANCE)) return action;
    // Random digits keep the value from being compressed. A word is a 32-bit number in base 36, which has at most 7 digits.
    // Traces omit the text between « and ».
    const words = random.between(1000, MAX_LARGE_VALUE_BYTES) / 7;
    const value = `${operation.step.value}«${Array.from({ length: words }, () => random.uint32().toString(36)).join('')}»`;
    return { ...action, operation: { ...operation, step: { ...operation.step, value } } };
  });
}
