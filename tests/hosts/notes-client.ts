// Uses the application in examples/next over HTTP.
import assert from 'node:assert/strict';
import { waitUntil } from '../support/wait.ts';
import { largeValue, writeUntilFlush } from './programs/flush.ts';
import type { WebServer } from './project.ts';

interface Note {
  readonly note: string;
  readonly summary?: string;
}

export async function request(server: WebServer, route: string, options?: RequestInit): Promise<string> {
  const response = await fetch(server.url + route, options);
  const body = await response.text();
  assert.ok(response.ok, `${route}: ${response.status}\n${server.output()}`);
  return body;
}

const put = (server: WebServer, id: string, body: string): Promise<string> => request(server, `/notes/${id}`, { method: 'PUT', body });
const get = async (server: WebServer, id: string): Promise<Note> => JSON.parse(await request(server, `/notes/${id}`)) as Note;

/** Adds a note with an unused ID, and returns what its job has made of it. */
export async function summarize(server: WebServer, id: string, note: string): Promise<string> {
  await put(server, id, note);
  return waitUntil(`the note ${id} has a summary`, async () => (await get(server, id)).summary);
}

/** Adds notes until the store in `directory` flushes, and returns their number. */
export function fill(server: WebServer, directory: string): Promise<number> {
  return writeUntilFlush(directory, (i) => put(server, `large-${i}`, largeValue(i)));
}

export async function checkFilled(server: WebServer, count: number): Promise<void> {
  for (let i = 0; i < count; i++) assert.ok((await get(server, `large-${i}`)).note === largeValue(i), `note ${i}`);
}
