import assert from 'node:assert/strict';
import { test } from 'node:test';
import { files } from '../../index.ts';
import { chapters } from './chapters.ts';

test('every linked chapter heading exists', () => {
  for (const link of Object.values(chapters)) {
    const [path = '', heading] = link.replace('/dashboard/', '').split('#');
    assert.ok(files.get(path)?.text.includes(` id="${heading}">`), `${link} does not exist: has its heading changed?`);
  }
});

test('every link between chapters, and the address of every chapter of 0.2.0, leads to a page', () => {
  const pages = [...files].filter(([name]) => name.startsWith('chapters/'));
  const linked = pages.flatMap(([, { text }]) => [...text.matchAll(/href="(\d\d-[^"#]*)/g)].map(([, name]) => name));
  const released = ['01-architecture', '02-storage', '03-consensus', '04-wire', '05-state-machine', '06-server', '07-simulation'];
  for (const name of [...linked, ...released]) assert.ok(files.has(`chapters/${name}`), name);
});

test('every chapter of the course up to the twelfth has a picture, without a style that the page’s policy would reject', () => {
  const pages = [...files].filter(([, { text }]) => /<h1 id="(\d|1[012])-/.test(text));
  assert.equal(pages.length, 12);
  for (const [name, { text }] of pages) {
    assert.match(text, /<figure [^>]*aria-label="[^"]+"><svg /, name);
    assert.doesNotMatch(text, /<style| style=/, name);
  }
});

test('no Markdown syntax remains in the rendered chapters', () => {
  const chapters = [...files].filter(([name]) => name.startsWith('chapters/'));
  assert.ok(chapters.length > 6);
  for (const [name, { text }] of chapters) {
    const [leftover] = /^.*(\*\*|\]\(|`|^#|^- |&#60;\/?details).*/m.exec(text.replace(/<(pre|code)\b[^]*?<\/\1>/g, '')) ?? [];
    assert.equal(leftover, undefined, name);
  }
});
