// The tables of the `clients` benchmark: the figures of one failure, and the verdicts of all.
import { serversOf } from '../../lib/comparison.mjs';
import { formatTable } from '../../lib/report.mjs';
import { cellNames, verdictOf, worseCells } from './verdict.mjs';

/** @typedef {import('./verdict.mjs').Round} Round */

const HARMS = {
  failedCalls: 'failed calls',
  missedEvents: 'missed events',
  lostLeases: 'lost leases',
  demotions: 'demotions',
  endedStreams: 'ended streams',
};

const isHarmed = (rounds, cell, servers = serversOf(rounds)) =>
  rounds.some((round) => servers.some((server) => Object.keys(HARMS).some((figure) => round[server][cell][figure] > 0)));

/**
 * Lists each round's figures for the cells that lost anything, and the errors of those that are worse. If only one
 * server ran, it lists the errors of all of them.
 *
 * @param {string} failure
 * @param {Round[]} rounds
 */
export function formatFailure(failure, rounds) {
  const servers = serversOf(rounds);
  const harmed = cellNames(rounds).filter((cell) => isHarmed(rounds, cell));
  const title = `${failure} (${servers.join(' / ')}): ${cellNames(rounds).length - harmed.length} of ${cellNames(rounds).length} cells lost nothing.`;
  if (harmed.length === 0) return title;
  const columns = { calls: 'calls', ...HARMS };
  const figures = (cell, figure) => servers.map((server) => rounds.map((round) => round[server][cell][figure]).join()).join(' / ');
  const row = (cell) => [cell, ...Object.keys(columns).map((figure) => figures(cell, figure)), verdictOf(rounds, cell) ?? '–'];
  const table = formatTable(['client:endpoints', ...Object.values(columns), 'verdict'], harmed.map(row));
  const errors = (servers.length === 1 ? harmed : worseCells(rounds)).flatMap((cell) =>
    servers.flatMap((server) => {
      const sample = rounds.map((round) => Object.entries(round[server][cell].errors)).findLast((each) => each.length > 0) ?? [];
      return sample.map(([text, count]) => `- ${cell} on ${server}, ${count} × \`${text.replaceAll('`', "'")}\``);
    }),
  );
  return [title, table, errors.join('\n')].filter(Boolean).join('\n\n');
}

/**
 * Shows one word for each cell, followed by the figures of the failures in which one is worse.
 *
 * @param {Record<string, Round[]>} roundsByFailure
 */
export function formatMatrix(roundsByFailure) {
  const failures = Object.entries(roundsByFailure);
  const cells = [...new Set(failures.flatMap(([, rounds]) => cellNames(rounds)))];
  const word = (rounds, cell) => {
    if (!cellNames(rounds).includes(cell)) return '–';
    const verdict = verdictOf(rounds, cell);
    if (verdict === 'worse') return 'WORSE';
    return isHarmed(rounds, cell, [serversOf(rounds)[0]]) ? (verdict ?? 'harmed') : 'ok';
  };
  const tables = ['follower', 'leader'].flatMap((role) => {
    const ofRole = failures.filter(([name]) => name.endsWith(role));
    const rows = cells.map((cell) => [cell, ...ofRole.map(([, rounds]) => word(rounds, cell))]);
    return ofRole.length === 0 ? [] : [formatTable([role, ...ofRole.map(([name]) => name.split('-')[0])], rows)];
  });
  const legend =
    'A row is a client and its number of endpoints. `ok` lost nothing, and the other words compare its losses with those on etcd.';
  const details = failures.filter(([, rounds]) => worseCells(rounds).length > 0).map(([name, rounds]) => formatFailure(name, rounds));
  return [...tables, legend, ...details].join('\n\n');
}
