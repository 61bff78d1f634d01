// Reads a .proto file with protobufjs, and converts it to the plain objects that the emitters take. Whatever they do not
// support is an error, so that nothing is silently omitted from the generated code.
import protobuf from 'protobufjs';

/**
 * @typedef {{ comment: string, name: string, number: number, type: string, repeated: boolean, mapKey?: string,
 * jsNumber: boolean, oneof?: string }} Field
 * @typedef {{ comment: string, name: string, fields: Field[], oneofs: { name: string, comment: string }[] }} Message
 * @typedef {{ comment: string, name: string, scope: string, protoName: string, values: { comment: string, name: string,
 * number: number }[] }} Enum
 * @typedef {{ comment: string, name: string, request: string, response: string, requestStream: boolean, responseStream:
 * boolean }} Rpc
 * @typedef {{ comment: string, name: string, methods: Rpc[] }} Service
 * @typedef {{ name: string, comment: string, package: string, imports: string[], messages: Message[], enums: Enum[],
 * services: Service[] }} ProtoFile
 */

/** @returns {ProtoFile} */
export function parseProto(source, fileName) {
  try {
    if (!/^syntax = "proto3";/m.test(source)) throw new Error('only proto3 is supported');
    const parsed = protobuf.parse(source, { keepCase: true, alternateCommentMode: true });
    // protobufjs keeps only the comments of declarations, and not the one that opens the file.
    const comment = /^(\/\/.*\n)*/
      .exec(source)[0]
      .replace(/^\/\/ ?/gm, '')
      .trimEnd();
    const file = { name: fileName, comment, package: parsed.package, imports: parsed.imports ?? [], messages: [], enums: [], services: [] };
    for (const each of parsed.root.lookup(parsed.package).nestedArray) {
      if (each instanceof protobuf.Type) {
        file.messages.push(messageOf(each));
        file.enums.push(...each.nestedArray.map((nested) => enumOf(nested, each.name)));
      } else if (each instanceof protobuf.Service) file.services.push({ ...declarationOf(each), methods: each.methodsArray.map(methodOf) });
      else file.enums.push(enumOf(each, ''));
    }
    return file;
  } catch (error) {
    throw new Error(`${fileName}: ${error.message}`, { cause: error });
  }
}

/** protobufjs also reports the label `optional` as an option. */
function declarationOf({ name, comment, options = {} }) {
  for (const [option, value] of Object.entries(options))
    if (option !== 'jstype' || value !== 'JS_NUMBER') throw new Error(`the option ${option} of ${name} is not supported`);
  return { name, comment: comment ?? '' };
}

function messageOf(type) {
  return { ...declarationOf(type), fields: type.fieldsArray.map(fieldOf), oneofs: type.oneofsArray.map(declarationOf) };
}

function fieldOf(field) {
  const { id: number, type, repeated, keyType: mapKey, options, partOf } = field;
  return { ...declarationOf(field), number, type, repeated, mapKey, jsNumber: options?.jstype === 'JS_NUMBER', oneof: partOf?.name };
}

/** `scope` is the name of the enclosing message, or empty for a top-level enum. See `flatName`. */
function enumOf(each, scope) {
  if (!(each instanceof protobuf.Enum)) throw new Error(`${each.name} is a nested message or an extension, which is not supported`);
  const values = Object.entries(each.values).map(([name, number]) => ({ comment: each.comments[name] ?? '', name, number }));
  return { ...declarationOf(each), name: flatName(scope, each.name), scope, protoName: each.name, values };
}

function methodOf(method) {
  const { requestType: request, responseType: response, requestStream = false, responseStream = false } = method;
  return { ...declarationOf(method), request, response, requestStream, responseStream };
}

/**
 * Returns the TypeScript name of a nested enum. It keeps its own name, except that `Type` is too generic and gets the
 * message's name as a prefix.
 */
export function flatName(scope, name) {
  return name === 'Type' ? `${scope}${name}` : name;
}
