// Bounded concurrency for calls to a backup target, to overlap their round trips.

export interface PrefetchLimits<T> {
  readonly count: number;
  /** New fetches start only while the items in flight total fewer bytes than this. */
  readonly bytes?: number;
  readonly bytesOf?: (item: T) => number;
}

/** Yields the result of `fetch` for each item, in order, while later items are in flight. */
export async function* prefetch<T, R>(
  items: Iterable<T>,
  { count, bytes: maxBytes = Infinity, bytesOf = () => 0 }: PrefetchLimits<T>,
  fetch: (item: T) => Promise<R>,
): AsyncGenerator<R> {
  const inFlight: { readonly result: Promise<R>; readonly bytes: number }[] = [];
  let bytes = 0;
  for (const item of items) {
    const next = { result: fetch(item), bytes: bytesOf(item) };
    next.result.catch(() => {}); // The error is thrown later, when this result is awaited.
    inFlight.push(next);
    bytes += next.bytes;
    while (inFlight.length >= count || bytes >= maxBytes) {
      const oldest = inFlight.shift() as typeof next;
      bytes -= oldest.bytes;
      yield await oldest.result;
    }
  }
  for (const { result } of inFlight) yield await result;
}

/** Runs `work` for all items, up to `count` at a time. */
export async function forEachConcurrently<T>(items: Iterable<T>, count: number, work: (item: T) => Promise<void>): Promise<void> {
  const results = prefetch(items, { count }, work);
  while ((await results.next()).done !== true);
}
