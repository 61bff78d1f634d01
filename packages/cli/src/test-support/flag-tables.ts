// Generates the sections of the pages in docs/reference/ that are derived from the flag tables and the command tree.
import { ignoredFlags, refusedFlags } from '../server/etcd-flags.ts';
import { findServerFlag, serverFlagNames, serverFlags } from '../server/flags.ts';
import { renderCommands, renderGlobalFlags } from './command-tables.ts';
import { etcdFlagNames } from './etcd-flag-names.ts';
import { table } from './markdown-table.ts';

/** The pages under docs/, each with the names of its generated sections. */
export const pages = {
  'reference/cli.md': ['global flags', 'commands'],
  'reference/configuration.md': ['server flags', 'flag aliases'],
  'reference/etcd-compatibility.md': ['count of flags', 'own flags', 'refused flags', 'ignored flags'],
} as const;
export type Page = keyof typeof pages;
export type Part = (typeof pages)[Page][number];

/** Renders one section as Markdown. */
function renderPart(part: Part): string {
  switch (part) {
    case 'global flags':
      return renderGlobalFlags();
    case 'commands':
      return renderCommands();
    case 'server flags':
      return [...new Set(serverFlags.map((flag) => flag.group))]
        .map((group) => {
          const rows = serverFlags
            .filter((flag) => flag.group === group)
            .map((flag) => [`\`--${flag.name}\``, flag.shownDefault, flag.help]);
          return `### ${group.charAt(0).toUpperCase()}${group.slice(1)} flags\n\n${table(['Flag', 'Default', 'Description'], rows)}`;
        })
        .join('\n\n');
    case 'flag aliases':
      return table(
        ['Alias', 'Flag'],
        serverFlagNames.slice(serverFlags.length).map((alias) => [`\`--${alias}\``, `\`--${findServerFlag(alias)?.name}\``]),
      );
    case 'count of flags': {
      const { served, ignored, refused } = countFlags();
      return `Of the ${etcdFlagNames.length} flags of etcd 3.7, ${served} are supported and ${ignored} are accepted but ignored${refused === 0 ? '' : `, and ${refused} are rejected`}.`;
    }
    case 'own flags':
      return names(serverFlags.filter((flag) => !etcdFlagNames.includes(flag.name)));
    case 'refused flags': {
      const features = [...new Set(refusedFlags.map((flag) => flag.feature))];
      return table(
        ['Removed feature', 'Flags', 'Accepted value'],
        features.map((feature) => {
          const flags = refusedFlags.filter((flag) => flag.feature === feature);
          const allowed = [...new Set(flags.flatMap((flag) => flag.allowedValues))].filter((value) => value !== '');
          return [feature, names(flags), allowed.map((value) => `\`${value}\``).join(', ')];
        }),
      );
    }
    case 'ignored flags':
      return names([...ignoredFlags].sort((a, b) => (a.name < b.name ? -1 : 1)));
  }
}

/** Counts etcd's flags by how DistroKV treats them. */
export function countFlags(): {
  readonly served: number;
  readonly ignored: number;
  readonly refused: number;
  readonly unknown: readonly string[];
} {
  const among = (flags: readonly { readonly name: string }[]): number =>
    etcdFlagNames.filter((name) => flags.some((flag) => flag.name === name)).length;
  const unsupported = new Set([...ignoredFlags, ...refusedFlags].map(({ name }) => name));
  const unknown = etcdFlagNames.filter((name) => findServerFlag(name) === undefined && !unsupported.has(name));
  return { served: etcdFlagNames.filter(findServerFlag).length, ignored: among(ignoredFlags), refused: among(refusedFlags), unknown };
}

function names(flags: readonly { readonly name: string }[]): string {
  return flags.map((flag) => `\`${flag.name}\``).join(', ');
}

const markers = (part: Part): { readonly begin: string; readonly end: string } => ({
  begin: `<!-- begin: ${part} -->\n\n`,
  end: `\n\n<!-- end: ${part} -->`,
});

/** Returns the page with its generated sections brought up to date. Throws if a marker is missing. */
export function withCurrentParts(name: Page, page: string): string {
  return (pages[name] as readonly Part[]).reduce((text, part) => {
    const { begin, end } = markers(part);
    const from = text.indexOf(begin);
    const to = text.indexOf(end, from);
    if (from < 0 || to < 0) throw new Error(`the page has no markers for the ${part}`);
    return text.slice(0, from + begin.length) + renderPart(part) + text.slice(to);
  }, page);
}
