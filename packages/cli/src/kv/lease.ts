// The `lease grant|revoke|timetolive|list|keep-alive` commands. Their output matches etcdctl's.
import { fromUtf8 } from '@distrokv/base';
import { ClientError } from '@distrokv/client';
import { etcdMessage } from '@distrokv/proto';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { type Globals, withClient } from '../client/globals.ts';
import { parseLeaseId, formatLeaseId } from './lease-id.ts';
import { decimalArgument } from './kv.ts';
import { aborted, stopSignal } from '../client/stop-signal.ts';

export async function runLeaseGrant(host: Host, globals: Globals, ttl: string): Promise<void> {
  const seconds = decimalArgument(ttl, 'TTL');
  await withClient(globals, 'simple', async (client, format) => {
    const { header, id, ttl: granted } = await client.leaseGrant(seconds);
    const text = `lease ${formatLeaseId(id)} granted with TTL(${granted}s)\n`;
    const fields = [
      { name: 'ID', json: 'ID', value: id },
      { name: 'TTL', json: 'TTL', value: granted },
    ];
    host.stdout.write(format.record({ text, header, fields }));
  });
}

export async function runLeaseRevoke(host: Host, globals: Globals, lease: string): Promise<void> {
  const id = parseLeaseId(lease);
  await withClient(globals, 'simple', async (client, format) => {
    const { header } = await client.leaseRevoke(id);
    host.stdout.write(format.record({ text: `lease ${formatLeaseId(id)} revoked\n`, header, fields: [] }));
  });
}

export async function runLeaseTimeToLive(host: Host, globals: Globals, lease: string, flags: { keys?: true }): Promise<void> {
  const id = parseLeaseId(lease);
  await withClient(globals, 'simple', async (client, format) => {
    const { header, ttl, grantedTTL, keys } = await client.leaseTimeToLive(id, { keys: flags.keys ?? false });
    const attached = flags.keys ? `, attached keys([${keys.map(fromUtf8).join(' ')}])` : '';
    const text =
      ttl < 0
        ? `lease ${formatLeaseId(id)} already expired\n`
        : `lease ${formatLeaseId(id)} granted with TTL(${grantedTTL}s), remaining(${ttl}s)${attached}\n`;
    const fields = [
      { name: 'ID', json: 'id', value: id },
      { name: 'TTL', json: 'ttl', value: ttl },
      { name: 'GrantedTTL', json: 'granted-ttl', value: grantedTTL },
      { name: 'Key', json: 'keys', value: keys },
    ];
    host.stdout.write(format.record({ text, header, fields }));
  });
}

export async function runLeaseList(host: Host, globals: Globals): Promise<void> {
  await withClient(globals, 'simple', async (client, format) => {
    const { header, leases } = await client.leases();
    const text = `found ${leases.length} leases\n${leases.map(({ id }) => `${formatLeaseId(id)}\n`).join('')}`;
    host.stdout.write(format.record({ text, header, fields: [{ name: 'ID', json: 'leases', value: leases.map(({ id }) => id) }] }));
  });
}

/**
 * Renews the lease every third of its TTL, until the command is interrupted or the lease ends. With --once, renews it
 * once.
 */
export async function runLeaseKeepAlive(host: Host, globals: Globals, lease: string, flags: { once?: true }): Promise<void> {
  const id = parseLeaseId(lease);
  if (id === 0n) throw usage('invalid lease ID: 0 means no lease');
  const signal = stopSignal(host);
  await withClient(globals, 'simple', async (client, format) => {
    while (!signal.aborted) {
      const ttl = await client.leaseRenew(id, { timeoutMs: globals.requestTimeoutMs });
      if (ttl === 0 && flags.once) throw new ClientError('refused', etcdMessage('lease-not-found'));
      const text = `lease ${formatLeaseId(id)} ${ttl === 0 ? 'expired or revoked.' : `keepalived with TTL(${ttl})`}\n`;
      const fields = [
        { name: 'ID', json: 'ID', value: id },
        { name: 'TTL', json: 'TTL', value: ttl },
      ];
      host.stdout.write(ttl === 0 ? text : format.record({ text, header: undefined, fields }));
      if (ttl === 0 || flags.once) return;
      await Promise.race([aborted(signal), new Promise((resolve) => setTimeout(resolve, (ttl * 1000) / 3).unref())]);
    }
  });
}
