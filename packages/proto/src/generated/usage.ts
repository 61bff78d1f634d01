// Generated from proto/usage.proto by generator/main.mjs: change that and run `npm run generate`.
// What a member takes of its machine. A service of DistroKV's own.
import { messageType } from '../codec.ts';
import type { GeneratedType, Method } from '../message.ts';
import type { ResponseHeader } from './rpc.ts';
import * as codec from './usage.codec.ts';

export type MemoryRequest = Readonly<Record<string, never>>;
export const MemoryRequest: GeneratedType<MemoryRequest> = messageType(
  'distrokv.MemoryRequest',
  codec.createMemoryRequest,
  codec.readMemoryRequest,
  codec.writeMemoryRequest,
  {},
);

export interface MemoryResponse {
  readonly header: ResponseHeader | undefined;
  readonly parts: readonly MemoryPart[];
}
export const MemoryResponse: GeneratedType<MemoryResponse> = messageType(
  'distrokv.MemoryResponse',
  codec.createMemoryResponse,
  codec.readMemoryResponse,
  codec.writeMemoryResponse,
  { header: 1, parts: 2 },
);

export interface MemoryPart {
  /** As "log"; "engine/rows" is a part of "engine". */
  readonly name: string;
  readonly bytes: number;
  /** 0: it has none of its own. */
  readonly limitBytes: number;
}
export const MemoryPart: GeneratedType<MemoryPart> = messageType(
  'distrokv.MemoryPart',
  codec.createMemoryPart,
  codec.readMemoryPart,
  codec.writeMemoryPart,
  { name: 1, bytes: 2, limitBytes: 3 },
);

export const Usage: {
  readonly typeName: 'distrokv.Usage';
  readonly methods: {
    /** Of the member that is asked, with or without a leader. */
    readonly memory: Method<MemoryRequest, MemoryResponse, 'unary'>;
  };
} = {
  typeName: 'distrokv.Usage',
  methods: {
    memory: { path: '/distrokv.Usage/Memory', kind: 'unary', request: MemoryRequest, response: MemoryResponse },
  },
};
