// Emits the public TypeScript API of a .proto file: interfaces, enums, message types and services. Comments in the
// .proto file become doc comments.
import { camel, resolve, stem } from './names.mjs';

/**
 * Fields that a message gained after its type was released. Their properties are optional, so that an object literal
 * written for that release still compiles. `create` and `decode` fill them in, and `encode` takes an absent one for its
 * default.
 */
const ADDED_FIELDS = new Set(['StatusResponse.featureLevel', 'StatusResponse.unreachablePeers', 'StorageResponse.release']);

export function emitTypes(files, file) {
  const imports = new Map();
  const use = (type) => {
    if (type.file !== undefined && type.file !== file) {
      const from = imports.get(type.file) ?? new Set();
      imports.set(type.file, from.add(type.name));
    }
    return type.ts;
  };
  // A method refers to the codecs of its messages, and not only to their types.
  const values = new Set();
  const useValue = (type) => {
    values.add(type.name);
    return use(type);
  };
  const importList = (names) =>
    names.some((name) => values.has(name))
      ? `{ ${names.map((name) => (values.has(name) ? name : `type ${name}`)).join(', ')} }`
      : `type { ${names.join(', ')} }`;
  const body = [
    ...file.enums.map(emitEnum),
    ...file.messages.map((message) => emitMessage(files, file, message, use)),
    ...file.services.map((service) => emitService(files, file, service, useValue)),
  ];
  const methodImport = file.services.length > 0 ? 'GeneratedType, Method' : 'GeneratedType';
  return [
    `// Generated from proto/${file.name} by generator/main.mjs. Do not edit; run \`npm run generate\`.`,
    ...file.comment.split('\n').map((line) => `// ${line}`),
    `import { messageType } from '../codec.ts';`,
    `import type { ${methodImport} } from '../message.ts';`,
    ...[...imports].map(([from, names]) => `import ${importList([...names])} from './${stem(from)}.ts';`),
    `import * as codec from './${stem(file)}.codec.ts';`,
    '',
    ...body,
  ].join('\n');
}

/** Formats a doc comment, or returns an empty string if there is no text. */
export function doc(comment) {
  if (comment === '') return '';
  const lines = comment.split('\n');
  return lines.length === 1 ? `/** ${comment} */\n` : `/**\n${lines.map((line) => ` * ${line}\n`).join('')} */\n`;
}

/** Enums are open in proto3: values from a newer version must be preserved, so the emitted type is `number`. */
function emitEnum({ comment, name, values }) {
  const members = values.map((value) => `${doc(value.comment)}${value.name}: ${value.number},\n`).join('');
  const types = values.map((value) => `readonly ${value.name}: ${value.number};`).join(' ');
  const about = doc(`${comment === '' ? '' : `${comment}\n`}This enum is open: a newer version may send values that are not listed here.`);
  return `${about}export type ${name} = number;\nexport const ${name}: { ${types} } = {\n${members}};\n`;
}

/** Returns a message's comment. Without one, a request or response gets a summary that names its method. */
function summaryOf(file, { name, comment }) {
  if (comment !== '') return comment;
  for (const service of file.services) {
    const method = service.methods.find(({ request, response }) => request === name || response === name);
    if (method !== undefined) return `The ${method.request === name ? 'request' : 'response'} of \`${service.name}.${method.name}\`.`;
  }
  return '';
}

function emitMessage(files, file, message, use) {
  const { name } = message;
  const numbers = message.fields.map((field) => `${camel(field.name)}: ${field.number}`).join(', ');
  const type = `export const ${name}: GeneratedType<${name}> = messageType('${file.package}.${name}', codec.create${name}, codec.read${name}, codec.write${name}, { ${numbers} });\n`;
  const fields = properties(message).map(
    (property) =>
      `${doc(property.comment)}readonly ${property.name}${property.isOptional ? '?' : ''}: ${propertyType(files, file, message, property, use)};\n`,
  );
  if (fields.length === 0) return `${doc(summaryOf(file, message))}export type ${name} = Readonly<Record<string, never>>;\n${type}`;
  return `${doc(summaryOf(file, message))}export interface ${name} {\n${fields.join('')}}\n${type}`;
}

/** Returns the TypeScript properties of a message. A oneof becomes one property, at the position of its first case. */
export function properties(message) {
  const result = [];
  for (const field of message.fields) {
    const isOptional = ADDED_FIELDS.has(`${message.name}.${field.name}`);
    if (field.oneof === undefined) result.push({ name: camel(field.name), comment: field.comment, field, isOptional });
    else if (!result.some((other) => other.oneof === field.oneof)) {
      const { comment } = message.oneofs.find((oneof) => oneof.name === field.oneof);
      const cases = message.fields.filter((other) => other.oneof === field.oneof);
      result.push({ name: camel(field.oneof), comment, oneof: field.oneof, cases });
    }
  }
  return result;
}

export function propertyType(files, file, message, { field, cases }, use) {
  const typeOf = (each) => resolve(files, file, each.type, { jsNumber: each.jsNumber, scope: message.name });
  if (cases !== undefined) {
    return [...cases.map((each) => `{ readonly case: '${camel(each.name)}'; readonly value: ${use(typeOf(each))} }`), 'undefined'].join(
      ' | ',
    );
  }
  const type = typeOf(field);
  const ts = use(type);
  if (field.mapKey !== undefined) return `ReadonlyMap<${resolve(files, file, field.mapKey).ts}, ${ts}>`;
  if (field.repeated) return `readonly ${ts}[]`;
  return type.kind === 'message' ? `${ts} | undefined` : ts;
}

function emitService(files, file, service, use) {
  const typeName = `${file.package}.${service.name}`;
  const methods = service.methods.map((method) => {
    const request = use(resolve(files, file, method.request));
    const response = use(resolve(files, file, method.response));
    const kind = method.requestStream
      ? method.responseStream
        ? 'bidi-stream'
        : 'client-stream'
      : method.responseStream
        ? 'server-stream'
        : 'unary';
    return { ...method, key: camel(method.name), request, response, kind };
  });
  const types = methods.map((m) => `${doc(m.comment)}readonly ${m.key}: Method<${m.request}, ${m.response}, '${m.kind}'>;\n`);
  const values = methods.map(
    (m) => `${m.key}: { path: '/${typeName}/${m.name}', kind: '${m.kind}', request: ${m.request}, response: ${m.response} },\n`,
  );
  return (
    `${doc(service.comment)}export const ${service.name}: {\nreadonly typeName: '${typeName}';\nreadonly methods: {\n${types.join('')}};\n} = {\n` +
    `typeName: '${typeName}',\nmethods: {\n${values.join('')}},\n};\n`
  );
}
