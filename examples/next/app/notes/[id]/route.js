// `PUT /notes/ID` stores a note and queues the job that summarizes it. `GET /notes/ID` returns both.
import { getStore } from '../../../lib/store.js';

export async function PUT(request, { params }) {
  const [{ id }, note, { kv, notes, jobs }] = await Promise.all([params, request.text(), getStore()]);
  await kv.transaction(async (tx) => {
    tx.in(notes).set(id, note);
    tx.send(jobs, id);
  });
  return new Response(null, { status: 204 });
}

export async function GET(_request, { params }) {
  const [{ id }, { notes, summaries }] = await Promise.all([params, getStore()]);
  const note = await notes.get(id);
  return note === undefined ? new Response(null, { status: 404 }) : Response.json({ note, summary: await summaries.get(id) });
}
