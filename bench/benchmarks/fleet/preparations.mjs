// What happens to the cluster before a phase of the `fleet` benchmark, while it has no load.
import { execFileSync } from 'node:child_process';
import { waitFor } from '../../lib/async.mjs';
import { buildGoClient } from '../../lib/go-client.mjs';
import { status } from '../../lib/rpc.mjs';

/** Longer than one step of a member's background work. */
const QUIET_MS = 15_000;
/** The clock of the leases changes a store by much less than this. */
const QUIET_BYTES = 1 << 20;

export const preparations = {
  /** Waits until no member's store changes its size any more. */
  async settled({ members }) {
    let sizes = [];
    const isUnchanged = async () => {
      const last = sizes;
      sizes = await Promise.all(members.map(sizeOf));
      return sizes.every((size, i) => Math.abs(size - last[i]) < QUIET_BYTES);
    };
    await waitFor('the stores to settle', isUnchanged, { intervalMs: QUIET_MS, timeoutMs: 3_600_000 });
  },
  cold({ directory, members }) {
    execFileSync(buildGoClient('evict'), [directory, ...members.map(({ pid }) => String(pid))], { stdio: 'inherit' });
  },
};

async function sizeOf(member) {
  using channel = member.connect();
  return Number((await status(channel)).dbSize);
}
