// What happens to the cluster before a phase of the `fleet` benchmark, while it has no load.
import { execFileSync } from 'node:child_process';
import { waitFor } from '../../lib/async.mjs';
import { buildGoClient } from '../../lib/go-client.mjs';
import { status } from '../../lib/rpc.mjs';

/** Longer than one step of a member's background work. */
const QUIET_MS = 15_000;

export const preparations = {
  /** Waits until no member's store changes its size any more. */
  async settled({ members }) {
    let before;
    const isUnchanged = async () => {
      const last = before;
      before = (await Promise.all(members.map(sizeOf))).join();
      return before === last;
    };
    await waitFor('the stores to settle', isUnchanged, { intervalMs: QUIET_MS, timeoutMs: 3_600_000 });
  },
  cold({ directory, members }) {
    execFileSync(buildGoClient('evict'), [directory, ...members.map(({ pid }) => String(pid))], { stdio: 'inherit' });
  },
};

async function sizeOf(member) {
  using channel = member.connect();
  return (await status(channel)).dbSize;
}
