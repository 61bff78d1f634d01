// Opens the store once for the whole process, and keeps one worker running the latest code.
import { json, open, text } from 'distrokv';
import { summarize } from './summarize.js';

// A hot reload evaluates this module again. Only what is in `globalThis` survives it.
const kept = (globalThis.notesApp ??= {});
let started;

/** Starts on first use rather than on import, so that `next build` opens no store and runs no jobs. */
export function getStore() {
  return (started ??= start());
}

async function start() {
  const kv = await (kept.store ??= open(process.env.DATA_DIR ?? './data', { shared: true }));
  const notes = kv.space('notes/', text);
  const summaries = kv.space('summaries/', text);
  const jobs = kv.queue('queues/summaries', json());

  // The previous worker finishes its running jobs, and takes no new ones.
  kept.stopWorker?.abort();
  kept.stopWorker = new AbortController();
  jobs.work(async (id) => void (await summaries.set(id, summarize(await notes.get(id)))), { signal: kept.stopWorker.signal });

  return { kv, notes, summaries, jobs };
}
