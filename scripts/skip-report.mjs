// Summarizes the skipped tests at the end of `npm test`, with what to install so that they run, and decides which
// skips fail a run with `--no-skips`. The default export is a reporter for `node --test`.

/** The only skip reasons that CI accepts. No installation can make these tests run there. */
const EXPECTED_SKIPS = new Set([
  // The conformance case runs against DistroKV, and only its control run against etcd is skipped.
  'intentional difference from etcd',
  // CI runs as root in order to mount file systems, and permission bits do not apply to root.
  'root can list any directory',
  // The test of the deployment pages needs /usr/bin/node, iproute2 and overlayfs, which the hosted container lacks.
  'this host cannot overlay its root with a system-wide Node',
  // The hosted workflow has no copy of the third-party test vectors, and says so. Missing vectors have another reason.
  'DISTROKV_TEST_VECTORS is none',
]);

/** Writes the name and reason of each skipped test as one line of JSON. */
export default async function* reportSkips(events) {
  for await (const { type, data } of events)
    if (type === 'test:pass' && data.skip !== undefined && data.skip !== false)
      yield `${JSON.stringify({ name: data.name, reason: typeof data.skip === 'string' ? data.skip : 'no reason given' })}\n`;
}

function parseReport(report) {
  return report
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line));
}

/** The text after a reason's first colon or line break is detail, which may differ from test to test. */
const withoutDetail = (reason) => reason.split(/: |\n/)[0];

/** Returns a line with the name and reason of each test in the reporter's output that CI must not skip. */
export function unexpectedSkips(report) {
  return parseReport(report)
    .filter(({ reason }) => !EXPECTED_SKIPS.has(withoutDetail(reason)))
    .map(({ name, reason }) => `${name}: ${reason}`);
}

/** Turns the reporter's output into summary lines, one for each reason. Those that ask for an install come last. */
export function summarizeSkips(report) {
  const reasons = parseReport(report).map(({ reason }) => withoutDetail(reason));
  if (reasons.length === 0) return ['no test was skipped'];
  const counts = new Map();
  for (const reason of reasons.sort()) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  const section = (title, isInstall) => {
    const rows = [...counts].filter(([reason]) => reason.startsWith('install ') === isInstall);
    return rows.length === 0 ? [] : [title, ...rows.map(([reason, count]) => `${String(count).padStart(6)}  ${reason}`)];
  };
  return [
    ...section('tests skipped because they do not apply here:', false),
    ...section('tests skipped until a program is installed:', true),
  ];
}
