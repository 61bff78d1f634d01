// Reads passwords from a terminal prompt, standard input or a file.
import { readFile } from 'node:fs/promises';
import { messageOf, textFileLines } from '@distrokv/base';
import { textToBytes } from '../byte-text.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import { parseBooleanFlag } from '../boolean.ts';

export interface NewPasswordFlags {
  /** The value of `--interactive`, or true if the flag has no value. */
  readonly interactive?: string | true;
}

/**
 * Returns false if the password is to be read from the first line of standard input, even on a terminal. Throws
 * CommandError `usage`.
 */
export function isInteractive({ interactive = true }: NewPasswordFlags): boolean {
  return interactive === true || parseBooleanFlag(interactive, '--interactive');
}

/** Prompts for the password of an existing user. Without a terminal, reads it from standard input. */
export async function promptPassword(host: Host, name: string): Promise<string> {
  if (!host.stdin.isTerminal) return readPasswordLine(host, name);
  host.stderr.write(`Password of ${name}: `);
  const password = await host.stdin.readSecret();
  host.stderr.write('\n');
  return password;
}

/** Reads a new, non-empty password. On a terminal it must be entered twice. */
export async function readNewPassword(host: Host, name: string, flags: NewPasswordFlags): Promise<string> {
  const isPrompted = isInteractive(flags) && host.stdin.isTerminal;
  const password = isPrompted ? await promptPassword(host, name) : await readPasswordLine(host, name);
  if (password === '') throw usage(`no password for ${name}: enter one at the prompt or pass it on standard input`);
  if (!isPrompted) return password;
  host.stderr.write(`Type password of ${name} again for confirmation: `);
  const confirmation = await host.stdin.readSecret();
  host.stderr.write('\n');
  if (confirmation !== password) throw usage('given passwords are different');
  return password;
}

export async function readPasswordLine(host: Host, name: string): Promise<string> {
  for await (const line of host.stdin.lines()) {
    // In UTF-16LE, a line feed is the bytes 0x0a 0x00, and the line was cut after the first. The added zero completes it. In UTF-8, the
    // zero lands on a second line, which is ignored.
    const [password = ''] = textFileLines(textToBytes(line.replace(/\n$/, '\n\0')));
    return password;
  }
  throw usage(`no password for ${name}: standard input is empty`);
}

/** Returns the first line of the file. Throws CommandError `usage`. */
export async function readPasswordFile(path: string): Promise<string> {
  const bytes = await readFile(path).catch((error: unknown) => Promise.reject(usage(`--password-file: ${messageOf(error)}`)));
  const [password = ''] = textFileLines(bytes);
  if (password === '') throw usage(`--password-file: the first line of ${path} is empty`);
  return password;
}
