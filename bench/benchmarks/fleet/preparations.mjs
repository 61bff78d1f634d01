// What happens to the cluster before a phase of the `fleet` benchmark, while it has no load.
import { execFileSync } from 'node:child_process';
import { waitFor } from '../../lib/async.mjs';
import { buildGoClient } from '../../lib/go-client.mjs';
import { readFields } from '../../lib/procfs.mjs';

const QUIET_MS = 15_000;
/** The clock of the leases writes less than this in that time, and background work many times as much. */
const QUIET_BYTES = 2 << 20;

export const preparations = {
  /** Waits until no member writes any more. The size of a store would not tell, because it changes only after a long step. */
  async settled({ members }) {
    let written = [];
    const isQuiet = () => {
      const last = written;
      written = members.map(({ pid }) => readFields(`/proc/${pid}/io`).wchar);
      return written.every((bytes, i) => bytes - last[i] < QUIET_BYTES);
    };
    await waitFor('the stores to settle', isQuiet, { intervalMs: QUIET_MS, timeoutMs: 3_600_000 });
  },
  cold({ directory, members }) {
    execFileSync(buildGoClient('evict'), [directory, ...members.map(({ pid }) => String(pid))], { stdio: 'inherit' });
  },
};
