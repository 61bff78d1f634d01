// Derives what the reader gets from the real source: the files of a lab, with bodies removed or a bug applied.
//
// A file can also contain the subject of a later lab. That function's body is hidden in the handout, and is put back
// before the reader's file runs.
import { NOT_WRITTEN } from '../checks/property.ts';
import { LABS } from '../labs/catalog.ts';
import { type Lab, type Patch, type Replacement, type Sources, filesOf } from '../labs/lab.ts';
import { readSource } from '../repository.ts';
import { type Edit, SourceFile, applyEdits } from '../source/declarations.ts';

const HIDDEN = "throw new Error('hidden');";

export function realSources(lab: Lab): Sources {
  return new Map(filesOf(lab).map((path) => [path, readSource(path)]));
}

export function handoutOf(lab: Lab): Sources {
  const sources = lab.kind === 'bug' ? patched(realSources(lab), lab.bug) : realSources(lab);
  const handout = mapFiles(sources, (file) => {
    const hidden = laterFunctions(lab, file.path).map((name) =>
      bodyEdit(file, name, ['// Hidden, because it is the subject of a later lab. The check runs the real code here.', HIDDEN]),
    );
    if (lab.kind === 'bug') return hidden;
    const task = lab.task.trim().split('\n');
    const removed = lab.functions.map((name, i) => {
      const comment = i === 0 ? [`YOUR CODE: lab "${lab.name}".`, '', ...task] : [`YOUR CODE: see the task in ${lab.functions[0]}.`];
      return bodyEdit(
        file,
        name,
        [...comment.map((line) => `// ${line}`.trimEnd()), `throw new Error('${name} ${NOT_WRITTEN}');`],
        i === 0 ? lab.from : undefined,
      );
    });
    return [...hidden, ...removed];
  });
  return lab.kind === 'write' ? mapFiles(handout, (file) => movesToTop(file, lab.functions)) : handout;
}

/**
 * Returns the edits that put the reader's functions right after the imports, so that the file opens with the task. JavaScript
 * hoists a function declaration, so its place has no effect. A method stays in its class.
 */
function movesToTop(file: SourceFile, names: readonly string[]): Edit[] {
  const { text, program } = file;
  const spans = names.filter((name) => !name.includes('.')).map((name) => file.get(name));
  const header = /^(?:\/\/.*\n)*/.exec(text)?.[0].trimEnd() ?? '';
  const top = program.body.findLast(({ type }) => type === 'ImportDeclaration')?.end ?? header.length;
  const moved = spans.map(({ start, end }) => `\n\n${text.slice(start, end)}`).join('');
  const removals = spans.map(({ start, end }) => ({ start: text.slice(0, start).trimEnd().length, end, text: '' }));
  // The edits are applied from the end, and in this order where they start at the same place.
  return [...removals, { start: top, end: top, text: moved }];
}

/** Puts the hidden bodies back. Each takes as many lines as its placeholder, so the reader's line numbers stay valid. */
export function withHiddenCode(lab: Lab, sources: Sources): Sources {
  return mapFiles(sources, (file) => {
    const real = new SourceFile(file.path, readSource(file.path));
    return laterFunctions(lab, file.path).flatMap((name) => {
      const body = file.find(name)?.body;
      const placeholder = body && file.text.slice(body.start, body.end);
      if (body === undefined || !placeholder?.includes(HIDDEN)) return [];
      return { start: body.start, end: body.end, text: real.flatten(real.bodyOf(name)) + placeholder.replace(/[^\n]/g, '') };
    });
  });
}

export function patched(sources: Sources, { file: path, function: name, edits, elsewhere = [] }: Patch): Sources {
  return mapFiles(sources, (file) => {
    if (file.path !== path) return [];
    const { start, end } = file.bodyOf(name);
    const body = replaced(file.text.slice(start, end), edits, `${name} in ${path}`);
    return [{ start: 0, end: file.text.length, text: replaced(applyEdits(file.text, [{ start, end, text: body }]), elsewhere, path) }];
  });
}

/** `where` names the text in the error that is thrown if a replacement does not fit. */
export function replaced(original: string, replacements: readonly Replacement[], where: string): string {
  return replacements.reduce((text, [find, replace]) => {
    const pattern = new RegExp(find.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&').replace(/\s+/g, '\\s+'));
    if (text.split(pattern).length !== 2) throw new Error(`${where} must contain this exactly once; update the lab: ${find}`);
    return text.replace(pattern, () => replace);
  }, original);
}

/** Returns the edit that replaces the body of a function with these lines, or its rest `from` the line with this text. */
function bodyEdit(file: SourceFile, name: string, lines: readonly string[], from?: string): Edit {
  const { start, end } = file.bodyOf(name);
  const body = file.text.slice(start, end);
  if (from !== undefined && !body.includes(from)) throw new Error(`${name} in ${file.path} must contain this; update the lab: ${from}`);
  const kept = from === undefined ? '{' : body.slice(0, body.lastIndexOf('\n', body.indexOf(from)));
  const indent = /^ */.exec(file.text.slice(file.text.lastIndexOf('\n', end - 1) + 1))?.[0] ?? '';
  return { start, end, text: `${kept}\n${lines.map((line) => `${indent}  ${line}\n`).join('')}${indent}}` };
}

function mapFiles(sources: Sources, editsOf: (file: SourceFile) => readonly Edit[]): Sources {
  return new Map([...sources].map(([path, text]) => [path, applyEdits(text, editsOf(new SourceFile(path, text)))]));
}

/** A "find the bug" lab shows the functions of later bugs, because the reader may have to search them. */
function laterFunctions(lab: Lab, path: string): string[] {
  const names = LABS.slice(LABS.indexOf(lab) + 1).flatMap((later) => {
    if (later.kind === 'write') return later.file === path ? later.functions : [];
    return lab.kind === 'write' && later.bug.file === path && !lab.functions.includes(later.bug.function) ? later.bug.function : [];
  });
  return [...new Set(names)];
}

/** Returns the real code of a lab's subject, as text for the terminal. */
export function solutionOf(lab: Lab): string {
  const [path, names] = lab.kind === 'write' ? [lab.file, lab.functions] : [lab.bug.file, [lab.bug.function]];
  const file = new SourceFile(path, readSource(path));
  const code = names.map((name) => file.linesOf(file.get(name)).join('\n')).join('\n\n');
  return `${lab.kind === 'bug' ? `${lab.explanation.trim()}\n\n` : ''}The real code, from ${path}:\n\n${code}`;
}
