// Reads sections, code blocks and commands from the manual. A page is named by its path in docs/, without `.md`.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from './cluster.ts';

export const readPage = (page: string): string => fs.readFileSync(path.join(repository, `docs/${page}.md`), 'utf8');

const findSection = (page: string, heading: string): string | undefined =>
  readPage(page)
    .split(/^#+ (?=.*\n\n)/m)
    .find((each) => each.startsWith(`${heading}\n`));

export const hasHeading = (page: string, heading: string): boolean => findSection(page, heading) !== undefined;

/** Returns the text from a heading up to the next one of any level. */
export function sectionOf(page: string, heading: string): string {
  return findSection(page, heading) ?? assert.fail(`${page}.md has no heading "${heading}"`);
}

/** Returns the code blocks of one language under a heading. */
export function blocksOf(page: string, heading: string, language = 'sh'): string[] {
  const found = [...sectionOf(page, heading).matchAll(new RegExp(`^( *)\`\`\`${language}\\n(.*?)^ *\`\`\``, 'gms'))];
  assert.ok(found.length > 0, `${page}.md has no ${language} block under "${heading}"`);
  return found.map(([, indent = '', code = '']) => code.replaceAll(new RegExp(`^${indent}`, 'gm'), ''));
}

/** Returns each command of a shell script on one line. */
export function commandsOf(script: string): string[] {
  const lines = script.replaceAll('\\\n', ' ').split('\n');
  return lines.map((line) => line.replaceAll(/ +/g, ' ').trim()).filter((line) => line !== '');
}

/** A block in the language `sh root` is run by root, and any other by the member's user. */
export interface Command {
  readonly text: string;
  readonly user: 'root' | 'distrokv';
}

/** Returns the commands of all shell blocks of a page. */
export function commandsOfPage(page: string): Command[] {
  return [...readPage(page).matchAll(/^ *```(sh|sh root|console)\n(.*?)^ *```/gms)].flatMap(([, language, code = '']) => {
    const lines = commandsOf(code);
    const commands = language === 'console' ? lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2)) : lines;
    return commands.map((text): Command => ({ text, user: language === 'sh root' ? 'root' : 'distrokv' }));
  });
}
