// Shows a value in the format that suits it, says what it has cut or reformatted, and offers the exact bytes as a file.
import { utf8 } from '@distrokv/base';
import { formatBytes, measureText } from '@distrokv/pictures';
import { type ComponentChildren, h, type JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { download } from '../download.ts';
import { decodeUtf8, toBytes } from '../keys/bytes.ts';
import { describeCbor, hexDump, indentJson } from './formats.ts';
import { isEscape, visibleCharacters } from './names.ts';

/** A longer value is cut, because a browser takes seconds to lay out much more than this. */
const MAX_SHOWN_BYTES = 128 << 10;
/** Any control character except a tab, a line feed and a carriage return. */
const CONTROL_CHARACTER = /[^\P{Cc}\t\n\r]/u;

interface Format {
  readonly label: string;
  readonly note?: string;
  content(): ComponentChildren;
}

interface BytesViewProps {
  /** In base64. */
  readonly value: string;
  /** The name of the downloaded file. */
  readonly name: string;
}

export function BytesView({ value, name }: BytesViewProps): JSX.Element {
  const [preferred, setPreferred] = useState<string>();
  // The page renders several times a second. Preact skips an element that is the same object as before, so this one is memoized.
  return useMemo(() => {
    const bytes = toBytes(value);
    const formats = formatsOf(bytes);
    const format = formats.find(({ label }) => label === preferred) ?? (formats[0] as Format);
    const size = (count: number): string => measureText(formatBytes(count));
    const cut = `Only the first ${size(MAX_SHOWN_BYTES)} of ${size(bytes.length)} are shown. The download has all of it.`;
    const save = (): void => download(new Blob([bytes]), name, 'bin');
    return h(
      'div',
      { class: 'bytes' },
      h(
        'div',
        { class: 'forms', role: 'group', 'aria-label': 'Display format' },
        formats.map(({ label }) =>
          h('button', { type: 'button', 'aria-pressed': label === format.label, onClick: () => setPreferred(label) }, label),
        ),
        h('button', { type: 'button', class: 'download', onClick: save }, 'Download'),
      ),
      h('pre', { tabIndex: 0 }, bytes.length === 0 ? h('small', {}, '(empty)') : format.content()),
      bytes.length > MAX_SHOWN_BYTES ? h('small', { class: 'warning' }, cut) : h('small', {}, format.note),
    );
  }, [value, name, preferred]);
}

/**
 * Returns the formats that suit a value, with the default first. JSON leads if the value is a JSON object or array. CBOR precedes text
 * and hex only if the value is binary, and hex precedes text only if the value is not UTF-8. A value that is cut gets only text and hex.
 */
function formatsOf(bytes: Uint8Array): Format[] {
  const shown = bytes.subarray(0, MAX_SHOWN_BYTES);
  const text = decodeUtf8(bytes);
  const isWhole = shown.length === bytes.length;
  const isBinary = text === undefined || CONTROL_CHARACTER.test(text);
  const json = isWhole && text !== undefined ? indentJson(text) : undefined;
  const cbor = isWhole ? describeCbor(bytes) : undefined;
  const asCbor = cbor === undefined ? [] : [{ label: 'CBOR', note: 'The bytes are decoded as CBOR.', content: () => cbor }];
  const jsonNote = json === text ? '' : 'The indentation is not part of the value.';
  const asTextAndHex = [
    { label: 'text', content: () => markEscapes(shown) },
    { label: 'hex', content: () => hexDump(shown) },
  ];
  return [
    ...(json === undefined ? [] : [{ label: 'JSON', note: jsonNote, content: () => markEscapes(utf8(json)) }]),
    ...(isBinary ? asCbor : []),
    ...(text === undefined ? asTextAndHex.reverse() : asTextAndHex),
    // Plain text can be CBOR by accident, as `bob` is.
    ...(isBinary ? [] : asCbor),
  ];
}

/**
 * Renders bytes as text, with real line feeds and tabs. Any other unprintable character becomes an escape such as `\xff`, which is
 * highlighted so that it differs from the same four characters in the value.
 */
function markEscapes(bytes: Uint8Array): ComponentChildren {
  const runs: { text: string; readonly isEscaped: boolean }[] = [];
  for (const escaped of visibleCharacters(bytes)) {
    const part = escaped === '\\n' ? '\n' : escaped === '\\t' ? '\t' : escaped;
    const last = runs.at(-1);
    if (last?.isEscaped === isEscape(part)) last.text += part;
    else runs.push({ text: part, isEscaped: isEscape(part) });
  }
  return runs.map(({ text, isEscaped }) => (isEscaped ? h('mark', {}, text) : text));
}
