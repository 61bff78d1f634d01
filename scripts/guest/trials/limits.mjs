// A member under a container's memory limit, with more data than fits in it. The trial `helm` has the CPU limit.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { GUEST } from '../guest.mjs';
import { until } from '../host.mjs';
import { connect } from '../writes.mjs';
import { member, runMember } from './container.mjs';

export { withImages as disk } from '../disks.mjs';

const MIB = 2 ** 20;
const [WRITERS, READERS, PUTS_BESIDE_LISTS] = [16, 4, 32];

/** @type {(guest: import('../guest.mjs').Guest, limitMib: number, expectedMib: number) => Promise<string>} */
async function underLimit(guest, limitMib, expectedMib) {
  await guest.sh('systemctl start docker && docker rm -f member && docker volume rm -f data');
  await runMember(guest, `--memory=${limitMib}m --memory-swap=${limitMib}m`);
  const [, ownLimit] = /^distrokv_memory_limit_bytes (\S+)/m.exec(await (await fetch(`http://${GUEST}:2379/metrics`)).text());
  assert.equal(Math.round(Number(ownLimit) / MIB), expectedMib);

  const client = connect({ ...member, requestTimeoutMs: 1_800_000 });
  const values = 1.125 * limitMib;
  let written = 0;
  const writeUpTo = (count) =>
    Array.from({ length: WRITERS }, async () => {
      while (written < count) {
        const key = `${written % READERS}/${written++}`;
        // Under emulation, a put can outlast the member's own timeout.
        await until('a put succeeds', () => client.put(key, randomBytes(MIB)));
      }
    });
  await Promise.all(writeUpTo(values));
  // Together, the responses exceed the limit.
  const lists = Array.from({ length: READERS }, async (_, reader) => {
    const { kvs } = await client.get(`${reader}/`, { prefix: true });
    assert.ok(kvs.length >= values / READERS && kvs.every(({ value }) => value.length === MIB), `list ${reader} is incomplete`);
  });
  await Promise.all([...lists, ...writeUpTo(values + PUTS_BESIDE_LISTS)]);
  assert.equal(Number((await client.get('', { prefix: true, countOnly: true })).count), written);
  await client.close();

  assert.match(await guest.sh('docker exec member cat /sys/fs/cgroup/memory.events'), /^oom_kill 0$/m);
  const [, peakKib] = /VmHWM:\s*(\d+)/.exec(await guest.sh('docker exec member cat /proc/1/status'));
  return `${written} puts of 1 MiB, ${READERS} lists of ${values / READERS} MiB at once, peak RSS ${Math.round(Number(peakKib) / 1024)} MiB`;
}

/** @type {import('../trial.mjs').Steps} */
export const steps = {
  '256 MiB': (guest) => underLimit(guest, 256, 230),
  '1 GiB': (guest) => underLimit(guest, 1024, 608),
};
