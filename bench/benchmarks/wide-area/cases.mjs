// The networks of the wide-area benchmark. `link` takes the indexes of two members, of which 0 leads. `lines` maps each
// figure to the label of its line in the table.

export const LARGE_PUT_BYTES = 1_500_000;

const latencyLines = (members) =>
  Object.fromEntries(
    ['Put', 'Read'].flatMap((request) =>
      Object.entries(members).map(([i, member]) => [`${request.toLowerCase()}${i}`, `${request} on ${member} (ms)`]),
    ),
  );

/** Members are in three regions, of which the first two are close to each other. */
const regions = (regionOf) => (from, to) => {
  const [a, b] = [regionOf[from], regionOf[to]];
  return { roundTripMs: a === b ? 1 : a + b === 1 ? 30 : 150, loss: 0.01 };
};

export const CASES = {
  three: {
    kind: 'latency',
    size: 3,
    link: regions([0, 1, 2]),
    lines: latencyLines({ 0: 'the leader of three', 1: 'a follower at 30 ms', 2: 'a follower at 150 ms' }),
  },
  five: {
    kind: 'latency',
    size: 5,
    link: regions([0, 1, 2, 2, 2]),
    lines: latencyLines({ 0: 'the leader of five', 1: 'its follower at 30 ms', 2: 'one of three at 150 ms' }),
  },
  thin: {
    kind: 'elections',
    size: 3,
    bursts: 4,
    link: () => ({ roundTripMs: 20, mbitPerSecond: 8 }),
    lines: { elections: 'Elections at 8 Mbit/s', failures: 'Failed puts at 8 Mbit/s' },
  },
  lossy: {
    kind: 'elections',
    size: 3,
    bursts: 4,
    link: () => ({ roundTripMs: 150, mbitPerSecond: 100, loss: 0.01 }),
    lines: { elections: 'Elections at 150 ms with 1% loss', failures: 'Failed puts at 150 ms with 1% loss' },
  },
  snapshot: {
    kind: 'snapshot',
    size: 2,
    link: () => ({ roundTripMs: 150, mbitPerSecond: 1000 }),
    lines: { seconds: 'A new member at 150 ms serves after (s)' },
  },
};
