// V8 treats a `#private` member as a key that is computed: until its last compiler has been at the code, each use is a look into a table, and a private getter
// is always a call into the runtime. So in the bundle, classes that are no part of the interface have plain members: `#turn` of `Replica` is `turn$Replica`, a name
// that no subclass has. A member that has just started answers a tenth more. What programs hold stays private, so that printing it shows no insides.

/** Files of the packages whose classes stay inside. */
const inner = [
  'base/dist/varint',
  'env/dist/(time-slice|node/(file|net)\\.js)',
  '(proto|http2|raft|mvcc)/',
  'grpc/dist/(inbox|outbox|fan-out|wire/(?!metadata)|server/(?!server\\.js)|client/(call|stream-call)\\.js)',
  'lsm/dist/(keys|log|memtable|merge|rows|table/(?!table-file)|tree|write/(?!batch)|read/(?!key-iterator|keyspace\\.js|snapshot|version-iterator))',
  'server/dist/(peers|raft-log|replica|services)/',
];

export const plainMembers = {
  name: 'plain-members',
  transform: {
    filter: { id: new RegExp(`/packages/(${inner.join('|')})`), code: /#\w/ },
    // Each line stays where it is, and the maps tell no more than lines.
    handler(code) {
      return { code: withPlainMembers(code, this.parse(code)), map: null };
    },
  },
};

/** `program`: the syntax tree of `code`. */
function withPlainMembers(code, program) {
  const uses = [...usesIn(program, new Map())].toSorted((a, b) => a.start - b.start);
  let [text, at] = ['', 0];
  for (const { start, end, plain } of uses) [text, at] = [text + code.slice(at, start) + plain, end];
  return text + code.slice(at);
}

/** `names`: for each private name in scope its plain one; none for those of a class without a name. */
function* usesIn(node, names) {
  if (typeof node !== 'object' || node === null) return;
  if (node.operator === 'in' && node.left.type === 'PrivateIdentifier') throw new Error(`"#${node.left.name} in" has no plain form`);
  if (node.type === 'PrivateIdentifier' && names.get(node.name)) yield { start: node.start, end: node.end, plain: names.get(node.name) };
  const own = node.body?.type === 'ClassBody' ? node.body.body.filter(({ key }) => key?.type === 'PrivateIdentifier') : [];
  const within =
    own.length === 0 ? names : new Map([...names, ...own.map(({ key }) => [key.name, node.id && `${key.name}$${node.id.name}`])]);
  for (const child of Object.values(node)) yield* usesIn(child, within);
}
