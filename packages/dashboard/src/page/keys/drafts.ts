// The edits that have not been saved. They are kept in the tab's memory for each user, so they survive a visit to another page or
// key, and a new sign-in.
import { useState } from 'preact/hooks';
import type { Viewer } from '../access.ts';
import type { EditableText } from './editable.ts';
import type { KeyValue } from './store-client.ts';

export interface Draft {
  /** The version that saving replaces, or undefined if it creates the key. */
  readonly base: KeyValue | undefined;
  readonly original: EditableText;
  readonly text: string;
  /** The name of a new key. */
  readonly name?: string;
}

export interface DraftSlot {
  readonly draft: Draft | undefined;
  /** Starts a draft, changes some of its fields, or ends it. */
  readonly setDraft: (change: Partial<Draft> | undefined) => void;
}

export interface Drafts {
  /** The drafts by place. A place is the URL fragment of the key that is edited, or of the folder that gets a new key. */
  readonly all: ReadonlyMap<string, Draft>;
  at(place: string): DraftSlot;
}

const draftsOfUsers = new Map<string | undefined, Map<string, Draft>>();

export function useDrafts({ account }: Viewer): Drafts {
  const [, rerender] = useState({});
  const all = draftsOfUsers.get(account?.name) ?? new Map<string, Draft>();
  draftsOfUsers.set(account?.name, all);
  return {
    all,
    at: (place) => ({
      draft: all.get(place),
      setDraft(change) {
        if (change === undefined) all.delete(place);
        else all.set(place, { ...all.get(place), ...change } as Draft);
        rerender({});
      },
    }),
  };
}

export function isChanged({ original, text }: Draft): boolean {
  return text !== original.text;
}

/** Drafts are only in memory, because a value may be a secret. So the browser asks before it reloads or closes the tab. */
export function guardDrafts(): void {
  addEventListener('beforeunload', (event) => {
    if ([...draftsOfUsers.values()].some((all) => [...all.values()].some(isChanged))) event.preventDefault();
  });
}
