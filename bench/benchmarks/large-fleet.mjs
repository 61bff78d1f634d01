// The `fleet` benchmark on a store of 1.5 GB.
import * as fleet from './fleet.mjs';

export const description = `The "fleet" benchmark with 150,000 pods of 10 KiB. The history is compacted last, because a server may
not have recovered from that by the next phase. It needs 15 GB of disk, and root to evict the members' files
from the page cache.`;

const withDefault = (name, fallback) => ({ [name]: { ...fleet.options[name], fallback, shownDefault: String(fallback) } });

export const options = {
  ...fleet.options,
  ...withDefault('only', ['capacity', 'steady', 'first-minute', 'settled', 'cold', 'slow-leader', 'kill-leader', 'compact']),
  ...withDefault('pods', 150_000),
  ...withDefault('warmup', 20),
};

export const { conditions, run, format } = fleet;
