// A group of the queue `q` whose senders' clocks disagree, so that its keys are not in the order of its jobs.
import type { Client } from '@distrokv/client';
import { connect, text } from '@distrokv/kv';
import { GROUP_LANE, QueueKeys } from '@distrokv/queue-store';
import { waitUntil } from 'distrokv/internal/test-support/wait-until';

/** The ID is one character, and the keys sort like the IDs. */
export function groupedKey(id: string): Uint8Array {
  return new QueueKeys('q').groupedTodo(id, GROUP_LANE, { name: 'ada', turn: '0' }, id.charCodeAt(0)).key;
}

export async function sendInOrder(client: Client, ids: string): Promise<void> {
  for (const id of ids) await client.put(groupedKey(id), '');
}

/** Runs the jobs, and returns their IDs in the order in which they started. */
export async function runGroup(client: Client): Promise<string> {
  await using kv = await connect(client);
  let order = '';
  kv.queue('q', text).work((_, { id }) => void (order += id));
  await waitUntil(async () => (await kv.count({ prefix: 'q/todo/' })) === 0);
  return order;
}
