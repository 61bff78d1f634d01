// Derives small wrong variants, called mutants, from the real code of a lab, by fixed rules. A check that passes one of
// them would also pass a reader who makes that mistake.
//
// Loading the modules for each mutant would take longer than checking it. All mutants of a lab are therefore compiled
// into one file, in which each function begins by choosing among copies of its body.
import type { ESTree } from 'rolldown/utils';
import type { Lab } from '../labs/lab.ts';
import { readSource } from '../repository.ts';
import { type Edit, SourceFile, type Span, applyEdits } from '../source/declarations.ts';

export interface Mutant {
  /** Quotes the code and the change, as in "flag > 1: > → >=". It is unique in its lab, and does not depend on line numbers. */
  readonly name: string;
  readonly function: string;
  readonly edit: Edit;
}

/** The global `labMutant`, through which the file from `withMutants` is controlled. */
export interface MutantSwitch {
  /** The index of the mutant that runs, or -1 for the real code. */
  active: number;
  /** Is called for each call and each turn of a loop, with the index of the copy that runs. It may throw. */
  step(index: number): void;
}

const OPERATORS: Readonly<Record<string, readonly string[]>> = {
  '<': ['<=', '>'],
  '<=': ['<', '>='],
  '>': ['>=', '<'],
  '>=': ['>', '<='],
  '===': ['!=='],
  '!==': ['==='],
  '&&': ['||'],
  '||': ['&&'],
  '+': ['-'],
  '-': ['+'],
  '+=': ['-='],
  '-=': ['+='],
};
const CALLS: Readonly<Record<string, string>> = {
  'Math.min': 'Math.max',
  'Math.max': 'Math.min',
  'Math.floor': 'Math.ceil',
  'Math.ceil': 'Math.floor',
};
const DROPPABLE = /^(Expression|Return|Throw|Break|Continue)Statement$/;
const LOOP = /^(For|ForOf|ForIn|While|DoWhile)Statement$/;
const QUOTE_LENGTH = 72;

function subjectOf(lab: Lab): { file: SourceFile; functions: readonly string[] } {
  const [path, functions] = lab.kind === 'write' ? [lab.file, lab.functions] : [lab.bug.file, [lab.bug.function]];
  return { file: new SourceFile(path, readSource(path)), functions };
}

interface Place {
  readonly node: ESTree.Node;
  readonly parent: ESTree.Node;
}

/** Lists the nodes within a span of the file, parents first. Types are left out. */
function nodesIn(file: SourceFile, span: Span): Place[] {
  const below = (parent: ESTree.Node): Place[] =>
    Object.entries(parent)
      .flatMap(([key, value]: [string, unknown]) => (/^(parent|type[A-Z]\w+|returnType)$/.test(key) ? [] : value))
      .filter((value): value is ESTree.Node => typeof value === 'object' && value !== null && 'type' in value)
      .filter(({ start, end }) => start < span.end && end > span.start)
      .flatMap((node) => [{ node, parent }, ...below(node)]);
  return below(file.program).filter(({ node }) => node.start >= span.start && node.end <= span.end);
}

type Change = readonly [quoted: Span, description: string, replaced: Span, text: string];

function* changesOf({ node, parent }: Place, textOf: (span: Span) => string): Iterable<Change> {
  if (DROPPABLE.test(node.type)) yield [node, 'dropped', node, ';'];
  if ('test' in parent && parent.test === node && parent.type !== 'SwitchCase') {
    for (const value of ['true', 'false']) yield [node, `forced ${value}`, node, value];
    yield [node, 'negated', node, `!(${textOf(node)})`];
  }
  if (node.type === 'BinaryExpression' || node.type === 'LogicalExpression' || node.type === 'AssignmentExpression') {
    const { left, operator, right } = node;
    for (const other of OPERATORS[operator] ?? [])
      yield [node, `${operator} → ${other}`, node, `((${textOf(left)}) ${other} (${textOf(right)}))`];
    if (operator === '&&' || operator === '||') {
      yield [node, `left of ${operator} dropped`, node, textOf(right)];
      yield [node, `right of ${operator} dropped`, node, textOf(left)];
    }
  } else if (node.type === 'Literal' && typeof node.value === 'number') {
    for (const value of [node.value + 1, node.value - 1]) yield [parent, `${node.value} → ${value}`, node, `(${value})`];
  } else if (node.type === 'Literal' && typeof node.value === 'boolean') {
    yield [parent, `${node.value} → ${!node.value}`, node, `${!node.value}`];
  } else if (node.type === 'AwaitExpression') yield [node, 'not awaited', node, `(${textOf(node.argument)})`];
  else if (node.type === 'UnaryExpression' && node.operator === '!') yield [node, '! dropped', node, textOf(node.argument)];
  else if (node.type === 'MemberExpression') {
    const other = CALLS[textOf(node)];
    if (other !== undefined) yield [parent, other, node, other];
    // A length or a position in the log is where a reader is off by one without writing a number.
    const isAssigned = (parent.type === 'AssignmentExpression' && parent.left === node) || parent.type === 'UpdateExpression';
    const [name] = /\b(length|\w+Index|commit|match|next)$/.exec(textOf(node)) ?? [];
    if (
      name !== undefined &&
      !isAssigned &&
      !/^(Binary|Member)Expression$/.test(parent.type) &&
      !('callee' in parent && parent.callee === node)
    )
      for (const sign of ['+', '-']) yield [parent, `${name} ${sign} 1`, node, `(${textOf(node)} ${sign} 1)`];
  }
}

/** Returns the mutants of what the reader writes, or of the function that holds the bug. */
export function mutantsOf(lab: Lab): Mutant[] {
  const { file, functions } = subjectOf(lab);
  const textOf = ({ start, end }: Span): string => file.text.slice(start, end);
  const quote = (span: Span): string => {
    const code = file.flatten(span).replace(/\s+/g, ' ').replace(/;$/, '');
    return code.length > QUOTE_LENGTH ? `${code.slice(0, QUOTE_LENGTH / 2)}…${code.slice(-QUOTE_LENGTH / 2)}` : code;
  };
  const counts = new Map<string, number>();
  return functions.flatMap((name, i) => {
    const body = file.bodyOf(name);
    const from = i === 0 && lab.kind === 'write' ? lab.from : undefined;
    const start = from === undefined ? body.start : file.text.lastIndexOf('\n', file.text.indexOf(from, body.start));
    const changes = nodesIn(file, { start, end: body.end }).flatMap((place) => [...changesOf(place, textOf)]);
    // Two rules can make the same change, such as forcing a condition that is a literal.
    const edits = new Set<string>();
    return changes.flatMap(([quoted, description, { start, end }, text]) => {
      const key = `${start} ${end} ${text}`;
      if (text === textOf({ start, end }) || edits.has(key)) return [];
      edits.add(key);
      const title = `${quote(quoted)}: ${description}`;
      const count = (counts.get(title) ?? 0) + 1;
      counts.set(title, count);
      return { name: count === 1 ? title : `${title} (${count})`, function: name, edit: { start, end, text } };
    });
  });
}

/** Returns the file of a lab with all of these mutants in it. See `MutantSwitch`. */
export function withMutants(lab: Lab, mutants: readonly Mutant[]): { path: string; text: string } {
  const { file, functions } = subjectOf(lab);
  const edits = functions.map((name): Edit => {
    const body = file.bodyOf(name);
    const loops = nodesIn(file, body).flatMap(({ node }) => (LOOP.test(node.type) && 'body' in node ? [(node.body as Span).start] : []));
    const copy = (index: number, changes: readonly Edit[]): string => {
      const steps = loops
        .filter((at) => !changes.some(({ start, end }) => start < at && at < end))
        .map((at) => ({ start: at, end: at, text: `if (labMutant.step(${index})); else ` }));
      const shifted = [...changes, ...steps].map(({ start, end, text }) => ({ start: start - body.start, end: end - body.start, text }));
      return `labMutant.step(${index}); ${applyEdits(file.text.slice(body.start, body.end), shifted)}`;
    };
    const cases = mutants.flatMap((mutant, i) => (mutant.function === name ? `case ${i}: ${copy(i, [mutant.edit])} return;\n` : []));
    return { ...body, text: `{ switch (labMutant.active) {\n${cases.join('')}default: ${copy(-1, [])} } }` };
  });
  return { path: file.path, text: applyEdits(file.text, edits) };
}
