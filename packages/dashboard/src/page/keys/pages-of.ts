// Loads a list page by page and keeps it current, for the contents of a folder and the results of a search.
import { h, type JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { useActions } from '../action.ts';
import { explainReadError } from '../text.ts';
import { useRefresh } from './refresh.ts';
import type { StoreClient } from './store-client.ts';

interface Pages<T> {
  readonly pages: readonly T[];
  /** The progress or the failure of a load, and the button that loads the next page. */
  readonly footer: JSX.Element;
}

/**
 * Loads the first page at once, and another for each click on the button `moreLabel`. `load` receives the `next` of the previous
 * page, or undefined for the first. When the store has changed, all pages that are shown are read again and replaced together.
 */
export function usePages<T extends { readonly next?: string | undefined }>(
  store: StoreClient,
  folder: string,
  moreLabel: string,
  load: (start: string | undefined) => Promise<T>,
): Pages<T> {
  const [pages, setPages] = useState<readonly T[]>([]);
  const [hasFailed, setFailed] = useState(false);
  const actions = useActions();
  const next = pages.at(-1)?.next;
  /** What a refresh has read is discarded if the user has asked for another page meanwhile. */
  const loads = useRef({ pageCount: 0, isRunning: false });
  const loadNext = async (): Promise<string> => {
    setFailed(false);
    loads.current.isRunning = true;
    try {
      setPages([...pages, await load(next)]);
      loads.current.pageCount = pages.length + 1;
      return '';
    } catch (cause) {
      setFailed(true);
      throw new Error(explainReadError(cause, folder), { cause });
    } finally {
      loads.current.isRunning = false;
    }
  };
  useEffect(() => actions.start(loadNext), []);
  useRefresh(store, folder, async (signal) => {
    const { pageCount } = loads.current;
    if (pageCount === 0) return false;
    const fresh = [await load(undefined)];
    while (fresh.length < pageCount && fresh.at(-1)?.next !== undefined && !signal.aborted) fresh.push(await load(fresh.at(-1)?.next));
    if (signal.aborted || loads.current.isRunning || loads.current.pageCount !== pageCount) return false;
    setPages(fresh);
    return true;
  });
  const more = (hasFailed || next !== undefined) && actions.button(hasFailed ? 'Try again' : moreLabel, loadNext, 'further');
  return { pages, footer: h('div', {}, more, actions.status) };
}
