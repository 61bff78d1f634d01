// Reads sections, code blocks and commands from the manual. A page is named by its path in docs/, without `.md`.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from './cluster.ts';

export const readPage = (page: string): string => fs.readFileSync(path.join(repository, `docs/${page}.md`), 'utf8');

/** Returns the text from a heading up to the next one of any level. */
export function sectionOf(page: string, heading: string): string {
  const sections = readPage(page).split(/^#+ (?=.*\n\n)/m);
  return sections.find((each) => each.startsWith(`${heading}\n`)) ?? assert.fail(`${page}.md has no heading "${heading}"`);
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
