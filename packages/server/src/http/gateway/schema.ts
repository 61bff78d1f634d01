// The schemas of messages and methods for JSON transcoding. They are read from the file descriptors that gRPC server
// reflection also serves.
import { WireReader, fileDescriptors } from '@distrokv/proto';

export type ScalarKind = 'bool' | 'bytes' | 'enum' | 'int32' | 'int64' | 'string' | 'uint32' | 'uint64';

export interface Field {
  /** The name in the .proto file. Responses use it. */
  readonly name: string;
  /** The name in lowerCamelCase. Requests may use it, and error messages do. */
  readonly jsonName: string;
  readonly number: number;
  /** The field's position in the message's declaration. */
  readonly index: number;
  readonly kind: ScalarKind | 'message';
  readonly isRepeated: boolean;
  /** The full name of the oneof that contains the field, if any. */
  readonly oneof: string | undefined;
  /** The field's schema, if its kind is `message`. */
  readonly message: MessageSchema | undefined;
  /** The field's values, if its kind is `enum`. */
  readonly values: EnumSchema | undefined;
}

export interface MessageSchema {
  /** The fields by number. */
  readonly fields: ReadonlyMap<number, Field>;
  /** The fields by both `name` and `jsonName`. */
  readonly byName: ReadonlyMap<string, Field>;
}

export interface EnumSchema {
  readonly names: ReadonlyMap<number, string>;
  readonly numbers: ReadonlyMap<string, number>;
}

/** The type numbers of FieldDescriptorProto (descriptor.proto). The code generator supports no other types. */
const kinds: Readonly<Record<number, Field['kind']>> = {
  3: 'int64',
  4: 'uint64',
  5: 'int32',
  8: 'bool',
  9: 'string',
  11: 'message',
  12: 'bytes',
  13: 'uint32',
  14: 'enum',
};
/** The label of a repeated field. */
const REPEATED = 3;

// The field numbers of the messages in descriptor.proto.
const FILE = { package: 2, messageType: 4, enumType: 5, service: 6 } as const;
const SERVICE = { name: 1, method: 2 } as const;
const METHOD = { name: 1, inputType: 2, outputType: 3, clientStreaming: 5, serverStreaming: 6 } as const;
const MESSAGE = { name: 1, field: 2, nestedType: 3, enumType: 4, oneofDecl: 8 } as const;
const FIELD = { name: 1, number: 3, label: 4, type: 5, typeName: 6, oneofIndex: 9 } as const;
const ONEOF = { name: 1 } as const;
const ENUM = { name: 1, value: 2 } as const;
const ENUM_VALUE = { name: 1, number: 2 } as const;

export interface MethodSchema {
  readonly request: MessageSchema;
  readonly response: MessageSchema;
  readonly isUnary: boolean;
  /** Whether the method takes a single request, which is true of unary and server-streaming methods. */
  readonly isSingleRequest: boolean;
}

/**
 * Returns the schema of a method by its path, such as "/etcdserverpb.KV/Put". The descriptors are parsed on first use.
 */
export function methodSchema(path: string): MethodSchema {
  const found = (methods ??= readMethods()).get(path);
  if (found === undefined) throw new Error(`${path} is not defined in any .proto file`);
  return found;
}

let methods: ReadonlyMap<string, MethodSchema> | undefined;

function readMethods(): ReadonlyMap<string, MethodSchema> {
  const files = fileDescriptors.map(({ base64 }) => new Descriptor(Buffer.from(base64, 'base64')));
  const messages = readMessages(files);
  const found = new Map<string, MethodSchema>();
  for (const file of files) {
    for (const service of file.nested(FILE.service)) {
      for (const method of service.nested(SERVICE.method)) {
        const isSingleRequest = method.number(METHOD.clientStreaming) !== 1;
        const isSingleResponse = method.number(METHOD.serverStreaming) !== 1;
        // A type name in a descriptor starts with a dot.
        const [request, response] = [METHOD.inputType, METHOD.outputType].map(
          (field) => messages.get(method.text(field).slice(1)) as MessageSchema,
        );
        found.set(`/${file.text(FILE.package)}.${service.text(SERVICE.name)}/${method.text(METHOD.name)}`, {
          request: request as MessageSchema,
          response: response as MessageSchema,
          isUnary: isSingleRequest && isSingleResponse,
          isSingleRequest,
        });
      }
    }
  }
  return found;
}

interface MutableMessageSchema extends MessageSchema {
  readonly fields: Map<number, Field>;
  readonly byName: Map<string, Field>;
}

function readMessages(files: readonly Descriptor[]): ReadonlyMap<string, MessageSchema> {
  const messages = new Map<string, MutableMessageSchema>();
  const enums = new Map<string, EnumSchema>();
  const all: { readonly descriptor: Descriptor; readonly name: string }[] = [];
  const register = (descriptor: Descriptor, scope: string): void => {
    const name = `${scope}.${descriptor.text(MESSAGE.name)}`;
    all.push({ descriptor, name });
    messages.set(name, { fields: new Map(), byName: new Map() });
    for (const each of descriptor.nested(MESSAGE.nestedType)) register(each, name);
    for (const each of descriptor.nested(MESSAGE.enumType)) enums.set(`${name}.${each.text(ENUM.name)}`, enumOf(each));
  };
  for (const file of files) {
    for (const each of file.nested(FILE.messageType)) register(each, file.text(FILE.package));
    for (const each of file.nested(FILE.enumType)) enums.set(`${file.text(FILE.package)}.${each.text(ENUM.name)}`, enumOf(each));
  }
  // Messages can refer to each other recursively, so fields are resolved only after all messages are registered.
  for (const { descriptor, name } of all) {
    const { fields, byName } = messages.get(name) as MutableMessageSchema;
    const oneofs = descriptor.nested(MESSAGE.oneofDecl).map((oneof) => `${name}.${oneof.text(ONEOF.name)}`);
    for (const [index, field] of descriptor.nested(MESSAGE.field).entries()) {
      const typeName = field.text(FIELD.typeName).slice(1);
      const oneof = field.number(FIELD.oneofIndex);
      const parsed: Field = {
        name: field.text(FIELD.name),
        jsonName: field.text(FIELD.name).replace(/_(.)/g, (_, character: string) => character.toUpperCase()),
        number: field.number(FIELD.number) ?? 0,
        index,
        kind: kinds[field.number(FIELD.type) ?? 0] ?? 'message',
        isRepeated: field.number(FIELD.label) === REPEATED,
        oneof: oneof === undefined ? undefined : oneofs[oneof],
        message: messages.get(typeName),
        values: enums.get(typeName),
      };
      fields.set(parsed.number, parsed);
      byName.set(parsed.name, parsed).set(parsed.jsonName, parsed);
    }
  }
  return messages;
}

function enumOf(descriptor: Descriptor): EnumSchema {
  const values = descriptor.nested(ENUM.value).map((value) => [value.number(ENUM_VALUE.number) ?? 0, value.text(ENUM_VALUE.name)] as const);
  return { names: new Map(values), numbers: new Map(values.map(([number, name]) => [name, number])) };
}

/** A minimal decoder for the messages of descriptor.proto. It supports strings, nested messages and small integers. */
class Descriptor {
  readonly #fields: (readonly [number: number, value: Buffer | number])[] = [];

  constructor(bytes: Buffer) {
    for (const reader = new WireReader(bytes); reader.at < bytes.length;) {
      const tag = reader.tag();
      // A tag holds the field number above the three bits of the wire type. Type 0 is a varint, and the others here have a length.
      this.#fields.push([tag >>> 3, (tag & 7) === 0 ? reader.uint32() : Buffer.from(reader.bytes())]);
    }
  }

  text(field: number): string {
    return this.#all(field)[0]?.toString() ?? '';
  }

  number(field: number): number | undefined {
    const value = this.#all(field)[0];
    return typeof value === 'number' ? value : undefined;
  }

  nested(field: number): Descriptor[] {
    return this.#all(field).map((value) => new Descriptor(value as Buffer));
  }

  #all(field: number): (Buffer | number)[] {
    return this.#fields.filter(([number]) => number === field).map(([, value]) => value);
  }
}
