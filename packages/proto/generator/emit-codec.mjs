// Emits the functions that create, decode and encode each message of a .proto file. The code uses no tables at run
// time: each field becomes a `case` in the decoder and an `if` in the encoder.
import { properties, propertyType } from './emit-types.mjs';
import { camel, resolve, stem } from './names.mjs';

/** Identifiers that the emitted functions use, and that a field therefore cannot be named. */
const RESERVED_NAMES = new Set(['r', 'w', 'm', 'end', 'tag', 'before', 'entry', 'fields']);

export function emitCodec(files, file) {
  const messages = file.messages.flatMap((message) => [...entries(message), message]);
  const imports = { types: new Map(), values: new Map(), base: new Set(), codec: new Set(), reader: new Set() };
  const addImport = (map, from, name) => map.set(from, (map.get(from) ?? new Set()).add(name));
  const context = {
    files,
    file,
    imports,
    /** The types that appear as a field of another message. Each needs an empty instance to decode into. */
    parts: embeddedTypesOf(files, file),
    useType(type) {
      if (type.file !== undefined && !type.isEntry) addImport(imports.types, type.file, type.name);
      return type.ts;
    },
    useValue(type, name) {
      if (type.file !== file && !type.isEntry) addImport(imports.values, type.file, name);
      return name;
    },
  };
  const body = messages.map((message) => emitMessage(context, message));
  for (const message of file.messages) addImport(imports.types, file, message.name);
  const lines = (kind, map, suffix) =>
    [...map].map(([from, names]) => `import ${kind}{ ${[...names].toSorted().join(', ')} } from './${stem(from)}${suffix}.ts';`);
  const importLine = (names, from) => (names.size > 0 ? [`import { ${[...names].toSorted().join(', ')} } from '${from}';`] : []);
  return [
    `// Generated from proto/${file.name} by generator/main.mjs. Do not edit; run \`npm run generate\`.`,
    '// Decoding merges fields into `before`. Encoding runs back to front; see writer.ts.',
    ...importLine(imports.base, '@distrokv/base'),
    ...importLine(imports.codec, '../codec.ts'),
    imports.reader.size > 0
      ? `import { ${[...imports.reader].toSorted().join(', ')}, type Reader } from '../reader.ts';`
      : `import type { Reader } from '../reader.ts';`,
    `import type { Writer } from '../writer.ts';`,
    ...lines('type ', imports.types, ''),
    ...lines('', imports.values, '.codec'),
    '',
    ...body,
  ].join('\n');
}

/**
 * Returns the entry types of a message's maps. A map is encoded as a repeated key-value message (protobuf "Encoding",
 * Maps).
 */
function entries(message) {
  return message.fields
    .filter((field) => field.mapKey !== undefined)
    .map((field) => ({
      name: entryName(message, field),
      comment: '',
      oneofs: [],
      isEntry: true,
      fields: [
        { comment: '', name: 'key', number: 1, type: field.mapKey, repeated: false, jsNumber: false },
        { comment: '', name: 'value', number: 2, type: field.type, repeated: false, jsNumber: field.jsNumber },
      ],
    }));
}

const entryName = (message, field) => `${message.name}${camel(field.name)[0].toUpperCase()}${camel(field.name).slice(1)}Entry`;

function embeddedTypesOf(files, file) {
  const parts = new Set();
  for (const other of files) {
    for (const message of other.messages) {
      for (const field of message.fields) {
        const type = resolve(files, other, field.type, { scope: message.name });
        if (type.kind === 'message' && type.file === file) parts.add(type.name);
        if (field.mapKey !== undefined && other === file) parts.add(entryName(message, field));
      }
    }
  }
  return parts;
}

function emitMessage(context, message) {
  const { name } = message;
  const all = properties(message);
  for (const { name: property } of all)
    if (RESERVED_NAMES.has(property)) throw new Error(`${name}.${property}: field name is reserved by the generated code`);
  const typeOf = (field) => typeOfField(context, message, field);
  const exported = message.isEntry ? '' : 'export ';
  const empty = context.parts.has(name) ? `${exported}const empty${name}: ${name} = create${name}({});\n` : '';
  const shape = message.isEntry
    ? `interface ${name} {\n${all.map((p) => `readonly ${p.name}: ${propertyType(context.files, context.file, message, p, context.useType)};\n`).join('')}}\n`
    : '';
  const defaults = all.map((property) => `${property.name}: ${defaultOf(context, typeOf, property)},\n`).join('');
  const names = all.map((property) => property.name).join(', ');
  const binding = ({ name: property, field, isOptional }) => (isOptional ? `${property} = ${zeroOf(context, typeOf, field)}` : property);
  const create = `${exported}function create${name}(${all.length > 0 ? 'fields' : '_fields'}: Partial<${name}>): ${name} {\nreturn {${defaults}};\n}\n`;
  const cases = message.fields.map((field) => emitRead(context, message, field, typeOf(field))).join('');
  const known = JSON.stringify(message.fields.map((field) => field.number));
  const loop =
    all.length > 0
      ? `while (r.at < end) {\nconst tag = r.tag();\nswitch (tag) {\n${cases}default:\nr.unknown(tag, ${known});\n}\n}\n`
      : `while (r.at < end) r.unknown(r.tag(), []);\n`;
  const read =
    `${exported}function read${name}(r: Reader, end: number, ${all.length > 0 ? 'before' : '_before'}: ${name}): ${name} {\n` +
    `${all.length > 0 ? `let { ${all.map(binding).join(', ')} } = before;\n` : ''}${loop}r.leave(end);\nreturn { ${names} };\n}\n`;
  const writes = writeOrder(all).map((property) => emitWrite(context, message, property, typeOf));
  const optional = all.filter(({ isOptional }) => isOptional);
  if (optional.length > 0) writes.unshift(`const { ${optional.map(binding).join(', ')} } = m;\n`);
  const write = `${exported}function write${name}(${writes.length > 0 ? 'w' : '_w'}: Writer, ${writes.length > 0 ? 'm' : '_m'}: ${name}): void {\n${writes.join('')}}\n`;
  return [shape, create, empty, read, write].filter((part) => part !== '').join('\n');
}

function typeOfField(context, message, field) {
  if (field.mapKey !== undefined) {
    const name = entryName(message, field);
    return { kind: 'message', name, ts: name, isEntry: true, file: context.file, wire: 2 };
  }
  return resolve(context.files, context.file, field.type, { jsNumber: field.jsNumber, scope: message.name });
}

const tagOf = (field, wire) => (field.number << 3) | wire;

/** Returns the expression that initializes a property in `create`. */
function defaultOf(context, typeOf, { name, field }) {
  const zero = field && zeroOf(context, typeOf, field);
  return zero === undefined ? `fields.${name}` : `fields.${name} ?? ${zero}`;
}

/** Returns the expression for a field's proto3 default. A field that holds one message has none. */
function zeroOf(context, typeOf, field) {
  if (field.mapKey !== undefined) return from(context.imports.codec, 'noEntries');
  if (field.repeated) return from(context.imports.codec, 'noItems');
  const type = typeOf(field);
  if (type.kind === 'message') return undefined;
  return type.zero === 'EMPTY' ? from(context.imports.base, 'EMPTY') : type.zero;
}

function from(names, name) {
  names.add(name);
  return name;
}

function emitRead(context, message, field, type) {
  const isMessage = type.kind === 'message';
  const read = isMessage ? context.useValue(type, `read${type.name}`) : '';
  const empty = isMessage ? context.useValue(type, `empty${type.name}`) : '';
  const name = camel(field.name);
  const one = isMessage ? `${read}(r, r.enter(), ${empty})` : `r.${type.read}()`;
  const at = (wire) => `case ${tagOf(field, wire)}:\n`;

  if (field.oneof !== undefined) {
    const holder = camel(field.oneof);
    const value = isMessage ? `${read}(r, r.enter(), ${holder}?.case === '${name}' ? ${holder}.value : ${empty})` : one;
    return `${at(type.wire)}${holder} = { case: '${name}', value: ${value} };\nbreak;\n`;
  }
  if (field.mapKey !== undefined) {
    const valueType = resolve(context.files, context.file, field.type);
    if (valueType.kind !== 'message') throw new Error(`${message.name}.${field.name}: a map of ${field.type} is not supported`);
    const fallback = context.useValue(valueType, `empty${valueType.name}`);
    const insert = from(context.imports.reader, 'insert');
    return `${at(2)}{\nconst entry = ${one};\n${name} = ${insert}(${name}, entry.key, entry.value ?? ${fallback});\nbreak;\n}\n`;
  }
  if (field.repeated) {
    const append = `${name} = ${from(context.imports.reader, 'append')}(${name}, ${one});\nbreak;\n`;
    if (type.wire === 2) return `${at(2)}${append}`;
    // A repeated scalar may arrive packed or unpacked (protobuf "Encoding", Packed).
    if (type.read !== 'int32') throw new Error(`${message.name}.${field.name}: repeated ${field.type} is not supported`);
    return `${at(2)}${name} = r.packedInt32(${name});\nbreak;\n${at(0)}${append}`;
  }
  if (isMessage) return `${at(2)}${name} = ${read}(r, r.enter(), ${name} ?? ${empty});\nbreak;\n`;
  return `${at(type.wire)}${name} = ${one};\nbreak;\n`;
}

/** Sorts properties by descending field number, since the writer runs backward. A oneof sorts by its highest case. */
function writeOrder(all) {
  const last = ({ field, cases }) => (cases === undefined ? field.number : Math.max(...cases.map((each) => each.number)));
  return all.toSorted((a, b) => last(b) - last(a));
}

function emitWrite(context, message, { name, field, cases, isOptional }, typeOf) {
  const value = isOptional ? name : `m.${name}`;
  const nested = (type, tag, what) =>
    `const end = w.mark();\n${context.useValue(type, `write${type.name}`)}(w, ${what});\nw.close(${tag}, end);\n`;

  if (cases !== undefined) {
    const arms = cases.map((each) => {
      const type = typeOf(each);
      const tag = tagOf(each, type.wire);
      const body = type.kind === 'message' ? nested(type, tag, `${value}.value`) : `w.${type.write}(${tag}, ${value}.value);\n`;
      return `case '${camel(each.name)}': ${type.kind === 'message' ? `{\n${body}break;\n}` : `\n${body}break;`}\n`;
    });
    return `if (${value} !== undefined) {\nswitch (${value}.case) {\n${arms.join('')}default:\n${from(context.imports.base, 'unreachable')}(${value});\n}\n}\n`;
  }
  const type = typeOf(field);
  const tag = tagOf(field, type.wire);
  if (field.mapKey !== undefined) {
    return `for (const [key, value] of [...${value}].reverse()) {\n${nested(type, tag, '{ key, value }')}}\n`;
  }
  if (field.repeated) {
    if (type.wire === 0) return `if (${value}.length > 0) w.packedInt32(${tagOf(field, 2)}, ${value});\n`;
    const item = `${value}[i] as ${context.useType(type)}`;
    const body = type.kind === 'message' ? nested(type, tag, item) : `w.${type.write}(${tag}, ${item});\n`;
    return `for (let i = ${value}.length - 1; i >= 0; i--) {\n${body}}\n`;
  }
  if (type.kind === 'message') return `if (${value} !== undefined) {\n${nested(type, tag, value)}}\n`;
  return `if (${type.isSet(value)}) w.${type.write}(${tag}, ${value});\n`;
}
