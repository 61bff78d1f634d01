// What the playground shares with the site around it: the links to the manual and the course, and the choice of a theme.

export interface SiteLinks {
  readonly manual: string;
  /** For each lesson, the section of the course that leads to it. */
  readonly chapters: Readonly<Record<string, { readonly title: string; readonly address: string }>>;
}

/** The site's build puts these into the page. A playground that is served alone has no pages to link to. */
export const siteLinks: SiteLinks | undefined = (JSON.parse(document.querySelector('#site-links')?.textContent ?? 'null') ?? undefined) as
  | SiteLinks
  | undefined;

/** VitePress stores `light`, `dark`, or `auto` for the system's theme. */
const THEME_KEY = 'vitepress-theme-appearance';

export function followTheme(): void {
  try {
    const theme = localStorage.getItem(THEME_KEY);
    document.documentElement.className = theme === 'light' || theme === 'dark' ? theme : '';
  } catch {
    // A browser that denies storage gets the system's theme.
  }
}

export function switchTheme(): void {
  const isDark = getComputedStyle(document.documentElement).colorScheme !== 'dark';
  const theme = (document.documentElement.className = isDark ? 'dark' : 'light');
  try {
    localStorage.setItem(THEME_KEY, isDark === matchMedia('(prefers-color-scheme: dark)').matches ? 'auto' : theme);
  } catch {
    // The choice then lasts until the page is left.
  }
}
