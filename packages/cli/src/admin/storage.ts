// The `status --storage` command: how much of each endpoint's store is live data and history, and its quota.
import { storageOf } from '@distrokv/client';
import { CommandError } from '../errors.ts';
import type { Host } from '../host.ts';
import { loadFormat } from '../output/format.ts';
import { sizeText } from '../output/size.ts';
import type { OutputRecord } from '../output/record.ts';
import { defaultFormat } from './endpoints.ts';
import { type EndpointReport, queryUsage } from './usage.ts';
import type { Globals } from '../client/globals.ts';

type EndpointStorage = EndpointReport<Awaited<ReturnType<typeof storageOf>>>;

export async function runStorage(host: Host, globals: Globals): Promise<void> {
  const name = globals.format ?? defaultFormat(host);
  const format = await loadFormat(name, globals);
  const { reports, failures } = await queryUsage(globals, storageOf);
  if (name !== 'table') for (const report of reports) host.stdout.write(format.record(storageRecord(report)));
  else host.stdout.write(await storageTable(reports, host.stdout.isTerminal));
  if (failures.length > 0) throw new CommandError('failed', `failed to get the storage usage of ${failures.join('; ')}`);
}

function storageRecord({ endpoint, header, liveBytes, historyBytes, quotaBytes }: EndpointStorage): OutputRecord {
  return {
    text: `${endpoint}, ${liveBytes}, ${historyBytes}, ${quotaBytes}\n`,
    header,
    fields: [
      { name: 'Endpoint', json: 'Endpoint', value: endpoint },
      { name: 'LiveBytes', json: 'live_bytes', value: liveBytes },
      { name: 'HistoryBytes', json: 'history_bytes', value: historyBytes },
      { name: 'QuotaBytes', json: 'quota_bytes', value: quotaBytes },
    ],
  };
}

/**
 * These sizes include the overhead of storage, unlike the live data and history of `du`. A terminal therefore shows them
 * under other names. Scripts may rely on the headings in a pipe.
 */
export async function storageTable(reports: readonly EndpointStorage[], isTerminal: boolean): Promise<string> {
  if (reports.length === 0) return '';
  const { renderTable } = await import('../output/table.ts');
  const rows = reports.map(({ endpoint, liveBytes, historyBytes, quotaBytes }) => {
    const used = `${Math.floor((100 * (liveBytes + historyBytes)) / quotaBytes)}%`;
    return [endpoint, sizeText(liveBytes), sizeText(historyBytes), ...(quotaBytes === 0 ? ['none', ''] : [sizeText(quotaBytes), used])];
  });
  return renderTable(['ENDPOINT', ...(isTerminal ? ['LIVE ON DISK', 'HISTORY ON DISK'] : ['LIVE DATA', 'HISTORY']), 'QUOTA', 'USED'], rows);
}
