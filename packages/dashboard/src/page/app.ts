// The application shell around every page: the navigation bar, hash-based routing and the light or dark theme.
import { h, type JSX } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { button } from './action.ts';
import { type Viewer, homeFolder, isTenant } from './access.ts';
import { displayString } from './bytes/names.ts';
import type { ClusterState, Connection, ConnectionView } from './connection.ts';
import { formatFragment, useFragment } from './keys/key-location.ts';
import type { PageProps } from './page-props.ts';
import { type Page, pages, tenantPages } from './pages.ts';
import { SignIn } from './sign-in.ts';

const logo = 'M0 0h20v4H0zM0 7h15v4H0zM0 14h18v4H0z';

export function App({ connection }: { readonly connection: Connection }): JSX.Element {
  const [view, setView] = useState<ConnectionView>(connection.view);
  const page = usePage(viewerOf(view));
  useEffect(() => {
    connection.onChange = () => setView(connection.view);
    connection.onChange();
  }, [connection]);
  const reason = view.state === 'open' && view.unreachableReason;
  const notice = reason && h('p', { class: 'disconnected danger', role: 'alert' }, reason);
  return h('div', { class: 'frame' }, h(NavBar, { page, view, connection }), h('main', {}, notice, renderContent(view, page, connection)));
}

function renderContent(view: ConnectionView, page: Page, connection: Connection): JSX.Element | null {
  switch (view.state) {
    case 'opening':
      return null;
    case 'sign-in':
      return h(SignIn, { connection, reason: view.reason });
    case 'refused':
      return h('section', { class: 'summary' }, h('h1', {}, 'The dashboard is unavailable on this member.'), h('p', {}, view.reason));
    case 'open':
      return h<PageProps>(page.view, { state: view, connection });
  }
}

/** Returns the page that the URL names. If the user has no such page, it opens the user's first page. */
function usePage(viewer: Viewer): Page {
  const [current] = useFragment().slice(1).split('/');
  const offered = pagesOf(viewer);
  const page = offered.find(({ id }) => id === current);
  // The other users start on a page that needs no fragment.
  const home = page === undefined && isTenant(viewer) ? linkTo(offered[0], viewer) : undefined;
  useLayoutEffect(() => void (home !== undefined && location.replace(home)), [home]);
  return page ?? offered[0];
}

function pagesOf(viewer: Viewer): typeof pages {
  return isTenant(viewer) ? tenantPages : pages;
}

function linkTo({ id }: Page, viewer: Viewer): string {
  return id === 'keys' && isTenant(viewer) ? formatFragment({ folder: homeFolder(viewer) }) : `#${id}`;
}

function viewerOf(view: ConnectionView): Viewer {
  return view.state === 'open' ? view.history : {};
}

interface NavBarProps {
  readonly page: Page;
  readonly view: ConnectionView;
  readonly connection: Connection;
}

function NavBar({ page, view, connection }: NavBarProps): JSX.Element {
  const viewer = viewerOf(view);
  const links = pagesOf(viewer).map((each) =>
    h('a', { href: linkTo(each, viewer), 'aria-current': each === page ? 'page' : undefined }, each.title),
  );
  return h(
    'header',
    { class: 'bar' },
    h('b', {}, h('svg', { width: 20, height: 18, 'aria-hidden': 'true' }, h('path', { d: logo, fill: 'currentColor' })), 'DistroKV'),
    h('nav', { 'aria-label': 'Pages' }, view.state !== 'sign-in' && links),
    view.state === 'open' && h(Source, view),
    viewer.account && h('span', { class: 'user' }, displayString(viewer.account.name)),
    viewer.account && h('button', { type: 'button', onClick: () => connection.signOut() }, 'Sign out'),
    h(ThemeToggle, {}),
  );
}

function Source({ history: { from, readOnly }, unreachableMs }: ClusterState): JSX.Element {
  if (unreachableMs !== undefined) return h('small', { class: 'danger', role: 'status' }, `disconnected from ${from}`);
  return readOnly === undefined
    ? h('small', {}, `connected to ${from}`)
    : h('small', { class: 'read-only' }, `connected to ${from}, read-only: ${readOnly}`);
}

const THEME_STORAGE_KEY = 'distrokv-theme';

/** Follows the system's color scheme until the user picks a theme. */
function ThemeToggle(): JSX.Element {
  const [isDark, setDark] = useState(() => {
    const stored = localStorage.getItem(THEME_STORAGE_KEY);
    return stored === null ? matchMedia('(prefers-color-scheme: dark)').matches : stored === 'dark';
  });
  useEffect(() => {
    document.documentElement.classList.toggle('dark', isDark);
    document.documentElement.classList.toggle('light', !isDark);
  }, [isDark]);
  const toggle = (): void => {
    localStorage.setItem(THEME_STORAGE_KEY, isDark ? 'light' : 'dark');
    setDark(!isDark);
  };
  return button(isDark ? 'Light' : 'Dark', toggle);
}
