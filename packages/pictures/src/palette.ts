// The color palette, as CSS custom properties. Each of the six colors has one meaning, and every picture refers to them
// by name. A healthy state has no color of its own.

/**
 * Against the background, `ink` has a contrast ratio of 15.6 (15.1 in the dark theme), and every other color at least
 * 6.
 */
const light = {
  paper: '#fbfcfb', // background
  ink: '#12242b', // primary text
  quiet: '#4f646d', // secondary text
  sea: '#00687d', // data, and replication in progress
  warning: '#8a5300', // needs attention
  danger: '#b3133d', // requests are blocked or data is at risk
};
const dark: typeof light = { paper: '#0e181c', ink: '#e4edee', quiet: '#97abb2', sea: '#58c3d9', warning: '#efb454', danger: '#ff8ba3' };

function declarations(colors: typeof light, scheme: 'light' | 'dark'): string {
  const named = Object.entries(colors).map(([name, value]) => `--${name}:${value}`);
  // Derived colors: `rule` for gridlines, and `calm` for data that is applied or at rest.
  const mixed = [
    '--rule:color-mix(in srgb,var(--ink) 13%,var(--paper))',
    `--calm:color-mix(in srgb,var(--sea) ${scheme === 'light' ? 15 : 22}%,var(--paper))`,
  ];
  return [`color-scheme:${scheme}`, ...named, ...mixed].join(';');
}

/**
 * The palette as a style sheet. It follows the system's color scheme unless the root element has the class `light` or
 * `dark`.
 */
export const paletteCss: string = [
  `:root{${declarations(light, 'light')}}`,
  `@media (prefers-color-scheme:dark){:root:not(.light){${declarations(dark, 'dark')}}}`,
  `:root.dark{${declarations(dark, 'dark')}}`,
].join('\n');
