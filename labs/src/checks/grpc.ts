// The checks of the labs on Protocol Buffers, HTTP/2 and gRPC.
import { type Random, VarintReader, concatBytes, fromUtf8, seededRandom, utf8, writeVarint } from '@distrokv/base';
import { nodeZlib } from '@distrokv/env';
import { GrpcError } from '../../../packages/grpc/dist/status.js';
import type { Compression } from '../../../packages/grpc/dist/wire/compression.js';
import { MessageBuffer, PREFIX_BYTES, lengthAt, writePrefix } from '../../../packages/grpc/dist/wire/framing.js';
import { FrameType } from '../../../packages/http2/dist/constants.js';
import { FrameReader, type FrameSink } from '../../../packages/http2/dist/frame-reader.js';
import { ReceiveWindow } from '../../../packages/http2/dist/receive-window.js';
import { type Property, check, checkEqual, errorOf, example, examples, range, spacedHex } from './property.ts';

const bytesOf = (hex: string): Uint8Array => Uint8Array.from(hex.split(' '), (byte) => parseInt(byte, 16));

const varints = (claim: string, ...rows: (readonly [n: number, hex: string])[]): Property =>
  examples(claim, rows, ([n, hex]) => ({
    given: `the number ${n}, at offset 2`,
    run() {
      const into = new Uint8Array(12);
      const end = writeVarint(into, 2, n);
      const { length } = bytesOf(hex);
      checkEqual('the bytes', spacedHex(into.subarray(2, 2 + length)), hex);
      checkEqual('the returned offset', end, 2 + length);
    },
  }));

export const varint: readonly Property[] = [
  varints('a number below 128 takes one byte', [1, '01'], [0, '00'], [127, '7f']),
  varints('the low bits come first', [128, '80 01'], [300, 'ac 02'], [16_383, 'ff 7f'], [16_384, '80 80 01']),
  varints(
    'numbers beyond 32 bits work too',
    [2 ** 31, '80 80 80 80 08'],
    [2 ** 32, '80 80 80 80 10'],
    [2 ** 53 - 1, 'ff ff ff ff ff ff ff 0f'],
  ),
  examples('anything but a non-negative safe integer is refused', [-1, 1.5, 2 ** 53], (n) => ({
    given: `the number ${n}`,
    run: async () => check((await errorOf(() => writeVarint(new Uint8Array(12), 0, n))) !== undefined, 'writeVarint did not throw'),
  })),
  {
    claim: 'the real decoder reads every number back',
    seeds: 200,
    run(seed, story) {
      const n = Math.floor(2 ** (53 * seededRandom(seed).float()));
      story.tell(`the number ${n} is written, and read again`);
      const into = new Uint8Array(12);
      checkEqual('the decoded number', new VarintReader(into, 0, writeVarint(into, 0, n)).varint(), n);
    },
  },
];

/** Cuts bytes into pieces of random sizes, as a network does. */
function chunksOf(bytes: Uint8Array, random: Random): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += chunks.at(-1)?.length ?? 0) chunks.push(bytes.slice(at, at + random.between(1, 24)));
  return chunks;
}

const MAX_MESSAGE_BYTES = 100;

function messagesIn(chunks: readonly Uint8Array[], compression: Compression = 'identity'): string[] {
  const buffer = new MessageBuffer(MAX_MESSAGE_BYTES, { compression });
  const messages: string[] = [];
  for (const chunk of chunks) {
    buffer.push(chunk);
    for (let message = buffer.next(); message !== undefined && messages.length < 100; message = buffer.next())
      messages.push(fromUtf8(message));
  }
  return messages;
}

const framed = (message: Uint8Array, flag = 0): Uint8Array => Uint8Array.of(flag, 0, 0, 0, message.length, ...message);

const PREFIXES = [
  [3, '00 00 00 00 03'],
  [0x01020304, '00 01 02 03 04'],
  [0xfffffffe, '00 ff ff ff fe'],
] as const;

export const messageFraming: readonly Property[] = [
  examples('writePrefix writes a zero flag and a big-endian length', PREFIXES, ([length, hex]) => ({
    given: `the length ${length}, at offset 1 of an array of the bytes aa`,
    run() {
      const into = new Uint8Array(20).fill(0xaa).subarray(3, 3 + PREFIX_BYTES + 2);
      writePrefix(into, 1, length);
      checkEqual('the array', spacedHex(into), `aa ${hex} aa`);
    },
  })),
  examples('lengthAt reads the length back, as an unsigned number', PREFIXES, ([length, hex]) => ({
    given: `the bytes aa ${hex}, and offset 1`,
    run: () => checkEqual('the length', lengthAt(bytesOf(`aa aa ${hex}`).subarray(1), 1), length),
  })),
  {
    claim: 'messages are reassembled, wherever the chunks end',
    seeds: 100,
    run(seed, story) {
      const random = seededRandom(seed);
      const messages = range(3).map((i) => `${i}`.repeat([0, 1, 7, MAX_MESSAGE_BYTES][random.below(4)] as number));
      const chunks = chunksOf(concatBytes(messages.map((message) => framed(utf8(message)))), random);
      for (const chunk of chunks) story.tell(`a chunk arrives: ${spacedHex(chunk)}`);
      checkEqual('the messages', messagesIn(chunks), messages);
    },
  },
  example('the flag says whether a message is compressed', 'a gzip stream with a compressed message and a plain one', () =>
    checkEqual('the messages', messagesIn([framed(nodeZlib().gzipSync('a'), 1), framed(utf8('b'))], 'gzip'), ['a', 'b']),
  ),
  examples(
    'a bad prefix is refused before its message arrives',
    [
      ['00 00 00 00 65', 'resource-exhausted'],
      ['00 80 00 00 00', 'resource-exhausted'],
      ['02 00 00 00 01', 'internal'],
      ['01 00 00 00 01', 'internal'],
    ] as const,
    ([hex, code]) => ({
      given: `the prefix ${hex}, on a stream without compression and with a limit of ${MAX_MESSAGE_BYTES} bytes`,
      async run() {
        const error = await errorOf(() => messagesIn([bytesOf(hex)]));
        if (error !== undefined && !(error instanceof GrpcError)) throw error;
        checkEqual('the code of the GrpcError', error?.code, code);
      },
    }),
  ),
];

export const splitFrame: readonly Property[] = [
  {
    claim: 'frames arrive intact, wherever the reads of the socket end',
    seeds: 200,
    run(seed, story) {
      const random = seededRandom(seed);
      const sent = range(4).map((id) => ({ id, isData: random.chance(0.5), payload: spacedHex(random.bytes(random.between(1, 6))) }));
      const frames = sent.map(({ id, isData, payload }) =>
        Uint8Array.of(0, 0, bytesOf(payload).length, isData ? FrameType.data : FrameType.headers, 0, 0, 0, 0, id, ...bytesOf(payload)),
      );
      for (const [i, frame] of frames.entries()) story.tell(`a ${sent[i]?.isData ? 'DATA' : 'HEADERS'} frame is sent: ${spacedHex(frame)}`);
      const received: { id: number; isData: boolean; bytes: number[] }[] = [];
      const sink: FrameSink = {
        closed: false,
        onFrame: (_type, _flags, id, bytes, from, to) => void received.push({ id, isData: false, bytes: [...bytes.subarray(from, to)] }),
        onDataFrame: (_flags, id) => void received.push({ id, isData: true, bytes: [] }),
        onDataChunk: (bytes, from, to) => void received.at(-1)?.bytes.push(...bytes.subarray(from, to)),
      };
      const reader = new FrameReader(sink, 1 << 14);
      for (const chunk of chunksOf(concatBytes(frames), random)) {
        story.tell(`the socket reads ${spacedHex(chunk)}`);
        reader.read(chunk, 0);
      }
      const found = received.map(({ bytes, ...frame }) => ({ ...frame, payload: spacedHex(bytes) }));
      for (const i of range(Math.max(sent.length, found.length))) checkEqual(`frame ${i}`, found[i], sent[i]);
    },
  },
];

type WindowStep = readonly ['tryReceive', bytes: number, result: boolean] | readonly ['consume', bytes: number, result: number];

const window = (claim: string, ...steps: WindowStep[]): Property =>
  example(claim, 'a window of 100 bytes', (story) => {
    const tested = new ReceiveWindow(100, 100);
    for (const [method, bytes, result] of steps) {
      story.tell(`${method}(${bytes})`);
      checkEqual('the result of the last call', tested[method](bytes), result);
    }
  });

const receive = (bytes: number, result = true): WindowStep => ['tryReceive', bytes, result];
const consume = (bytes: number, result: number): WindowStep => ['consume', bytes, result];

/** Returns the increments for a peer that always uses all of its credit, and an application that consumes these amounts. */
function incrementsOf(size: number, maxSize: number, reads: readonly number[]): number[] {
  let [unread, consumed, returned] = [size, 0, 0];
  return reads.map((read) => {
    consumed += Math.min(read, unread);
    unread -= Math.min(read, unread);
    if (2 * consumed < size) return 0;
    returned += consumed;
    const growth = returned >= size && 4 * unread <= size ? Math.min(size, maxSize - size) : 0;
    const increment = consumed + growth;
    if (growth > 0) returned = 0;
    [size, consumed, unread] = [size + growth, 0, unread + increment];
    return increment;
  });
}

export const flowControl: readonly Property[] = [
  window('the peer may send exactly its credit', receive(60), receive(41, false), receive(40), receive(1, false)),
  window('credit is returned in batches of at least half a window', receive(100), consume(49, 0), consume(1, 50), consume(10, 0)),
  window(
    'only returned credit can be used',
    receive(100),
    consume(30, 0),
    receive(1, false),
    consume(30, 60),
    receive(61, false),
    receive(60),
  ),
  window('no more is consumed than was received', receive(20), consume(80, 0), receive(50), consume(80, 70)),
  {
    claim: 'a sender that respects its credit never stalls, and never gets more than a window ahead',
    seeds: 50,
    run(seed, story) {
      const random = seededRandom(seed);
      const tested = new ReceiveWindow(100, 100);
      let [credit, unread] = [100, 0];
      for (const _ of range(40)) {
        const sent = random.between(0, credit);
        const read = random.between(0, unread + sent);
        story.tell(`with a credit of ${credit}, the peer sends ${sent} bytes; the application consumes ${read}`);
        checkEqual('tryReceive', tested.tryReceive(sent), true);
        credit += tested.consume(read) - sent;
        unread += sent - read;
        checkEqual('unread', tested.unread, unread);
        check(credit + unread <= 100, `the peer may send ${credit} more bytes, although ${unread} are unread`);
        check(credit + unread > 0, 'the peer has no credit, and the application has nothing to read');
      }
    },
  },
  {
    claim: 'a window either keeps its size, or grows as the comment at the top of the file says',
    seeds: 500,
    run(seed, story) {
      const random = seededRandom(seed);
      const size = random.between(1, 16);
      const maxSize = size + random.below(8 * size);
      const reads = range(20).map(() => random.between(1, random.chance(0.5) ? size : 3 * size));
      story.tell(`the window has ${size} bytes and may grow to ${maxSize}, and the peer always uses all of its credit`);
      const tested = new ReceiveWindow(size, maxSize);
      checkEqual(`tryReceive(${size})`, tested.tryReceive(size), true);
      const increments = reads.map((read) => {
        const increment = tested.consume(read);
        story.tell(`consume(${read}) returns ${increment}`);
        checkEqual(`tryReceive(${increment})`, tested.tryReceive(increment), true);
        return increment;
      });
      checkEqual('the results of consume', increments, incrementsOf(size, tested.size === size ? size : maxSize, reads));
    },
  },
];
