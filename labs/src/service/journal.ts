// The events of a run, in words. It leaves out Raft's messages, which a service never sees.

interface Entry {
  /** The members to which the event happened, if its text goes on from their names. */
  readonly members: number[];
  readonly text: string;
  readonly effects: string[];
  /** Whether it is left out unless it has effects. */
  readonly isMinor: boolean;
}

export class Journal {
  readonly #entries: Entry[] = [];

  note(text: string): void {
    this.#entries.push({ members: [], text, effects: [], isMinor: false });
  }

  event(member: number, text: string, isMinor = false): void {
    this.#entries.push({ members: [member], text, effects: [], isMinor });
  }

  /** Adds an effect to the last entry. */
  effect(text: string): void {
    this.#entries.at(-1)?.effects.push(text);
  }

  /** Members that do the same thing, with nothing but the events of members in between, share a line. */
  lines(): string[] {
    const lines: { members: number[]; text: string }[] = [];
    for (const { members, text: event, effects, isMinor } of this.#entries) {
      if (isMinor && effects.length === 0) continue;
      const text = effects.length === 0 ? event : `${event} => ${effects.join(', ')}`;
      // Nothing may move in front of a note, or of another event of the same member.
      const barrier = lines.findLastIndex((line) => line.members.length === 0 || line.members.includes(members[0] ?? 0));
      const same = members.length === 0 ? undefined : lines.slice(barrier + 1).find((line) => line.text === text);
      if (same === undefined) lines.push({ members: [...members], text });
      else same.members.push(...members);
    }
    return lines.map(({ members, text }) => (members.length === 0 ? text : `${members.map((id) => `n${id}`).join(', ')}: ${text}`));
  }
}
