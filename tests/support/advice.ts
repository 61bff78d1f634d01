// Finds the commands and flags that a page of the manual advises, in its code blocks and inside its sentences.
import { commandsOf, readPage } from './manual.ts';

export interface Command {
  readonly text: string;
  readonly user: 'root' | 'distrokv';
}

export interface Advice extends Command {
  /** False for a part of a command, such as a flag. */
  readonly isWhole: boolean;
  /** The sentence or table row that contains it, or that introduces its code block. */
  readonly sentence: string;
}

/** The time in the manual's examples. */
export const EXAMPLE_TIME = '2026-03-01T12:30:00Z';

/** The words that the CLI's commands, subcommands and aliases consist of. */
const commandWords = new Set(
  readPage('reference/cli')
    .match(/(?<=\*\*`)distrokv [a-z -]+|(?<=alias `)\w+/g)
    ?.flatMap((name) => name.trim().split(' ')),
);

const sentencesOf = (prose: string): string[] =>
  prose
    .trim()
    .split(/\n\n|\n *(?=- |\d\. |\|)/)
    .flatMap((part) => part.replaceAll(/\s+/g, ' ').split(/(?<=\.\**) (?!\|)/));

export function adviceIn(markdown: string): Advice[] {
  return [...markdown.matchAll(/(.*?)(?:```([\w ]*)\n(.*?)```|$)/gs)].flatMap(([, prose = '', language = '', code = '']) => {
    const sentences = sentencesOf(prose);
    return [...sentences.flatMap(adviceInSentence), ...adviceInBlock(language, code, sentences.at(-1) ?? '')];
  });
}

function adviceInBlock(language: string, code: string, sentence: string): Advice[] {
  if (['text', 'json', 'yaml'].includes(language)) return [];
  const lines = commandsOf(code);
  const commands = language === 'console' ? lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2)) : lines;
  return commands.map((text) => ({ text, user: language === 'sh root' ? 'root' : 'distrokv', isWhole: true, sentence }));
}

/** Inline code counts if it follows "run", has a flag or a word that discards data, or begins like a command of the CLI. */
function adviceInSentence(sentence: string): Advice[] {
  const user = /\bas root\b/i.test(sentence) ? 'root' : 'distrokv';
  return [...sentence.matchAll(/(\brun )?\[?`([^`]+)`/gi)]
    .filter(
      ([, run, text = '']) =>
        run !== undefined || /(^| )--?\w/.test(text) || warningsOf(text).length > 0 || commandWords.has(text.split(' ')[0] ?? ''),
    )
    .map(([, , text = '']) => ({ text, user, isWhole: text.startsWith('distrokv '), sentence }));
}

/** A word in capitals stands for one argument, and `…` for several. A part of a command may omit any. */
export function follows(command: Command, { text, user, isWhole }: Advice): boolean {
  const words = text.split(' ').map((word) => {
    if (word === '…') return '.+';
    return /^[A-Z]+$/.test(word) || word === EXAMPLE_TIME ? '\\S+' : word.replaceAll(/\W/g, '\\$&');
  });
  const pattern = isWhole ? `^${words.join(' ')}$` : `(^| )${words.join(' (.+ )?')}([ =]|$)`;
  return command.user === user && new RegExp(pattern).test(command.text);
}

/** The words that make a command discard data, and what its sentence must then say. */
const WARNINGS: readonly (readonly [word: RegExp, warning: RegExp])[] = [
  [/^(compact|compaction|--mark-compacted|--auto-compact)$/, /\bdiscards? (all|the) history/],
  [/^(del|-*delete|remove|revoke|prune|rm|uninstall)$/, /\b(delete|discard)s?\b/i],
  [/^(put|import)$/, /\boverwrites?\b/],
  [/^(repair|--force-new-cluster|--allow-incomplete|restore=true)$/, /\b(loses?|(what is|may be|may have) lost|discards?)\b/],
];

const warningsOf = (text: string): RegExp[] =>
  WARNINGS.flatMap(([word, warning]) => (text.split(' ').some((each) => word.test(each)) ? warning : []));

/** Whether the command discards data, and its sentence does not say so outside of code, link targets and denials. */
export function lacksWarning({ text, sentence }: Advice): boolean {
  const prose = sentence.replaceAll(/`[^`]*`|\]\([^)]*\)|\b(never|not) \w+/g, '');
  return warningsOf(text).some((warning) => !warning.test(prose));
}
