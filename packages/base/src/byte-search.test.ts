import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ByteSearch, seededRandom, utf8 } from './index.ts';

test('ByteSearch agrees with String.prototype.includes', () => {
  const random = seededRandom(7);
  const letters = (maxLength: number): string => Array.from({ length: random.below(maxLength) }, () => 'abAB'[random.below(4)]).join('');
  for (let round = 0; round < 400; round++) {
    const [needle, haystack, start] = [letters(6), letters(20), random.below(4)];
    const expected = haystack.slice(start).includes(needle);
    assert.equal(new ByteSearch(utf8(needle)).occursIn(utf8(haystack), start), expected, `${needle} in ${haystack} from ${start}`);
    const folded = haystack.slice(start).toLowerCase().includes(needle.toLowerCase());
    assert.equal(
      new ByteSearch(utf8(needle), true).occursIn(utf8(haystack), start),
      folded,
      `${needle} in ${haystack} from ${start}, ignoring case`,
    );
  }
});

test('ByteSearch ignores the case of letters beyond ASCII, and leaves other bytes alone', () => {
  const finds = (needle: string, haystack: string, start = 0): boolean =>
    new ByteSearch(utf8(needle), true).occursIn(utf8(haystack), start);
  assert.deepEqual([finds('MÜLLER', 'Frau Müller'), finds('müller', 'MÜLLER'), finds('ΟΔΟΣ', 'οδοσήμανση')], [true, true, true]);
  assert.deepEqual([finds('MÜLLER', 'Muller'), finds('MÜLLER', 'Müller', 1)], [false, false]);
  assert.equal(new ByteSearch(utf8('Ü')).occursIn(utf8('ü')), false);
  assert.equal(new ByteSearch(Uint8Array.of(0xc3, 0xbc, 0xff), true).occursIn(Uint8Array.of(0xc3, 0xbc, 0xfe)), false);
});
