// The `du` command: the keys, live data and history of each folder under a prefix, beside its quota.
import { equalBytes } from '@distrokv/base';
import type { usage as pb } from '@distrokv/client';
import { type Globals, withClient } from '../client/globals.ts';
import type { Host } from '../host.ts';
import { sizeText } from '../output/size.ts';
import type { OutputRecord } from '../output/record.ts';
import { type LevelFlags, explainUnsupported, nameText, parseLevel, shorten, tabSeparated } from './level.ts';

type Quota = pb.PrefixesResponse['quotas'][number];

/**
 * A `folder` is a prefix up to the next delimiter. `direct` sums the keys in no folder, and `other` the folders that are not listed. A
 * row of kind `quota` is a quota whose prefix has no other row. Its history is not measured.
 */
interface Row extends pb.PrefixUsage {
  readonly kind: 'folder' | 'direct' | 'other' | 'total' | 'quota';
  readonly quota: Quota | undefined;
}

const MAX_NAME_COLUMNS = 60;
const labels = { direct: '(keys in no folder)', other: '(other folders)', total: '(total)' } as const;

export async function runDu(host: Host, globals: Globals, prefixText: string, flags: LevelFlags): Promise<void> {
  const { prefix, ...options } = parseLevel(prefixText, flags, { fallback: 20, max: 1000 });
  const formatName = globals.format ?? (host.stdout.isTerminal ? 'table' : 'simple');
  await withClient(globals, formatName, async (client, format) => {
    const response = await client.prefixUsage(prefix, options).catch((error: unknown) => explainUnsupported(error, 'usage by prefix'));
    const rows = rowsOf(response);
    host.stdout.write(formatName === 'table' ? await table(rows, globals.hex) : format.record(record(response, rows, globals.hex)));
  });
}

function rowsOf({ folders, direct, other, total, quotas }: pb.PrefixesResponse): Row[] {
  const rowOf = (kind: Row['kind'], usage: pb.PrefixUsage): Row => {
    const hasQuota = kind === 'folder' || kind === 'total';
    return { ...usage, kind, quota: hasQuota ? quotas.find(({ prefix }) => equalBytes(prefix, usage.prefix)) : undefined };
  };
  const isEmpty = ({ liveBytes, historyBytes }: pb.PrefixUsage): boolean => liveBytes + historyBytes === 0;
  const rows = folders.map((folder) => rowOf('folder', folder));
  if (direct !== undefined && !isEmpty(direct)) rows.push(rowOf('direct', direct));
  // An estimate of zero still says that the list of folders may be incomplete.
  if (other !== undefined && (!isEmpty(other) || other.liveEstimated)) rows.push(rowOf('other', other));
  if (total !== undefined) rows.push(rowOf('total', total));
  const shown = new Set(rows.map(({ quota }) => quota));
  for (const quota of quotas.filter((each) => !shown.has(each))) {
    const { prefix, usedKeys: keys, usedBytes: liveBytes, counting: liveEstimated } = quota;
    rows.push({ kind: 'quota', prefix, keys, liveBytes, historyBytes: 0, liveEstimated, historyEstimated: false, quota });
  }
  return rows;
}

async function table(rows: readonly Row[], hex: boolean): Promise<string> {
  const { renderTable } = await import('../output/table.ts');
  const hasQuotas = rows.some(({ quota }) => quota !== undefined);
  const marked = (text: string, isEstimate: boolean): string => (isEstimate ? `~${text}` : text);
  const alignedRight = (title: string, cellOf: (row: Row) => string): string[] => {
    const cells = rows.map(cellOf);
    const width = Math.max(title.length, ...cells.map(({ length }) => length));
    return [title, ...cells.map((cell) => cell.padStart(width))];
  };
  const nameOf = ({ kind, prefix }: Row): string => {
    const name = shorten(nameText(prefix, hex), MAX_NAME_COLUMNS);
    return kind === 'folder' ? name : kind === 'quota' ? `(quota on ${name === '' ? 'all keys' : name})` : labels[kind];
  };
  const columns = [
    ['PREFIX', ...rows.map(nameOf)],
    alignedRight('LIVE DATA', ({ liveBytes, liveEstimated }) => marked(sizeText(liveBytes), liveEstimated)),
    alignedRight('KEYS', ({ keys, liveEstimated }) => marked(countText(keys, liveEstimated), liveEstimated)),
    alignedRight('HISTORY', (row) => (row.kind === 'quota' ? '' : marked(sizeText(row.historyBytes), row.historyEstimated))),
    ...(hasQuotas ? [['QUOTA', ...rows.map(({ quota }) => (quota === undefined ? '' : quotaText(quota)))]] : []),
  ];
  const line = (i: number): string[] => columns.map((cells) => cells[i] ?? '');
  const note = rows.some(({ historyEstimated }) => historyEstimated) ? '~ marks an estimate from a sample.\n' : '';
  return (
    renderTable(
      line(0),
      rows.map((_, i) => line(i + 1)),
    ) + note
  );
}

/** An estimate gets three significant digits. */
function countText(count: number, isEstimate: boolean): string {
  return (isEstimate ? Number(count.toPrecision(3)) : count).toLocaleString('en-US');
}

function quotaText({ maxBytes, maxKeys, usedBytes, usedKeys, counting }: Quota): string {
  const share = (used: number, max: number, limit: string): string[] =>
    max === 0 ? [] : [`${Math.floor((100 * used) / max)}% of ${limit}`];
  const parts = [...share(usedBytes, maxBytes, sizeText(maxBytes)), ...share(usedKeys, maxKeys, `${countText(maxKeys, false)} keys`)];
  return [...(parts.length === 0 ? ['no limit'] : parts), ...(counting ? ['still counting'] : [])].join(', ');
}

function record({ header }: pb.PrefixesResponse, rows: readonly Row[], hex: boolean): OutputRecord {
  const lines = rows.map(({ kind, prefix, liveBytes, keys, historyBytes, liveEstimated, historyEstimated, quota }) => {
    const estimated = liveEstimated ? 'all' : historyEstimated ? 'history' : 'none';
    return [kind, liveBytes, keys, historyBytes, estimated, quota?.maxBytes ?? 0, quota?.maxKeys ?? 0, nameText(prefix, hex)];
  });
  const fields = rows.map(({ kind, prefix, liveBytes, keys, historyBytes, liveEstimated, historyEstimated, quota }) => [
    { name: 'Kind', json: 'kind', value: kind },
    { name: 'Prefix', json: 'prefix', value: prefix },
    { name: 'LiveBytes', json: 'live_bytes', value: liveBytes },
    { name: 'Keys', json: 'keys', value: keys },
    { name: 'HistoryBytes', json: 'history_bytes', value: historyBytes },
    { name: 'LiveEstimated', json: 'live_estimated', value: liveEstimated },
    { name: 'HistoryEstimated', json: 'history_estimated', value: historyEstimated },
    { name: 'MaxBytes', json: 'max_bytes', value: quota?.maxBytes ?? 0 },
    { name: 'MaxKeys', json: 'max_keys', value: quota?.maxKeys ?? 0 },
  ]);
  return {
    text: tabSeparated([['KIND', 'LIVE_BYTES', 'KEYS', 'HISTORY_BYTES', 'ESTIMATED', 'MAX_BYTES', 'MAX_KEYS', 'PREFIX'], ...lines]),
    header,
    fields: [{ name: 'Rows', json: 'rows', value: { rows: fields } }],
  };
}
