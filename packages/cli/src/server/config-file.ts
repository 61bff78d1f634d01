// Reads a YAML config file in etcd's format. Each value becomes a string, like that of a flag, with "FILE:LINE: KEY" as
// its source. This module checks only the YAML syntax and the type of each value. `config.ts` validates the values
// themselves, whatever their source.
import { readFile, stat } from 'node:fs/promises';
import { messageOf, textFileLines } from '@distrokv/base';
import { type Document, isMap, isScalar, LineCounter, type Pair, parseAllDocuments, visit } from 'yaml';
import { z } from 'zod';
import { CommandError, usage } from '../errors.ts';
import { parseGoInteger } from '../integer.ts';
import { unsupportedFlags } from './etcd-flags.ts';
import { findServerFlag, type ServerFlag } from './flags.ts';
import { isProtection, isSwitch, turnsOn } from './protections.ts';
import { unknownSetting } from './unknown-setting.ts';
import type { RawSetting } from './settings.ts';
import { invisibleCharacterIn } from './invisible-character.ts';

/**
 * No real config file is larger. The limit catches a wrong path, such as that of a data file, before the file is read.
 */
const maxBytes = 1024 * 1024;

/** The nested sections of etcd's config file, each with the prefix that turns its keys into flag names. */
const sections: ReadonlyMap<string, string> = new Map([
  ['client-transport-security', ''],
  ['peer-transport-security', 'peer-'],
  ['socket-options', 'socket-'],
  ['discovery-config', 'discovery-'],
]);

/**
 * The expected type of each kind of value. Every scalar has been converted to a string before these schemas are
 * applied.
 */
const shapes = {
  integer: z.string({ error: 'expected an integer' }).refine((text) => !isFraction(text), { error: 'expected an integer' }),
  duration: z.string({ error: 'expected a duration' }),
  text: z.string({ error: 'expected a string' }),
  list: z.union([z.string(), z.array(z.string())], { error: 'expected a list of strings' }),
  boolean: z.string({ error: 'expected true or false' }),
  section: z.record(z.string(), z.unknown(), { error: 'expected a mapping' }),
};

const kindOf = (key: string): ServerFlag['kind'] | undefined => findServerFlag(key)?.kind;

/** Throws CommandError `usage` with a message that names the file, line and key. */
export async function readConfigFile(path: string): Promise<readonly RawSetting[]> {
  return parseConfig(await readText(path), path);
}

async function readText(path: string): Promise<string> {
  try {
    const { size } = await stat(path);
    if (size > maxBytes) throw usage(`its size of ${size} bytes exceeds the limit of ${maxBytes}`);
    return textFileLines(await readFile(path), { fatal: true }).join('\n');
  } catch (error) {
    throw usage(`--config-file ${path}: cannot be read: ${messageOf(error)}`);
  }
}

/**
 * Parses YAML 1.1 as etcd does: only the first document is read, merge keys are supported, keys are case-insensitive,
 * and the last of two duplicate keys wins.
 */
export function parseConfig(contents: string, path: string): readonly RawSetting[] {
  // Classic Mac OS ends lines with a lone carriage return, which the YAML parser does not treat as a line break.
  const text = contents.replaceAll(/\r(?!\n)/g, '\n');
  try {
    return parseYaml(text, path);
  } catch (error) {
    throw error instanceof CommandError ? withInvisibleCause(error, text) : error;
  }
}

/**
 * Adds a hint if a key has an invisible character. YAML takes a no-break space for a letter, and then reports a consequence of that,
 * often on another line.
 */
function withInvisibleCause(error: CommandError, text: string): CommandError {
  for (const [i, line] of text.split('\n').entries()) {
    // Search only the indentation, the key, and the character after its colon, because the value may be a password.
    const invisible = invisibleCharacterIn(/^[^#:'"]*(:.?)?/u.exec(line)?.[0] ?? '');
    if (invisible !== undefined)
      return usage(`${error.message}; line ${i + 1} contains ${invisible}: replace it with an ordinary space, or remove it`);
  }
  return error;
}

function parseYaml(text: string, path: string): readonly RawSetting[] {
  const lines = new LineCounter();
  const [document] = parseAllDocuments(text, { lineCounter: lines, prettyErrors: false, version: '1.1', uniqueKeys: false });
  const [syntaxError] = document?.errors ?? [];
  if (syntaxError) throw usage(`${path}:${lines.linePos(syntaxError.pos[0]).line}: invalid YAML: ${withoutExcerpt(syntaxError.message)}`);
  const root = document?.contents;
  if (!document || !root || (isScalar(root) && root.value === null)) return [];
  if (!isMap(root)) throw usage(`${path}: expected a YAML mapping of "key: value" lines`);
  keepScalarsAsWritten(document);
  const aliases = new Set<string | undefined>();
  visit(document, { Alias: (_, { source }) => void aliases.add(source) });
  for (const pair of root.items) rejectUnknownSection(pair, aliases, `${path}:${lineOf(pair, lines)}`);
  const locations = new Map(root.items.map((pair) => [keyOf(pair), `${path}:${lineOf(pair, lines)}`]));
  return entriesOf(toPlain(document, path)).flatMap(([key, value]) => {
    const source = `${locations.get(key) ?? path}: ${key}`;
    const shape = sections.has(key) ? 'section' : kindOf(key);
    const [issue] = (shape && shapes[shape].safeParse(value).error?.issues) ?? [];
    if (issue) throw usage(`${source}: ${issue.message}`);
    if (key === 'discovery-config') return discoveryValues(value, source);
    return sections.has(key) ? sectionValues(key, value, source) : [valueOf(key, value, source)];
  });
}

/**
 * Throws if an unknown section contains a security or backup setting (a "protection"), which would be ignored with it. A section that a
 * YAML alias refers to is exempt, because its settings take effect where the alias is.
 */
function rejectUnknownSection(pair: Pair<unknown, unknown>, aliases: ReadonlySet<string | undefined>, location: string): void {
  const section = keyOf(pair);
  if (!isMap(pair.value) || aliases.has(pair.value.anchor) || section === '<<' || sections.has(section) || kindOf(section)) return;
  for (const entry of pair.value.items) {
    const { flag: name, value } = valueOf(flagOf(section, keyOf(entry)), isScalar(entry.value) ? (entry.value.value ?? '') : 'a list', '');
    const flag = findServerFlag(name);
    if (flag !== undefined && isProtection(flag) && turnsOn(flag, value))
      throw usage(
        `${location}: ${section}: unknown section, so ${keyOf(entry)} would be ignored; correct its name, or move that setting out of it`,
      );
  }
}

/**
 * Removes the offending text that the parser appends to some messages, because it may be an unquoted password such as
 * `*secret`.
 */
function withoutExcerpt(message: string): string {
  return message.replace(/(?:(?<=\S): | \\).*/s, '');
}

function keyOf({ key }: Pair<unknown, unknown>): string {
  return String(isScalar(key) ? key.value : key).toLowerCase();
}

/**
 * Returns the entries of a mapping with lowercase keys. As in etcd, a key with an empty value is ignored, even if it is unknown. An
 * empty setting that would turn on a protection, such as `backup-to`, is kept so that it can be refused later.
 */
function entriesOf(mapping: unknown): [string, unknown][] {
  const filled = Object.entries(mapping as object).filter(([key, value]) => value !== null || isSwitch(key.toLowerCase()));
  return [...new Map(filled.map(([key, value]): [string, unknown] => [key.toLowerCase(), value ?? '']))];
}

/**
 * Keeps scalars as they were written, so that a name such as 1.10 or true is not converted to a number or a boolean.
 */
function keepScalarsAsWritten(document: Document): void {
  visit(document, {
    Scalar(_, node) {
      const { value } = node;
      if (typeof value === 'number' || typeof value === 'boolean' || value instanceof Date) node.value = node.source ?? String(value);
    },
  });
}

function lineOf(pair: Pair<unknown, unknown>, lines: LineCounter): number {
  const at = isScalar(pair.key) ? pair.key.range?.[0] : undefined;
  return lines.linePos(at ?? 0).line;
}

/** Throws if the aliases expand excessively, as in a "billion laughs" document. */
function toPlain(document: Document, path: string): unknown {
  try {
    return document.toJS({ maxAliasCount: 10 });
  } catch (error) {
    throw usage(`${path}: invalid YAML: ${withoutExcerpt(messageOf(error))}`);
  }
}

/**
 * Converts the keys of a section to flags, skipping those that are empty or false. For example, `auto-tls` in the peer
 * section becomes `peer-auto-tls`.
 */
function sectionValues(section: string, value: unknown, source: string): RawSetting[] {
  const values = entriesOf(value)
    .filter(([, entry]) => !/^(false)?$/i.test(textOf(entry)))
    .map(([key, entry]) => valueOf(flagOf(section, key), entry, `${source}.${key}`))
    // etcd accepts this key in both TLS sections, but uses it only for peers.
    .filter(({ flag }) => flag !== 'skip-client-san-verification');
  // Elsewhere an unknown key is only a warning. In a TLS section, a misspelled key could admit clients that should be
  // rejected.
  const unknown = values.find(({ flag }) => !findServerFlag(flag) && !unsupportedFlags.has(flag));
  if (unknown && section.endsWith('-security')) throw unknownSetting(unknown.source, unknown.flag);
  return values;
}

/** Flattens the nested settings of the discovery client. For example, `client.secure.cert` becomes `discovery-cert`. */
function discoveryValues(value: unknown, source: string): RawSetting[] {
  return entriesOf(value).flatMap(([key, entry]) => {
    const location = `${source}.${key}`;
    if (typeof entry === 'object' && !Array.isArray(entry)) return discoveryValues(entry, location);
    const flag = source.endsWith('.auth') ? (authFlags[key] ?? key) : `discovery-${key}`;
    return [valueOf(flag, entry, location)];
  });
}

const authFlags: Readonly<Record<string, string>> = { username: 'discovery-user', password: 'discovery-password' };

function flagOf(section: string, key: string): string {
  const prefix = sections.get(section) ?? '';
  if (key.startsWith('allowed-')) return `${prefix || 'client-'}cert-${key}`;
  // Some guides put the full flag name inside the section. etcd ignores such a key; here it restricts access, as its
  // author intended.
  return key.startsWith(prefix) ? key : `${prefix}${key}`;
}

function valueOf(flag: string, value: unknown, location: string): RawSetting {
  const text = textOf(value);
  const kind = kindOf(flag) ?? unsupportedFlags.get(flag)?.kind;
  // An error about the value starts with its source, and quotes the value, in which this character looks like a space.
  const invisible = kind === 'boolean' || kind === 'integer' || kind === 'duration' ? invisibleCharacterIn(text) : undefined;
  const source = invisible === undefined ? location : `${location}, whose value contains ${invisible}`;
  if (kind === 'boolean') return { flag, value: yamlBooleans.get(text.toLowerCase()) ?? text, source };
  const number = kind === 'integer' || kind === 'duration' ? numberOf(text) : undefined;
  return { flag, value: Number.isInteger(number) ? BigInt(number as number).toString() : text, source };
}

/** Parses a YAML 1.1 number: an integer in any base or a float such as 8e9, with optional underscores. */
function numberOf(text: string): number | undefined {
  const plain = text.replaceAll('_', '');
  return parseGoInteger(plain) ?? (/^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(plain) ? Number(plain) : undefined);
}

function isFraction(text: string): boolean {
  return !Number.isInteger(numberOf(text) ?? 0);
}

/** The additional spellings of true and false in YAML 1.1, which is the version that etcd reads. */
const yamlBooleans: ReadonlyMap<string, string> = new Map([
  ...['yes', 'on', 'y'].map((word): [string, string] => [word, 'true']),
  ...['no', 'off', 'n'].map((word): [string, string] => [word, 'false']),
]);

function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join();
  return typeof value === 'string' ? value : JSON.stringify(value);
}
