// Reads the Markdown of the repository, and says where each file appears on the site. The site has the layout of the
// repository: docs/guides/data.md becomes docs/guides/data.html, and a README.md becomes the index of its directory.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import Slugger from 'github-slugger';
import MarkdownIt from 'markdown-it';
import { repositoryAddress } from '../package/repository-address.mjs';
import { Failure } from '../processes.mjs';

/**
 * @typedef {import('vitepress').Token} Token
 * @typedef {{ anchor: string, title: string, level: number, tokens: Token[] }} Section
 * @typedef {{ file: string, title: string, text: string, tokens: Token[], sections: Section[] }} Page
 */

const parser = new MarkdownIt({ html: true });

/**
 * Lists the files that Git tracks or would track.
 *
 * @param {string} root
 */
export function listFiles(root) {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const { status, stdout, stderr, error } = spawnSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 1 << 26 });
  if (status !== 0) throw new Failure(`the site is built from a Git clone, but \`git ls-files\` failed: ${error?.message ?? stderr}`);
  return stdout.split('\0').filter((file) => file !== '' && existsSync(`${root}/${file}`));
}

/**
 * Reads the README, the manual, the examples' pages, and all Markdown that their links lead to.
 *
 * @param {string} root
 * @param {string[]} files
 * @returns {Map<string, Page>}
 */
export function readPages(root, files) {
  const markdown = new Set(files.filter((file) => file.endsWith('.md')));
  const wanted = new Set([...markdown].filter((file) => /^(README\.md$|docs\/|examples\/)/.test(file)));
  const pages = new Map();
  const address = repositoryAddress();
  // The loop also visits what it adds to the set.
  for (const file of wanted) {
    const page = parsePage(file, withCloneCommand(readFileSync(`${root}/${file}`, 'utf8'), address));
    pages.set(file, page);
    for (const { path } of linksIn(file, page.tokens))
      for (const linked of [path, posix.join(path, 'README.md')]) if (markdown.has(linked)) wanted.add(linked);
  }
  return pages;
}

/**
 * Adds the command that gets the code wherever a page asks for a clone. Unlike GitHub, the site has no button for that.
 *
 * @param {string} text
 * @param {string | undefined} address The address of the repository, if the build knows it.
 */
export function withCloneCommand(text, address) {
  if (address === undefined) return text;
  return text.replace(
    /\bclone\s+of\s+(?:this\s+repository|the\s+repository|DistroKV)\b/g,
    (words) => `${words} (\`git clone ${address}.git\`)`,
  );
}

/**
 * @param {string} file
 * @param {string} text
 * @returns {Page}
 */
export function parsePage(file, text) {
  const tokens = parser.parse(text, {});
  const slugger = new Slugger();
  /** @type {Section[]} */
  const sections = [];
  for (const [i, token] of tokens.entries()) {
    if (token.type === 'heading_open') {
      const title = textOf(tokens[i + 1]);
      sections.push({ anchor: slugger.slug(title), title, level: Number(token.tag.slice(1)), tokens: [] });
    } else if (tokens[i - 1]?.type !== 'heading_open') sections.at(-1)?.tokens.push(token);
  }
  return { file, title: sections[0]?.title ?? file, text, tokens, sections };
}

/**
 * Returns the text of an inline token, without its markup.
 *
 * @param {Pick<Token, 'children'>} token
 */
export function textOf({ children }) {
  return (children ?? [])
    .map(({ type, content }) => (type === 'softbreak' ? ' ' : /^(text|code_inline)$/.test(type) ? content : ''))
    .join('');
}

/**
 * Resolves a link of `file` to a path in the repository. Returns undefined for a link to another site.
 *
 * @param {string} file
 * @param {string} href
 */
export function resolveLink(file, href) {
  if (/^([a-z][a-z\d+.-]*:|\/\/)/i.test(href)) return undefined;
  const [target, anchor = ''] = decodeURI(href).split('#');
  const path = target === '' ? file : posix.join(target.startsWith('/') ? '.' : posix.dirname(file), target);
  return { path: path.replace(/\/$/, ''), anchor };
}

/**
 * Lists the links among `tokens` that stay in the repository.
 *
 * @param {string} file
 * @param {Token[]} tokens
 */
export function linksIn(file, tokens) {
  return tokens.flatMap(({ children }) =>
    (children ?? []).flatMap((token, i, all) => {
      const link = token.type === 'link_open' ? resolveLink(file, token.attrGet('href') ?? '') : undefined;
      const end = all.findIndex(({ type }, j) => j > i && type === 'link_close');
      return link === undefined ? [] : [{ ...link, label: textOf({ children: all.slice(i, end) }) }];
    }),
  );
}

/**
 * Makes a path safe for the site. Hosts hide a name that starts with a dot, and VitePress takes brackets for a parameter.
 *
 * @param {string} file
 */
export const safePath = (file) => file.replace(/(?<=^|\/)\.|[^\w./-]/g, '_');

/**
 * Returns the name of the Markdown file from which VitePress builds the page of `file`.
 *
 * @param {string} file
 */
export const stagedName = (file) => safePath(file.endsWith('.md') ? file.replace(/(?<=^|\/)README\.md$/, 'index.md') : `${file}.md`);

/**
 * Returns the address of a file's page, from the root of the site.
 *
 * @param {string} file
 */
export const addressOf = (file) => `/${stagedName(file)}`.replace(/\/index\.md$/, '/').replace(/\.md$/, '.html');
