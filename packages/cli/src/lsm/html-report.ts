// Implements `lsm inspect --html`: a self-contained HTML page that draws the levels of a store as the dashboard does.
import type { StoreSummary, TableSummary } from '@distrokv/lsm';
import { formatNumber, escapeXml, levelRows, paletteCss, formatBytes, type TableBar, shapeToString, measureText } from '@distrokv/pictures';
import { formatKey } from './format-key.ts';

const WIDTH = 900;
const style = `${paletteCss}
body{background:var(--paper);color:var(--ink);font:14px/20px system-ui,sans-serif;max-width:1180px;margin:40px auto;padding:0 20px}
h1{font-size:30px;line-height:40px;overflow-wrap:anywhere}p,small{color:var(--quiet)}
section{display:grid;grid-template-columns:140px 1fr 90px;gap:26px;align-items:center;border-top:1px solid var(--rule);padding:12px 0}
small{display:block}svg{width:100%;height:auto}b:last-child{text-align:right}`;

export function renderHtmlReport(directory: string, { tables }: StoreSummary): string {
  const bytes = tables.reduce((sum, table) => sum + table.bytes, 0);
  const rows = levelRows(tables.map(barOf)).map(
    ({ level, bytes: levelBytes, description, draw }) =>
      `<section><div><b>level ${level}</b><small>${description}</small></div>${shapeToString(draw(WIDTH))}<b>${measureText(formatBytes(levelBytes))}</b></section>`,
  );
  return `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>${escapeXml(directory)}</title>
<style>${style}</style>
<h1>${escapeXml(directory)}</h1>
<p>${measureText(formatBytes(bytes))} in ${formatNumber(tables.length)} tables. Each bar is an SSTable; its position and width show its key range.</p>
${rows.join('\n')}
</html>
`;
}

function barOf({ level, run, bytes, entries, tombstones, smallestKey, largestKey }: TableSummary): TableBar {
  const description = `${formatKey(smallestKey)} to ${formatKey(largestKey)}: ${measureText(formatBytes(bytes))}, ${formatNumber(entries)} entries`;
  const [from, to] = [smallestKey, largestKey].map((key) => Buffer.from(key).toString('hex')) as [string, string];
  return { level, run, bytes, from, to, isMerging: false, isMostlyDeleted: 2 * tombstones > entries, description };
}
