// Shrinks source maps from one mapping per token to one per source line. A line is enough for a stack trace, and full
// maps would be larger than the code.
import { decode, encode } from '@jridgewell/sourcemap-codec';

/** Takes and returns a source map as JSON text. */
export function thinMap(text) {
  const map = JSON.parse(text);
  return JSON.stringify({ ...map, names: [], mappings: encode(decode(map.mappings).map(thinLine)) });
}

/** A segment holds a generated column and, if the code has an origin, its source file, line, column and perhaps a name. */
function thinLine(segments) {
  const mapped = segments.filter((segment) => segment.length >= 4);
  return mapped
    .filter(([, file, line], i) => file !== mapped[i - 1]?.[1] || line !== mapped[i - 1][2])
    .map((segment) => segment.slice(0, 4));
}
