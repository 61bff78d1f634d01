// Builds the report of the key ranges that are watched on this member, for the dashboard's Live page.
import { equalBytes, prefixEnd } from '@distrokv/base';
import type { KeyRange } from '@distrokv/mvcc';
import type { BytesPreview, WatchersReport } from '@distrokv/pictures';
import type { ServiceContext } from '../../api/handlers/context.ts';

const MAX_RANGES = 100;
/** Longer keys are truncated. */
const MAX_PREVIEW_BYTES = 300;

export function watchersReport({ config, store }: Pick<ServiceContext, 'config' | 'store'>): WatchersReport {
  const { ranges, isPart } = store.watches.list(MAX_RANGES);
  return {
    from: config.name,
    ranges: ranges.map(({ range, watchers, behind }) => ({ ...describeRange(range), watchers, behind })),
    isPart,
  };
}

function describeRange({ single, from, to }: KeyRange): Pick<WatchersReport['ranges'][number], 'end' | 'first' | 'kind'> {
  const first = previewOf(from);
  if (single) return { kind: 'one', first };
  const end = prefixEnd(from);
  if (to === undefined ? end === undefined : end !== undefined && equalBytes(to, end)) return { kind: 'under', first };
  return { kind: 'from', first, ...(to && { end: previewOf(to) }) };
}

function previewOf(bytes: Uint8Array): BytesPreview {
  return { bytes: Buffer.from(bytes.subarray(0, MAX_PREVIEW_BYTES)).toString('base64'), isAll: bytes.length <= MAX_PREVIEW_BYTES };
}
