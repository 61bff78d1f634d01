// Reduces a client's error texts to a sample that is small enough to print and to save.
const MOST_TEXTS = 6;
const MOST_CHARACTERS = 240;

/**
 * Counts the texts, apart from times, ports and IDs, and keeps the first few kinds. The end of a stream is always kept.
 *
 * @param {string[]} texts
 * @returns {Record<string, number>}
 */
export function sampleErrors(texts) {
  const generalize = (text) => text.replace(/0x[\da-f]+|(?<=127\.0\.0\.1:)\d+|\d{4,}|(?<![\d.])\d+\.\d+(?![\d.])/g, 'N');
  const kinds = [...Map.groupBy(texts, (text) => generalize(text).slice(0, MOST_CHARACTERS))];
  const kept = kinds.filter(([text], i) => i < MOST_TEXTS || text.startsWith('ended'));
  return Object.fromEntries(kept.map(([text, all]) => [text, all.length]));
}
