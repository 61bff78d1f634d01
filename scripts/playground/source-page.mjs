// A plain page that shows a file, with an anchor such as `#L12` for each line.

/** @param {string} text */
const escapeHtml = (text) => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');

/**
 * @param {string} path
 * @param {string} text
 */
export function sourcePage(path, text) {
  const lines = text.trimEnd().split('\n');
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${path}</title>
<style>
  body { font: 13px/19px ui-monospace, 'DejaVu Sans Mono', monospace; margin: 24px }
  h1 { font-size: 16px; overflow-wrap: anywhere }
  ol { padding-left: 6ch }
  li { white-space: pre; min-height: 19px; scroll-margin-top: 57px }
  li::marker { color: gray }
  :target { background: Mark; color: MarkText }
</style>
<h1>${path}</h1>
<ol>
${lines.map((line, i) => `<li id="L${i + 1}">${escapeHtml(line)}</li>`).join('\n')}
</ol>
</html>
`;
}
