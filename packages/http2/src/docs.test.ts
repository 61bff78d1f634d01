// Checks that the example frames in docs/course/08-grpc.md match the output of the client and the server byte for
// byte.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { createClientConnection, createServerConnection, HeaderBlock } from './index.ts';
import { parseFrames, type Frame } from './test-support/frames.ts';

const chapter = readFileSync(new URL('../../../docs/course/08-grpc.md', import.meta.url), 'utf8');

/**
 * Parses an example block into one hex string per frame, prefixed with its sender. Annotations after the bytes are
 * ignored.
 */
function parseExample(block: string): string[] {
  const frames: string[] = [];
  for (const line of block.trimEnd().split('\n')) {
    const [, sender, bytes] = /^\s*(client: |server: )?((?:[0-9a-f]{2} ?)+)(?: |$)/.exec(line) ?? [];
    assert.ok(bytes !== undefined, line);
    if (sender !== undefined) frames.push(sender);
    frames.push(`${frames.pop()}${bytes.replaceAll(' ', '')}`);
  }
  return frames;
}

const hexOf = ({ type, flags, id, payload }: Frame): string => {
  const header = Buffer.alloc(9);
  header.writeUIntBE(payload.length, 0, 3);
  header[3] = type;
  header[4] = flags;
  header.writeUInt32BE(id, 5);
  return Buffer.concat([header, payload]).toString('hex');
};

test('two calls produce the frames shown in docs/course/08-grpc.md', () => {
  const examples = [...chapter.matchAll(/```http2\n([^`]*)```/g)].map(([, block]) => parseExample(block as string));
  assert.equal(examples.length, 2);
  const noop = (): void => undefined;
  const noopHandler = { onHeaders: noop, onData: noop, onTrailers: noop, onReset: noop, onOutput: noop, onClose: noop };
  const client = createClientConnection<null>(noopHandler);
  const server = createServerConnection({
    ...noopHandler,
    onData(stream) {
      stream.sendHeaders(headers);
      stream.sendData(Uint8Array.of(0, 0, 0, 0, 2, 8, 1));
      stream.sendHeaders(trailers, true);
    },
  });
  const headers = new HeaderBlock([':status', '200', 'content-type', 'application/grpc']);
  const trailers = new HeaderBlock(['grpc-status', '0']);
  const put = new HeaderBlock([
    ...[':method', 'POST', ':scheme', 'http', ':path', '/etcdserverpb.KV/Put', ':authority', 'n1:2379'],
    ...['te', 'trailers', 'content-type', 'application/grpc'],
  ]);
  const exchange = (): string[] => {
    const sent: string[] = [];
    for (const [sender, from, to] of [
      ['client: ', client, server],
      ['server: ', server, client],
    ] as const) {
      const bytes = Buffer.concat(from.takeOutput());
      to.receive(bytes);
      sent.push(...parseFrames(bytes.subarray(bytes.toString('latin1').startsWith('PRI') ? 24 : 0)).map((frame) => sender + hexOf(frame)));
    }
    return sent;
  };
  exchange();
  exchange();
  for (const example of examples) {
    client.openStream(put, false, null)?.sendData(Uint8Array.of(0, 0, 0, 0, 6, 0x0a, 1, 0x6b, 0x12, 1, 0x76), true);
    assert.deepEqual(exchange(), example);
  }
});
