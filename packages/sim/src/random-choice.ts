// Helpers that pick from and shuffle lists with a seeded random number generator.
import { type Random, crc32Pure, utf8 } from '@distrokv/base';

export function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.below(from.length)] as T;
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const out = [...items];
  for (let i = out.length - 1; i > 0; i--) {
    const j = random.below(i + 1);
    [out[i], out[j]] = [out[j] as T, out[i] as T];
  }
  return out;
}

/** Returns a number that depends only on a name and a seed, so that a new row of a sweep changes nothing for the others. */
export function hashOf(name: string, seed: number): number {
  return crc32Pure(utf8(name), seed) >>> 0;
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}
