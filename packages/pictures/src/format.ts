// Formats numbers, durations, sizes and lists for display.

/** A narrow no-break space. */
const THOUSANDS_SEPARATOR = '\u202f';
/** From this value on, a number with one decimal would round to 10.0, so it is shown without a decimal. */
const ONE_DECIMAL_BELOW = 9.95;
/** From this value on, a size would round to 1024, so it is shown in the next unit. */
const NEXT_UNIT_FROM = 1_023.5;

/** Formats 12310 as "12 310". Fractional values below 10 keep one decimal. */
export function formatNumber(value: number): string {
  const plain = value < ONE_DECIMAL_BELOW && !Number.isInteger(value) ? value.toFixed(1) : String(Math.round(value));
  // The pattern matches each position inside the number that is followed by a multiple of three digits.
  return plain.replace(/\B(?=(\d{3})+$)/g, THOUSANDS_SEPARATOR);
}

export type Measure = readonly [value: string, unit: string];

/** Formats a duration in a suitable unit: 0.6 ms, 41 s, 12 min, 3 h or 9 days. */
export function formatDuration(ms: number): Measure {
  if (ms < 1_000) return [formatNumber(ms), 'ms'];
  const seconds = ms / 1_000;
  if (seconds < ONE_DECIMAL_BELOW) return [seconds.toFixed(1), 's'];
  // Minutes, hours and days are each used from two of them on.
  if (seconds < 120) return [formatNumber(seconds), 's'];
  if (seconds < 7_200) return [formatNumber(seconds / 60), 'min'];
  if (seconds < 172_800) return [formatNumber(seconds / 3_600), 'h'];
  return [formatNumber(seconds / 86_400), 'days'];
}

/** Formats a size in the binary units in which users type limits, such as 256 MiB or 1.5 GiB. */
export function formatBytes(bytes: number): Measure {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let value = bytes;
  let unit = 0;
  while (value >= NEXT_UNIT_FROM && unit < units.length - 1) {
    value /= 1_024;
    unit++;
  }
  return [unit === 0 ? String(value) : value < ONE_DECIMAL_BELOW ? value.toFixed(1) : String(Math.round(value)), units[unit] ?? ''];
}

export function measureText([value, unit]: Measure): string {
  return `${value} ${unit}`;
}

/** Joins names as "n1", "n1 and n2" or "n1, n2 and n3". */
export function formatList(names: readonly string[], conjunction = 'and'): string {
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} ${conjunction} ${names.at(-1)}`;
}
