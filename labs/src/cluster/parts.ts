// Chooses the three files of a cluster: the reader's where they pass their checks, and the model's for the rest.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Sources } from '../labs/lab.ts';
import type { Track } from '../labs/track.ts';
import { TRACKS } from '../labs/tracks.ts';
import { ROOT, readSource } from '../repository.ts';
import { type CompiledFile, compile } from '../runner/compile.ts';
import { UsageError } from '../runner/errors.ts';
import { foundationOf, ownFileOf } from '../runner/own-file.ts';
import { commandFor } from '../runner/report.ts';

export interface Part {
  /** The name of its track. */
  readonly name: string;
  readonly isOwn: boolean;
  readonly text: string;
  /** Takes the place of the track's blank file. */
  readonly file: CompiledFile;
}

/** Reports each choice. The model is read only where it is needed, because a handout does not have it. */
export async function chooseParts(report: (line: string) => void): Promise<Part[]> {
  const parts: Part[] = [];
  const usable = new Map<Track | undefined, Sources>();
  const missing: string[] = [];
  for (const track of TRACKS) {
    const { lab } = track;
    const own = await ownFileOf(track, (path) => report(`Checking ${path}, which has changed.`), usable.get(foundationOf(track)));
    const path = own.isUsable ? own.path : `labs/src/model/${lab.name}.ts`;
    if (own.isUsable) {
      usable.set(track, own.sources);
    } else if (!existsSync(join(ROOT, path))) {
      missing.push(`  your ${lab.name} ${own.reason}: ${commandFor(lab)}`);
      continue;
    }
    const choice = own.isUsable ? `yours, ${path}` : `the model's, because yours ${own.reason} (${commandFor(lab)})`;
    report(`${`${lab.name}:`.padEnd(9)}${choice}`);
    const text = usable.get(track)?.get(lab.file) ?? readSource(path);
    const file = compile(lab.file, text, path);
    if (file.errors.length > 0) throw new UsageError(`${path} has a syntax error: ${file.errors[0]}`);
    parts.push({ name: lab.name, isOwn: own.isUsable, text, file });
  }
  if (missing.length > 0)
    throw new UsageError(`this copy of the course has no model to stand in, so finish these files first:\n${missing.join('\n')}`);
  return parts;
}

/** Turns a frame of a stack trace in one of the parts into its place and its code. Any other line stays as it is. */
export function withSource(parts: readonly Part[], line: string): string {
  for (const { file, text } of parts) {
    const place = file.locate(line);
    if (place !== undefined) return `    at ${place}: ${text.split('\n')[Number(place.split(':').at(-1)) - 1]?.trim() ?? ''}`;
  }
  return line;
}
