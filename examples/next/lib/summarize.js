// The work of a job. Edit it while `next dev` runs, and the next note is summarized by the new code.
export function summarize(note) {
  return `${note.slice(0, 40)} (${note.length} characters)`;
}
