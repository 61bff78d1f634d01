// Returns the reader to their place after a reload, or after going back from the playground or the API reference. The browser
// would do that itself, but VitePress scrolls to the top or to the URL's anchor when it takes a page over.

export function keepPlace() {
  const key = () => `place ${location.href}`;
  addEventListener('pagehide', () => sessionStorage.setItem(key(), String(scrollY)));
  const place = sessionStorage.getItem(key());
  if (place === null || performance.getEntriesByType('navigation')[0]?.type === 'navigate') return;
  // VitePress scrolls in the next frame, and pictures move the text until they have loaded.
  const restore = () => requestAnimationFrame(() => requestAnimationFrame(() => scrollTo(0, Number(place))));
  if (document.readyState === 'complete') restore();
  else addEventListener('load', restore);
}
