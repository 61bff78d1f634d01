// Tests HPACK (RFC 7541) with the RFC's examples, the output of other encoders, round trips and invalid input.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { type Random, seededRandom } from '@distrokv/base';
import { ErrorCode } from './constants.ts';
import { Http2Error } from './errors.ts';
import { HeaderBlock } from './header-block.ts';
import { HpackDecoder } from './hpack-decoder.ts';
import { HpackEncoder } from './hpack-encoder.ts';
import { huffmanDecode, huffmanEncode, huffmanLength } from './huffman.ts';
import { RandomEncoder, randomHeaderLists } from './test-support/random-encoder.ts';
import type { HeaderList } from './header-list.ts';

const limits = { maxHeaderListBytes: 1 << 20, maxHeaderFields: 1 << 12 };

const bytesOf = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text.replaceAll(/\s/g, ''), 'hex'));
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

function compressionError(message?: RegExp): (thrown: unknown) => boolean {
  return (thrown) => {
    assert.ok(thrown instanceof Http2Error, String(thrown));
    assert.equal(thrown.wire, ErrorCode.compressionError);
    if (message !== undefined) assert.match(thrown.message, message);
    return true;
  };
}

/** The vectors of http2jp/hpack-test-case are not part of this repository. See .ci/README.md. */
const vectors = process.env['DISTROKV_TEST_VECTORS'] ?? '';
const withVectors = { skip: vectors ? vectors === 'none' && 'DISTROKV_TEST_VECTORS is none' : 'DISTROKV_TEST_VECTORS is not set' };

interface Story {
  readonly cases: readonly {
    readonly wire: string;
    readonly header_table_size?: number | null;
    readonly headers: readonly Record<string, string>[];
  }[];
}

test('decodes the test vectors of seven other encoders', withVectors, () => {
  const vectorsDirectory = `${vectors}/hpack-test-case`;
  const encoders = readdirSync(vectorsDirectory, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  assert.equal(encoders.length, 7);
  for (const { name } of encoders) {
    for (const file of readdirSync(join(vectorsDirectory, name))) {
      const decoder = new HpackDecoder(4096, limits);
      const { cases } = JSON.parse(readFileSync(join(vectorsDirectory, name, file), 'utf8')) as Story;
      for (const [i, { wire, header_table_size: tableBytes, headers }] of cases.entries()) {
        if (typeof tableBytes === 'number') decoder.setLimit(tableBytes);
        const bytes = bytesOf(wire);
        const list = headers.flatMap((field) => Object.entries(field).flat());
        assert.deepEqual(decoder.decode(bytes, 0, bytes.length), list, `${name}/${file}, case ${i}`);
      }
    }
  }
});

test('decodes every field representation at any dynamic table size', () => {
  const random = seededRandom(5);
  for (let connection = 0; connection < 100; connection++) {
    const encoder = new RandomEncoder(random);
    const decoder = new HpackDecoder(4096, limits);
    for (const list of randomHeaderLists(random, 20)) {
      const bytes = encoder.encode(list, random.chance(0.2) ? random.below(4097) : undefined);
      assert.deepEqual(decoder.decode(bytes, 0, bytes.length), list, `connection ${connection}`);
    }
  }
});

const sendable = randomHeaderLists(seededRandom(11), 300);

describe('encoder', () => {
  for (const tableBytes of [0, 100, 1365, 4096, 16_384]) {
    test(`random lists and HeaderBlocks round-trip with a ${tableBytes}-byte dynamic table`, () => {
      for (const asBlocks of [false, true]) {
        const encoder = new HpackEncoder(16_384);
        const decoder = new HpackDecoder(16_384, limits);
        encoder.setLimit(tableBytes);
        const blocks = new Map<string, HeaderBlock>();
        for (let round = 0; round < 3; round++) {
          for (const list of sendable) {
            const key = list.join('\n');
            const block = blocks.get(key) ?? new HeaderBlock(list);
            blocks.set(key, block);
            const bytes = encoder.encode(asBlocks ? block : list, ['x-round', String(round)]);
            assert.deepEqual(decoder.decode(bytes, 0, bytes.length), [...list, 'x-round', String(round)]);
            assert.equal(decoder.tableBytes, encoder.tableBytes, 'encoder and decoder table sizes should match');
            assert.ok(encoder.tableBytes <= tableBytes);
          }
        }
      }
    });
  }

  test('table size changes between blocks keep both tables in sync (RFC 7541 §4.2)', () => {
    const random = seededRandom(7);
    const encoder = new HpackEncoder(8192);
    const decoder = new HpackDecoder(8192, limits);
    for (let i = 0; i < 2000; i++) {
      const list = sendable[random.below(sendable.length)] as HeaderList;
      if (random.chance(0.1)) for (let n = random.between(1, 3); n > 0; n--) encoder.setLimit(random.below(6000));
      const bytes = encoder.encode(random.chance(0.5) ? new HeaderBlock(list) : list);
      assert.deepEqual(decoder.decode(bytes, 0, bytes.length), list);
      assert.equal(decoder.tableBytes, encoder.tableBytes);
    }
  });

  test('a repeated HeaderBlock reuses its cached encoding', () => {
    const encoder = new HpackEncoder(4096);
    const block = new HeaderBlock([':status', '200', 'content-type', 'application/grpc']);
    assert.equal(encoder.encode(block).length, 14);
    assert.equal(hexOf(encoder.encode(block)), '88be');
    assert.equal(encoder.encode(block), encoder.encode(block));
  });

  test('sensitive fields are never indexed (RFC 7541 §7.1.3)', () => {
    const encoder = new HpackEncoder(4096);
    const bytes = encoder.encode(new HeaderBlock(['authorization', 'Basic x']));
    assert.equal((bytes[0] as number) & 0xf0, 0x10);
    assert.equal(encoder.tableBytes, 0);
  });
});

describe('Huffman (RFC 7541 §5.2)', () => {
  const decode = (bytes: Uint8Array): string => {
    const out = new Uint8Array(bytes.length * 2);
    return Buffer.from(out.subarray(0, huffmanDecode(bytes, 0, bytes.length, out))).toString('latin1');
  };
  const encode = (text: string): Uint8Array => {
    const out = new Uint8Array(huffmanLength(text));
    assert.equal(huffmanEncode(text, out, 0), out.length);
    return out;
  };

  test('every byte value round-trips, alone and next to other bytes', () => {
    for (let c = 0; c < 256; c++) {
      for (const text of [
        String.fromCharCode(c),
        `a${String.fromCharCode(c)}b`,
        String.fromCharCode(c).repeat(9),
        `${String.fromCharCode(c)}\xff\0`,
      ]) {
        assert.equal(decode(encode(text)), text);
      }
    }
  });

  test('random strings round-trip', () => {
    const random = seededRandom(3);
    for (let i = 0; i < 5000; i++) {
      const text = randomText(random, random.chance(0.5) ? 256 : 128);
      assert.equal(decode(encode(text)), text);
    }
  });

  test('encodes the examples of RFC 7541 §C.4', () => {
    assert.equal(hexOf(encode('www.example.com')), 'f1e3c2e5f23a6ba0ab90f4ff');
    assert.equal(hexOf(encode('no-cache')), 'a8eb10649cbf');
    assert.equal(hexOf(encode('custom-value')), '25a849e95bb8e8b4bf');
  });

  test('rejects padding over 7 bits, padding with 0 bits, EOS and truncated codes', () => {
    // 'a' followed by eleven 1 bits
    assert.throws(() => decode(bytesOf('1fff')), compressionError(/truncated Huffman code/));
    assert.throws(() => decode(bytesOf('18')), compressionError(/padding/)); // 'a' followed by three 0 bits
    assert.throws(() => decode(bytesOf('ff')), compressionError(/truncated Huffman code/));
    assert.throws(() => decode(bytesOf('ffffffff')), compressionError(/EOS/));
    assert.throws(() => decode(bytesOf('fffffffc')), compressionError());
    assert.throws(() => decode(bytesOf('ffff')), compressionError(/truncated Huffman code/));
    assert.equal(decode(bytesOf('1f')), 'a');
    assert.equal(decode(bytesOf('')), '');
  });
});

/** Returns a string of fewer than 40 random characters with codes below `alphabet`. */
function randomText(random: Random, alphabet: number): string {
  return String.fromCharCode(...random.bytes(random.below(40)).map((byte) => byte % alphabet));
}

describe('examples from RFC 7541 Appendix C', () => {
  const requests: readonly HeaderList[] = [
    [':method', 'GET', ':scheme', 'http', ':path', '/', ':authority', 'www.example.com'],
    [':method', 'GET', ':scheme', 'http', ':path', '/', ':authority', 'www.example.com', 'cache-control', 'no-cache'],
    [':method', 'GET', ':scheme', 'https', ':path', '/index.html', ':authority', 'www.example.com', 'custom-key', 'custom-value'],
  ];
  const decodeAll = (tableBytes: number, blocks: readonly string[]): HeaderList[] => {
    const decoder = new HpackDecoder(4096, limits);
    if (tableBytes === 256) decoder.decode(bytesOf('3fe101'), 0, 3);
    return blocks.map((block) => {
      const bytes = bytesOf(block);
      return decoder.decode(bytes, 0, bytes.length);
    });
  };

  test('C.2: field representations', () => {
    assert.deepEqual(decodeAll(4096, ['400a 6375 7374 6f6d 2d6b 6579 0d63 7573 746f 6d2d 6865 6164 6572']), [
      ['custom-key', 'custom-header'],
    ]);
    assert.deepEqual(decodeAll(4096, ['040c 2f73 616d 706c 652f 7061 7468']), [[':path', '/sample/path']]);
    assert.deepEqual(decodeAll(4096, ['1008 7061 7373 776f 7264 0673 6563 7265 74']), [['password', 'secret']]);
    assert.deepEqual(decodeAll(4096, ['82']), [[':method', 'GET']]);
  });

  test('C.3: requests without Huffman coding', () => {
    const blocks = [
      '8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d',
      '8286 84be 5808 6e6f 2d63 6163 6865',
      '8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65',
    ];
    assert.deepEqual(decodeAll(4096, blocks), requests);
  });

  test('C.4: requests with Huffman coding, which the encoder reproduces exactly', () => {
    const blocks = [
      '8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff',
      '8286 84be 5886 a8eb 1064 9cbf',
      '8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf',
    ];
    assert.deepEqual(decodeAll(4096, blocks), requests);
    const encoder = new HpackEncoder(4096);
    assert.deepEqual(
      requests.map((list) => hexOf(encoder.encode(new HeaderBlock(list)))),
      blocks.map((block) => block.replaceAll(' ', '')),
    );
  });

  const common = ['cache-control', 'private', 'date', 'Mon, 21 Oct 2013 20:13:21 GMT', 'location', 'https://www.example.com'];
  const responses: readonly HeaderList[] = [
    [':status', '302', ...common],
    [':status', '307', ...common],
    [
      ...[':status', '200', 'cache-control', 'private', 'date', 'Mon, 21 Oct 2013 20:13:22 GMT'],
      ...['location', 'https://www.example.com', 'content-encoding', 'gzip'],
      ...['set-cookie', 'foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1'],
    ],
  ];

  test('C.5: responses without Huffman coding, with evictions from a 256-byte table', () => {
    const blocks = [
      '4803 3330 3258 0770 7269 7661 7465 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3120 474d 546e 1768 7474 7073 3a2f 2f77 7777 2e65 7861 6d70 6c65 2e63 6f6d',
      '4803 3330 37c1 c0bf',
      '88c1 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3220 474d 54c0 5a04 677a 6970 7738 666f 6f3d 4153 444a 4b48 514b 425a 584f 5157 454f 5049 5541 5851 5745 4f49 553b 206d 6178 2d61 6765 3d33 3630 303b 2076 6572 7369 6f6e 3d31',
    ];
    assert.deepEqual(decodeAll(256, blocks), responses);
  });

  test('C.6: responses with Huffman coding', () => {
    const blocks = [
      '4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0 82a6 2d1b ff6e 919d 29ad 1718 63c7 8f0b 97c8 e9ae 82ae 43d3',
      '4883 640e ffc1 c0bf',
      '88c1 6196 d07a be94 1054 d444 a820 0595 040b 8166 e084 a62d 1bff c05a 839b d9ab 77ad 94e7 821d d7f2 e6c7 b335 dfdf cd5b 3960 d5af 2708 7f36 72c1 ab27 0fb5 291f 9587 3160 65c0 03ed 4ee5 b106 3d50 07',
    ];
    assert.deepEqual(decodeAll(256, blocks), responses);
  });
});

describe('invalid field blocks and eviction', () => {
  const decode = (text: string, prepare?: (decoder: HpackDecoder) => void): HeaderList => {
    const decoder = new HpackDecoder(4096, limits);
    prepare?.(decoder);
    const bytes = bytesOf(text);
    return decoder.decode(bytes, 0, bytes.length);
  };
  const invalidBlocks: readonly (readonly [string, string, RegExp])[] = [
    ['§2.3.3: rejects an index out of range', 'be', /index 62/],
    ['§2.3.3: rejects a literal whose name index is out of range', '7e00', /index 62/],
    ['§6.1: index 0', '80', /index 0/],
    ['§5.1: rejects a truncated integer', 'ff', /truncated integer/],
    ['§5.1: rejects an integer with too many continuation bytes', 'ff8080808080808080808001', /too large/],
    ['§5.1: rejects an integer that is too large', 'ffffffffff7f', /too large/],
    ['§5.2: rejects a string that is longer than its block', '00016105', /longer/],
    ['§5.2: rejects a name without a value', '000161', /missing/],
    ['§5.2: rejects a literal without a name or value', '40', /missing/],
    ['§6.3: rejects a table size above the limit', '3fe21f', /exceeds the limit/],
    ['§4.2: rejects a table size update after a field', '8220', /after a field/],
    ['§4.2: rejects three table size updates', '202020', /more than two/],
  ];
  for (const [title, block, message] of invalidBlocks) {
    test(title, () => assert.throws(() => decode(block), compressionError(message)));
  }

  test('§4.2: requires a table size update after the limit is reduced', () => {
    const lower = (decoder: HpackDecoder): void => decoder.setLimit(100);
    assert.throws(() => decode('82', lower), compressionError(/missing dynamic table size update/));
    assert.throws(() => decode('3f4682', lower), compressionError(/exceeds the limit/));
    assert.deepEqual(decode('3f4582', lower), [':method', 'GET']);
    assert.deepEqual(decode('2082', lower), [':method', 'GET']);
  });

  test('§4.4: an entry larger than the table empties it without an error', () => {
    const decoder = new HpackDecoder(4096, limits);
    const run = (text: string): HeaderList => decoder.decode(bytesOf(text), 0, bytesOf(text).length);
    run('400161 0162');
    assert.equal(decoder.tableBytes, 34);
    assert.deepEqual(run('3f05 400161 0a62626262626262626262'), ['a', 'bbbbbbbbbb']);
    assert.equal(decoder.tableBytes, 0);
  });

  test('§4.3: shrinking the table evicts the oldest entries', () => {
    const decoder = new HpackDecoder(4096, limits);
    const run = (text: string): HeaderList => decoder.decode(bytesOf(text), 0, bytesOf(text).length);
    run('400161 0131 400161 0132 400161 0133');
    assert.deepEqual(run('3f25 be bf'), ['a', '3', 'a', '2']); // A size of 68 bytes fits two entries of 34.
    assert.throws(() => run('c0'), compressionError(/index 64/));
  });
});

describe('limits', () => {
  test('an HPACK bomb is truncated at the header list size limit', () => {
    const decoder = new HpackDecoder(4096, { maxHeaderListBytes: 16 << 10, maxHeaderFields: 256 });
    const value = 3900 - 127;
    const insert = Uint8Array.of(0x40, 1, 0x61, 0x7f, (value & 0x7f) | 0x80, value >> 7, ...new Array<number>(3900).fill(0x62));
    decoder.decode(insert, 0, insert.length);
    const bomb = new Uint8Array(16_384).fill(0xbe);
    const list = decoder.decode(bomb, 0, bomb.length);
    assert.ok(decoder.tooLarge);
    assert.equal(list.length, 2 * Math.floor((16 << 10) / 3933));
    assert.equal(decoder.listBytes, 16_384 * 3933);
  });

  test('a list is truncated at the field count limit', () => {
    const decoder = new HpackDecoder(4096, { maxHeaderListBytes: 1 << 20, maxHeaderFields: 8 });
    const nine = new Uint8Array(9).fill(0x82);
    assert.equal(decoder.decode(nine, 0, 8).length, 16);
    assert.equal(decoder.tooLarge, false);
    assert.equal(decoder.decode(nine, 0, 9).length, 16);
    assert.equal(decoder.tooLarge, true);
  });
});
