// The users of the `tenants` benchmark. A tenant's keys start with its name and a slash.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { etcdserverpb as pb } from '@distrokv/proto';
import { DISTROKV_BIN } from '../../lib/cluster.mjs';

export const accountOf = (username) => ({ username, password: `${username}-password` });

export const ROOT = accountOf('root');

/** Sets a tenant up as an operator would. Without `flags`, it gets the default quota and limits. */
export async function addTenant(endpoints, name, flags = []) {
  // A new quota waits for the large deletes that the previous tenant has left running.
  const connection = [`--endpoints=${endpoints.join()}`, `--user=${ROOT.username}:${ROOT.password}`, '--command-timeout=60s'];
  await promisify(execFile)(process.execPath, [
    DISTROKV_BIN,
    'tenant',
    'add',
    `${name}:${accountOf(name).password}`,
    ...flags,
    ...connection,
  ]);
}

/** Resolves with a token. */
export async function logIn(channel, { username, password }, options) {
  return (await channel.unary(pb.Auth.methods.authenticate, { name: username, password }, options)).token;
}

/** Counts an error under its message, with the numbers left out so that the messages are few. */
export function countError(counts, error) {
  const reason = error.message.replace(/\d+/g, 'N').slice(0, 100);
  counts[reason] = (counts[reason] ?? 0) + 1;
}
