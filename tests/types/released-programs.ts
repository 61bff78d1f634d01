// Collects the examples and documentation snippets of a release from Git history.
import { execFileSync } from 'node:child_process';
import { parseSync } from 'rolldown/utils';
import { repository } from '../support/cluster.ts';
import type { Release } from '../support/released.ts';

const git = (...args: string[]): string => execFileSync('git', args, { cwd: repository, encoding: 'utf8' });
const CODE_BLOCK = /^```(?:ts|js|typescript|javascript)\b(.*?)\n(.*?)^```/gms;

/**
 * Returns programs by file name. The blocks of a page form one program, because later ones use the names of earlier ones.
 * A block that imports something is also a program of its own, because not every page is written that way.
 */
export function releasedPrograms(release: Release): Map<string, string> {
  const programs = new Map<string, string>();
  const add = (name: string, code: string): void => {
    // Some blocks are excerpts, or pseudocode.
    if (parseSync(name, code).errors.length === 0) programs.set(name.replaceAll('/', '_'), code);
  };
  const withImports = git('grep', '-lE', "from '@?distrokv", release, '--', '*.md', 'examples/*.mjs').trim().split('\n');
  for (const object of withImports) {
    const [file, text] = [object.slice(release.length + 1), git('show', object)];
    if (!file.endsWith('.md')) {
      add(file, text);
      continue;
    }
    const blocks = [...text.matchAll(CODE_BLOCK)].map(([, flags = '', code = '']) => ({ isSeparate: flags.includes('no-run'), code }));
    add(`${file}.ts`, blocks.flatMap(({ isSeparate, code }) => (isSeparate ? [] : code)).join('\n'));
    for (const [i, { code }] of blocks.entries()) if (code.includes('import ')) add(`${file}.${i + 1}.ts`, code);
  }
  return programs;
}
