// The `txn` command. It reads three sections from standard input, each ended by an empty line: the compares, the
// requests to run if all compares succeed, and the requests to run otherwise.
import { type etcdserverpb, etcdserverpb as pb, keyRange } from '@distrokv/client';
import { textToBytes } from '../byte-text.ts';
import { usage } from '../errors.ts';
import type { Host } from '../host.ts';
import type { IndexFlags } from '../indexes/flag.ts';
import { withGate } from '../indexes/index-gate.ts';
import type { Globals } from '../client/globals.ts';
import { keySelection } from './kv.ts';
import { parseLeaseId } from './lease-id.ts';
import { quote, splitWords, trimWhitespace, unescape } from './split-words.ts';

export async function runTxn(host: Host, globals: Globals, flags: { interactive?: true } & IndexFlags): Promise<void> {
  const groups = await readGroups(host, flags.interactive ?? (host.stdin.isTerminal && host.stdout.isTerminal));
  const request = {
    compare: groups[0].map(parseCompare),
    success: groups[1].map(parseOperation),
    failure: groups[2].map(parseOperation),
  };
  await withGate(host, globals, flags, async (client, format) => host.stdout.write(format.txn(await client.txn(request))));
}

const prompts = ['compares:', 'success requests (get, put, del):', 'failure requests (get, put, del):'] as const;
const groupNames = ['compares', 'success requests', 'failure requests'] as const;

/**
 * Reads the three sections. Throws CommandError `usage` if the input ends early: the writer may have crashed, and a
 * partial transaction must not run.
 */
async function readGroups(host: Host, prompting: boolean): Promise<[string[], string[], string[]]> {
  const groups: [string[], string[], string[]] = [[], [], []];
  let group = 0;
  const prompt = (): void => {
    if (prompting && group < groups.length) host.stdout.write(`${prompts[group]}\n`);
  };
  prompt();
  for await (const line of host.stdin.lines()) {
    if (!line.endsWith('\n')) break;
    const text = trimWhitespace(line);
    if (text !== '') (groups[group] as string[]).push(text);
    else {
      group++;
      prompt();
    }
    if (group === groups.length) return groups;
  }
  throw usage(
    `transaction not sent: unexpected end of input in the ${groupNames[group]}: each of the three sections must end with an empty line`,
  );
}

/** Matches TARGET("KEY") OPERATOR OPERAND. It captures the target, the key, the operator, and the operand either quoted or bare. */
const comparePattern =
  /^(c|create|m|mod|val|value|ver|version|lease)[ \t]*\([ \t]*"((?:[^"\\]|\\.)*)"[ \t]*\)[ \t]*(=|!=|<|>)[ \t]*(?:"((?:[^"\\]|\\.)*)"|((?![ \t])(?:[^"\\]|\\.)+))$/s;
const compareResults = {
  '=': pb.CompareResult.EQUAL,
  '!=': pb.CompareResult.NOT_EQUAL,
  '<': pb.CompareResult.LESS,
  '>': pb.CompareResult.GREATER,
} as const;

/** Parses a compare in etcdctl's syntax, such as `mod("key") > "0"`. Throws CommandError `usage`. */
export function parseCompare(line: string): etcdserverpb.Compare {
  const [, target, key, operator, quoted, bare] = comparePattern.exec(trimWhitespace(line)) ?? [];
  const operand = quoted ?? bare;
  if (target === undefined || key === undefined || operand === undefined)
    throw usage(
      `invalid compare ${quote(line)}: expected a form such as value("key") = "v", with value, mod, create, version or lease, and =, !=, < or >`,
    );
  const base = {
    result: compareResults[operator as keyof typeof compareResults],
    key: textToBytes(unescape(key)),
    rangeEnd: new Uint8Array(0),
  };
  const integerOperand = (): number => {
    const n = /^-?\d+$/.test(operand) ? Number(operand) : NaN;
    if (!Number.isSafeInteger(n)) throw usage(`invalid compare ${quote(line)}: ${quote(operand)} is not an integer`);
    return n;
  };
  switch (target) {
    case 'c':
    case 'create':
      return { ...base, target: pb.CompareTarget.CREATE, targetUnion: { case: 'createRevision', value: integerOperand() } };
    case 'm':
    case 'mod':
      return { ...base, target: pb.CompareTarget.MOD, targetUnion: { case: 'modRevision', value: integerOperand() } };
    case 'ver':
    case 'version':
      return { ...base, target: pb.CompareTarget.VERSION, targetUnion: { case: 'version', value: integerOperand() } };
    case 'lease':
      return { ...base, target: pb.CompareTarget.LEASE, targetUnion: { case: 'lease', value: parseLeaseId(operand) } };
    default:
      return { ...base, target: pb.CompareTarget.VALUE, targetUnion: { case: 'value', value: textToBytes(unescape(operand)) } };
  }
}

/**
 * Parses "put KEY VALUE", "get KEY [RANGE_END] [--prefix]" or "del KEY [RANGE_END] [--prefix]". Words after "--" are
 * not treated as flags. Throws CommandError `usage`.
 */
export function parseOperation(line: string): etcdserverpb.RequestOp {
  const [verb = '', ...rest] = splitWords(line);
  const end = rest.includes('--') ? rest.indexOf('--') : rest.length;
  const flags = rest.slice(0, end).filter((word) => word.startsWith('--'));
  const [key, second, ...extra] = rest.filter((word, i) => i > end || (i < end && !word.startsWith('--')));
  const unknown = flags.find((flag) => verb === 'put' || (flag !== '--prefix' && flag !== '--from-key'));
  if (key === undefined || extra.length > 0 || unknown !== undefined)
    throw usage(
      `invalid request ${quote(line)}: expected put KEY VALUE, get KEY [RANGE_END] [--prefix], or del KEY [RANGE_END] [--prefix]`,
    );
  const range = (): ReturnType<typeof keyRange> => {
    const selected = {
      ...(flags.includes('--prefix') && { prefix: true as const }),
      ...(flags.includes('--from-key') && { fromKey: true as const }),
    };
    return keyRange(textToBytes(key), keySelection(verb, second, selected));
  };
  switch (verb) {
    case 'put':
      if (second === undefined) throw usage(`invalid request ${quote(line)}: missing value`);
      return { request: { case: 'requestPut', value: pb.PutRequest.create({ key: textToBytes(key), value: textToBytes(second) }) } };
    case 'get':
      return { request: { case: 'requestRange', value: pb.RangeRequest.create(range()) } };
    case 'del':
      return { request: { case: 'requestDeleteRange', value: pb.DeleteRangeRequest.create(range()) } };
    default:
      throw usage(`invalid request ${quote(line)}: expected put, get or del`);
  }
}
