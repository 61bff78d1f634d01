// Creates, replaces and uses a customer's secret, as the Standard Webhooks specification describes.
import { createHmac, randomBytes } from 'node:crypto';
import type { Customer } from './data.ts';

const PREFIX = 'whsec_';
/** How long a replaced secret goes on signing beside its successor, so that the receiver has time to switch. */
const OVERLAP_MS = 24 * 3600 * 1000;

export function newSecret(): string {
  return PREFIX + randomBytes(32).toString('base64');
}

export function withNewSecret(customer: Customer): Customer {
  return { ...customer, secret: newSecret(), replaced: { secret: customer.secret, untilMs: Date.now() + OVERLAP_MS } };
}

/** Returns the headers of one attempt. `id` must not contain a dot, which separates the signed parts. */
export function signedHeaders({ secret, replaced }: Customer, id: string, body: string): Record<string, string> {
  const timestamp = String(Math.floor(Date.now() / 1000));
  const secrets = replaced !== undefined && Date.now() < replaced.untilMs ? [secret, replaced.secret] : [secret];
  const signatures = secrets.map((each) => {
    const key = Buffer.from(each.replace(PREFIX, ''), 'base64');
    return `v1,${createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64')}`;
  });
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': signatures.join(' ') };
}
