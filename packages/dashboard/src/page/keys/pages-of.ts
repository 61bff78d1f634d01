// Loads a list page by page, for the contents of a folder and the results of a search.
import { h, type JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { useActions } from '../action.ts';
import { explainReadError } from '../text.ts';

interface Pages<T> {
  readonly pages: readonly T[];
  /** The progress or the failure of a load, and the button that loads the next page. */
  readonly footer: JSX.Element;
}

export function usePages<T extends { readonly next?: string | undefined }>(
  folder: string,
  moreLabel: string,
  load: (start: string | undefined) => Promise<T>,
): Pages<T> {
  const [pages, setPages] = useState<readonly T[]>([]);
  const [hasFailed, setFailed] = useState(false);
  const actions = useActions();
  const next = pages.at(-1)?.next;
  const loadNext = async (): Promise<string> => {
    setFailed(false);
    try {
      setPages([...pages, await load(next)]);
      return '';
    } catch (cause) {
      setFailed(true);
      throw new Error(explainReadError(cause, folder), { cause });
    }
  };
  useEffect(() => actions.start(loadNext), []);
  const more = (hasFailed || next !== undefined) && actions.button(hasFailed ? 'Try again' : moreLabel, loadNext, 'further');
  return { pages, footer: h('div', {}, more, actions.status) };
}
