// Summary statistics. Medians and percentiles of no samples are NaN.

export const sum = (values) => values.reduce((total, value) => total + value, 0);

const ascending = (values) => Float64Array.from(values).sort();

/** Summarizes rounds. For an even count, it is the mean of the two middle values. */
export function median(values) {
  const sorted = ascending(values);
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
}

/** The median of a figure over rounds. It is NaN if a round lacks the figure, which a result file holds as null. */
export function medianOf(rounds, pick) {
  const values = rounds.map(pick);
  return values.every(Number.isFinite) ? median(values) : NaN;
}

/** Summarizes latencies. Each result is one of the samples; nothing is interpolated. */
export function percentiles(samples) {
  const sorted = ascending(samples);
  const at = (fraction) => sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * fraction))] ?? NaN;
  return { p50: at(0.5), p90: at(0.9), p99: at(0.99), p999: at(0.999), max: at(1) };
}
