// A bundler plugin that turns the `#private` members of internal classes into ordinary properties.
//
// V8 treats a private name as a computed key. Until the optimizing compiler has run, each access is a table lookup, and
// a private getter always calls into the runtime. In the bundle, `#log` of `Replica` therefore becomes `log$Replica`, a
// name that no subclass uses. A member that has just started serves a tenth more requests. Classes that applications
// hold keep their private members, so that printing an instance shows no internals.
import { moduleSet } from './module-set.mjs';

/** The modules whose classes are internal. */
const internalModules = [
  ...['base/varint', 'env/time-slice', 'env/node/file', 'env/node/net', 'proto', 'http2', 'raft', 'mvcc'],
  ...['grpc/inbox', 'grpc/outbox', 'grpc/fan-out', 'grpc/client/call', 'grpc/client/stream-call'],
  ...['grpc/wire', '!grpc/wire/metadata', 'grpc/server', '!grpc/server/server'],
  ...['lsm/keys', 'lsm/log', 'lsm/memtable', 'lsm/compaction', 'lsm/row-cache', 'lsm/tree'],
  ...['lsm/table', '!lsm/table/table-file', 'lsm/write', '!lsm/write/batch'],
  ...['lsm/read', '!lsm/read/key-iterator', '!lsm/read/keyspace', '!lsm/read/snapshot', '!lsm/read/version-iterator'],
  ...['server/common/scheduling/time-slices', 'server/consensus/peers', 'server/consensus/raft-log', 'server/consensus/replica'],
  ...['server/admission', 'server/api/handlers', 'server/api/pipeline', 'server/api/tasks'],
];

export function plainMembers(root) {
  const isInternal = moduleSet(root, internalModules);
  return {
    name: 'plain-members',
    transform: {
      filter: { id: /[\\/]packages[\\/]/, code: /#\w/ },
      // No line moves, and the source maps record only lines.
      handler(code, id) {
        return isInternal(id) ? { code: withPlainMembers(code, this.parse(code)), map: null } : undefined;
      },
    },
  };
}

/** `program` is the syntax tree of `code`. */
function withPlainMembers(code, program) {
  const uses = collectUses(program, new Map(), []).toSorted((a, b) => a.start - b.start);
  let [text, at] = ['', 0];
  for (const { start, end, plain } of uses) [text, at] = [text + code.slice(at, start) + plain, end];
  return text + code.slice(at);
}

/**
 * Appends the private names under `node` to `uses`, and returns that. `names` maps each private name in scope to its
 * replacement. Members of anonymous classes have none.
 */
function collectUses(node, names, uses) {
  if (node.operator === 'in' && node.left.type === 'PrivateIdentifier') throw new Error(`"#${node.left.name} in" has no plain form`);
  if (node.type === 'PrivateIdentifier' && names.get(node.name))
    uses.push({ start: node.start, end: node.end, plain: names.get(node.name) });
  const own = node.body?.type === 'ClassBody' ? node.body.body.filter(({ key }) => key?.type === 'PrivateIdentifier') : [];
  const within =
    own.length === 0 ? names : new Map([...names, ...own.map(({ key }) => [key.name, node.id && `${key.name}$${node.id.name}`])]);
  for (const child of Object.values(node)) if (typeof child === 'object' && child !== null) collectUses(child, within, uses);
  return uses;
}
