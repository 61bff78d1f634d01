// Makes VitePress read Markdown as GitHub does, and points the links between the repository's files at the site.
import { slug } from 'github-slugger';
import { addressOf, resolveLink, safePath, textOf } from './repository.mjs';

/**
 * @typedef {import('vitepress').Token} Token
 * @typedef {import('../api-docs/references.mjs').Reference} Reference
 *
 * @typedef {object} Plan
 * @property {string} base
 * @property {string[]} files The files of the repository.
 * @property {Record<string, string>} pages The file of the repository behind each staged page.
 * @property {Record<string, import('./api-links.mjs').PageLinks>} apiLinks By file.
 */

export const LOCAL_PLAYGROUND = 'http://127.0.0.1:4280';
/** Any other text in angle brackets, such as `<T>`, would be a component to Vue, and is shown as it is written. */
const ALLOWED_HTML = /^<(?:\/?(?:details|summary|code|kbd|sub|sup|b|i|em|strong)>|br ?\/?>|details open>)/;
const LANGUAGES = new Set([
  'console',
  'diff',
  'js',
  'json',
  'proto',
  'sh',
  'ts',
  'tsx',
  'yaml',
  'ini',
  'html',
  'go',
  'python',
  'sql',
  'css',
]);
export const PICTURE = /\.(svg|png|jpe?g|gif|webp)$/;

/**
 * Returns the `markdown` options of VitePress. Rendering adds to `linkedFiles` the files that need a listing.
 *
 * @param {Plan} plan
 * @param {Set<string>} linkedFiles
 */
export function markdownOptions(plan, linkedFiles) {
  /** The links of the code block that is being highlighted. @type {Reference[]} */
  let references = [];
  const linkCode = {
    /** @type {(code: string, options: { decorations?: object[] }) => void} */
    preprocess(_code, options) {
      options.decorations = references.map(({ start, end, url }) => {
        const properties = { href: `${plan.base}api/${url}`, target: '_self', class: 'api-link', tabindex: -1 };
        return { start, end, tagName: 'a', alwaysWrap: true, properties };
      });
    },
  };
  /** @param {import('vitepress').Markdown} md */
  function config(md) {
    md.disable(['snippet', 'emoji'], true);
    md.core.ruler.push('repository', (state) => {
      const file = plan.pages[state.env.relativePath ?? ''];
      if (file !== undefined) rewrite(state, file, plan, linkedFiles);
    });
    const { rules } = md.renderer;
    const { fence } = rules;
    rules.fence = (tokens, i, ...rest) => {
      references = /** @type {Reference[] | null} */ (tokens[i].meta) ?? [];
      const { info, content } = tokens[i];
      const html = fence(tokens, i, ...rest);
      return info === 'console' ? copyingOnlyCommands(html, content) : html;
    };
    rules.html_block = rules.html_inline = (tokens, i) =>
      tokens[i].content.replace(/<!--[^]*?-->/g, '').replace(/</g, (_, at, html) => (ALLOWED_HTML.test(html.slice(at)) ? '<' : '&lt;'));
    const render = md.renderer.render.bind(md.renderer);
    md.renderer.render = (...args) => render(...args).replaceAll('{{', '&#123;&#123;');
  }
  return {
    config,
    theme: { light: 'github-light-default', dark: 'github-dark-default' },
    anchor: { slugify: slug },
    attrs: { disable: true },
    codeTransformers: [linkCode],
  };
}

/**
 * Makes the copy button of a terminal session leave out the prompts and the output. The button copies all text of the block,
 * even hidden text, except for that of the class `vp-copy-ignore`.
 *
 * @param {string} html
 * @param {string} session
 */
function copyingOnlyCommands(html, session) {
  const commands = session.match(/(?<=^\$ )(?:.*\\\n)*.*/gm);
  if (commands === null) return html;
  const text = commands.join('\n').replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return html.replace('<code>', () => `<span hidden>${text}</span><code class="vp-copy-ignore">`);
}

/**
 * @param {import('vitepress').State} state
 * @param {string} file
 * @param {Plan} plan
 * @param {Set<string>} linkedFiles
 */
function rewrite({ tokens, Token }, file, plan, linkedFiles) {
  const { blocks, names } = plan.apiLinks[file] ?? { blocks: {}, names: {} };
  /** A name is linked once in each section. */
  const linked = new Set();
  /** @type {(href: string, content: Token) => Token[]} */
  const linkTo = (href, content) => {
    const open = new Token('link_open', 'a', 1);
    leaveApplication(open, href);
    return [open, content, new Token('link_close', 'a', -1)];
  };
  for (const [i, token] of tokens.entries()) {
    if (token.type === 'heading_open') linked.clear();
    if (token.type === 'fence') {
      const [language] = token.info.split(' ');
      token.info = LANGUAGES.has(language) ? language : 'text';
      token.meta = Object.hasOwn(blocks, token.content) ? blocks[token.content] : null;
    }
    if (token.children === null) continue;
    if (tokens[i - 1].type === 'td_open' && textOf(token).length > 40) tokens[i - 1].attrSet('class', 'prose');
    let mayLink = tokens[i - 1].type !== 'heading_open';
    token.children = token.children.flatMap((child, j, all) => {
      if (child.type === 'link_open') rewriteLink(all.slice(j), file, plan, linkedFiles);
      if (child.type === 'link_open' || child.type === 'link_close')
        mayLink = child.type === 'link_close' && tokens[i - 1].type !== 'heading_open';
      if (child.type === 'image') {
        const picture = resolveLink(file, child.attrGet('src') ?? '');
        if (picture === undefined) return [child];
        child.attrSet('src', `/${safePath(picture.path)}`);
        // A picture shrinks to fit a phone, so it links to itself at full size.
        return mayLink ? linkTo(plan.base + safePath(picture.path), child) : [child];
      }
      if (child.type !== 'code_inline' || !mayLink || !Object.hasOwn(names, child.content) || linked.has(child.content)) return [child];
      // In a table, a plain word is more often a field or a state than the method of that name.
      if (tokens[i - 1].type === 'td_open' && /^[a-z]+$/.test(child.content)) return [child];
      linked.add(child.content);
      return linkTo(`${plan.base}api/${names[child.content]}`, child);
    });
  }
}

/**
 * @param {Token[]} tokens The link's opening token, and those after it.
 * @param {string} file
 * @param {Plan} plan
 * @param {Set<string>} linkedFiles
 */
function rewriteLink(tokens, file, { base, files, pages }, linkedFiles) {
  const [open, label] = tokens;
  const href = open.attrGet('href') ?? '';
  if (href.startsWith(LOCAL_PLAYGROUND)) {
    const address = `playground/${new URL(href).hash}`;
    if (label.content === href) label.content = address;
    return leaveApplication(open, base + address);
  }
  const link = resolveLink(file, href);
  if (link === undefined || href.startsWith('#')) return;
  const { path } = link;
  const hash = link.anchor === '' ? '' : `#${link.anchor}`;
  const page = Object.values(pages).find((each) => each === path || each === (path === '.' ? 'README.md' : `${path}/README.md`));
  // The page of an example's source has no anchors for its lines.
  if (page !== undefined) return open.attrSet('href', addressOf(page) + (page.endsWith('.md') ? hash : ''));
  if (PICTURE.test(path)) return leaveApplication(open, base + safePath(path));
  // A path that does not exist gets no listing, so the check of the finished site reports it.
  if (files.some((each) => each === path || each.startsWith(`${path}/`))) linkedFiles.add(path);
  leaveApplication(open, `${base}source/${safePath(path)}.html${hash}`);
}

/**
 * Links to a file that VitePress did not build. Its router handles every link that has no target.
 *
 * @param {Token} open
 * @param {string} href
 */
function leaveApplication(open, href) {
  open.attrSet('href', href);
  open.attrSet('target', '_self');
}
