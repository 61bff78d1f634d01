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

/** The two-sided 95% quantiles of Student's t for 1 to 9 degrees of freedom. The last one errs on the wide side for more. */
const T_95 = [12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26];

/** Returns the geometric mean of independent ratios, and its 95% confidence interval. With one ratio, the bounds are NaN. */
export function meanRatio(ratios) {
  const logs = ratios.map(Math.log);
  const mean = sum(logs) / logs.length;
  const freedom = logs.length - 1;
  const error = T_95[Math.min(freedom, T_95.length) - 1] * Math.sqrt(sum(logs.map((log) => (log - mean) ** 2)) / freedom / logs.length);
  return { mean: Math.exp(mean), low: Math.exp(mean - error), high: Math.exp(mean + error) };
}
