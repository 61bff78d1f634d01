// Tests known HTTP/2 denial-of-service attacks against an in-memory connection. Each test checks a bound: how much the
// peer can send before ENHANCE_YOUR_CALM, how much memory is held, or how much work reaches the handler.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { utf8 } from '@distrokv/base';
import { type ConnectionHandler, createServerConnection } from './index.ts';
import {
  ACK,
  data,
  END_HEADERS,
  END_STREAM,
  frame,
  headers,
  join,
  literals,
  PADDED,
  ping,
  PREFACE,
  PRIORITY,
  rst,
  settings,
  settingsAck,
  uint32,
  windowUpdate,
} from './test-support/frames.ts';
import { Probe, type ProbeOptions, request, response } from './test-support/probe.ts';

setFlagsFromString('--expose-gc');
const gc = runInNewContext('gc') as () => void;

const BURST = 100;
const limits: ProbeOptions = { nuisanceBurst: BURST, nuisancePerSecond: 10 };
const fragment = literals(request);

/**
 * Sends frames until the connection closes and returns how many were accepted. It never takes the output, which
 * simulates a peer that does not read.
 */
function flood(probe: Probe, next: (i: number) => Uint8Array, maxFrames = 100_000): number {
  for (let i = 0; i < maxFrames; i++) {
    probe.send(next(i));
    if (probe.connection.closed) return i;
  }
  return maxFrames;
}

function assertEnhanceYourCalm(probe: Probe, accepted: number, atMost = BURST): void {
  assert.ok(accepted <= atMost, `${accepted} frames were accepted`);
  assert.equal(probe.lines().at(-1)?.split(' ').slice(2).join(' '), 'ENHANCE_YOUR_CALM');
  assert.equal(probe.events().at(-1), 'close protocol ENHANCE_YOUR_CALM');
}

describe('frame floods', () => {
  for (const [name, next] of [
    ['PING', () => ping()],
    ['unsolicited PING ACK', () => ping('abcdefgh', ACK)],
    ['SETTINGS', () => settings([4, 1])],
    ['empty SETTINGS', () => settings()],
    ['SETTINGS with 2000 values', (i) => settings(...new Array<readonly [number, number]>(2000).fill([4, i]))],
    ['SETTINGS ACK', () => settingsAck],
    ['PRIORITY', () => frame('PRIORITY', 0, 1, new Uint8Array(5))],
    ['connection WINDOW_UPDATE', () => windowUpdate(0, 1)],
    ['stream WINDOW_UPDATE', () => windowUpdate(1, 1)],
    ['empty DATA', () => data(1, 0)],
    ['DATA with padding only', () => frame('DATA', PADDED, 1, Uint8Array.of(0))],
    ['RST_STREAM on a closed stream', () => rst(1, 'CANCEL')],
    ['GOAWAY', () => frame('GOAWAY', 0, 0, new Uint8Array(8))],
    ['unknown frames', () => frame(0xbe, 0, 0)],
    ['empty CONTINUATION', (i) => (i === 0 ? frame('HEADERS', 0, 3) : frame('CONTINUATION', 0, 3))],
    ['HEADERS without fields', (i) => headers(3 + 2 * i, [], END_STREAM)],
    ['malformed requests', (i) => headers(3 + 2 * i, [':method', 'GET'], END_STREAM)],
    ['malformed trailers', (i) => join(headers(3 + 2 * i, request), headers(3 + 2 * i, ['A', 'b'], END_STREAM))],
  ] as const satisfies readonly (readonly [string, (i: number) => Uint8Array])[]) {
    test(`${name}: a burst is limited to ${BURST} frames and buffers little output`, () => {
      const probe = Probe.ready('server', limits);
      probe.open(1);
      const accepted = flood(probe, next);
      assert.ok(probe.connection.outputBytes < BURST * 40 + 1000, `${probe.connection.outputBytes} bytes of output`);
      assertEnhanceYourCalm(probe, accepted);
    });
  }

  test('PINGs at the allowed rate never close the connection', () => {
    const probe = Probe.ready('server', limits);
    for (let second = 0; second < 1000; second++) {
      probe.connection.tick(second * 1000);
      for (let i = 0; i < 10; i++) probe.send(ping());
      assert.equal(probe.lines().length, 10);
    }
    assert.equal(probe.connection.closed, false);
  });

  test('unread responses close the connection even when tokens remain', () => {
    const probe = Probe.ready('server', { nuisanceBurst: 1e9 });
    const accepted = flood(probe, () => ping());
    assert.ok(probe.connection.outputBytes < 180_000);
    assertEnhanceYourCalm(probe, accepted, 10_000);
  });

  test('DATA on a closed stream gets one RST_STREAM, and further DATA is discarded', () => {
    const probe = Probe.ready('server', limits);
    probe.open(1);
    const accepted = flood(probe, (i) => (i === 0 ? rst(1, 'CANCEL') : data(1, 1)), 10_000);
    assert.equal(accepted, 10_000);
    assert.equal(probe.connection.outputBytes, 13);
  });

  test('WINDOW_UPDATE and PING frames in response to sent data are not limited', () => {
    const probe = Probe.ready('server', limits);
    const stream = probe.open(1);
    for (let i = 0; i < 10_000; i++) {
      stream.sendData(new Uint8Array(100));
      probe.send(windowUpdate(0, 100), windowUpdate(1, 100), ping());
      probe.connection.takeOutput();
    }
    assert.equal(probe.connection.closed, false);
  });
});

describe('rapid reset (CVE-2023-44487)', () => {
  test('few requests reach the handler when each is canceled immediately', () => {
    const probe = Probe.ready('server', limits);
    let requests = 0;
    probe.onEvent = (_, event) => {
      if (event.startsWith('headers')) requests++;
    };
    const accepted = flood(probe, (i) => join(headers(1 + 2 * i, request, END_STREAM), rst(1 + 2 * i, 'CANCEL')));
    assert.ok(requests <= BURST + 1, `${requests} requests`);
    assertEnhanceYourCalm(probe, accepted, BURST + 1);
  });

  test('all allowed streams can time out every second without closing the connection', () => {
    const probe = Probe.ready('server', { ...limits, maxConcurrentStreams: 1000 });
    for (let second = 0, id = 1; second < 20; second++) {
      const first = id;
      for (let i = 0; i < 1000; i++, id += 2) probe.send(headers(id, request, END_STREAM));
      probe.connection.tick(second * 1000);
      for (let one = first; one < id; one += 2) probe.send(rst(one, 'CANCEL'));
      probe.streams.clear();
      assert.equal(probe.events().length, 2000);
    }
    assert.equal(probe.connection.closed, false);
  });

  test('resetting streams that have already completed is limited', () => {
    const probe = Probe.ready('server', limits);
    probe.onEvent = (stream, event) => {
      if (event.startsWith('headers')) stream.sendHeaders(response, true);
    };
    const accepted = flood(probe, (i) => join(headers(1 + 2 * i, request, END_STREAM), rst(1 + 2 * i, 'CANCEL')));
    assertEnhanceYourCalm(probe, accepted, 2 * BURST);
  });

  test('a client can cancel calls at any rate if most of its calls complete', () => {
    const probe = Probe.ready('server', limits);
    for (let i = 0; i < 10_000; i++) {
      const id = 1 + 2 * i;
      probe.send(headers(id, request, END_STREAM));
      if (i % 3 === 0) probe.send(rst(id, 'CANCEL'));
      else probe.stream(id).sendHeaders(response, true);
      probe.connection.takeOutput();
      probe.streams.delete(id);
      probe.events();
    }
    assert.equal(probe.connection.closed, false);
  });
});

describe('MadeYouReset (CVE-2025-8671): frames that provoke a reset by the server', () => {
  for (const [name, trigger] of [
    ['WINDOW_UPDATE with an increment of 0', (id) => windowUpdate(id, 0)],
    ['PRIORITY with an invalid length', (id) => frame('PRIORITY', 0, id, new Uint8Array(3))],
    ['window overflow', (id) => windowUpdate(id, 0x7fff_ffff)],
    ['DATA after END_STREAM', (id) => data(id, 1)],
    ['HEADERS after END_STREAM', (id) => headers(id, request, END_STREAM)],
  ] as const satisfies readonly (readonly [string, (id: number) => Uint8Array])[]) {
    test(`${name}: few requests reach the handler, and each gets onReset`, () => {
      const probe = Probe.ready('server', { ...limits, maxConcurrentStreams: 5 });
      let open = 0;
      let requests = 0;
      probe.onEvent = (_, event) => {
        if (event.startsWith('headers')) {
          open++;
          requests++;
        } else if (event.startsWith('reset')) open--;
      };
      const accepted = flood(probe, (i) => join(headers(1 + 2 * i, request, END_STREAM), trigger(1 + 2 * i)));
      assert.equal(open, 0);
      assert.ok(requests <= BURST + 1, `${requests} requests`);
      assertEnhanceYourCalm(probe, accepted, BURST + 1);
    });
  }
});

describe('field blocks', () => {
  test('CONTINUATION flood (CVE-2024-27316): the header list limit bounds the buffered bytes', () => {
    const probe = Probe.ready('server', { maxHeaderListBytes: 4096 });
    const accepted = flood(probe, (i) => frame(i === 0 ? 'HEADERS' : 'CONTINUATION', 0, 1, new Uint8Array(1000)));
    assertEnhanceYourCalm(probe, accepted, 17);
  });

  test('a slowly sent field block times out', () => {
    const probe = Probe.ready('server', { handshakeTimeoutMs: 5000 });
    probe.connection.tick(0);
    probe.send(frame('HEADERS', 0, 1, fragment.subarray(0, 5)));
    for (const second of [1, 2, 3, 4, 5, 6]) {
      probe.connection.tick(second * 1000);
      probe.send(frame('CONTINUATION', 0, 1, fragment.subarray(5, 6)));
      assert.equal(probe.connection.closed, false);
    }
    probe.connection.tick(6001);
    assert.deepEqual(probe.lines(), ['GOAWAY 0 ENHANCE_YOUR_CALM']);
  });

  test('HPACK bomb: 16,000 references to a 4 KB entry are neither expanded nor delivered', () => {
    const probe = Probe.ready('server');
    const value = new Uint8Array(3900).fill(0x62);
    probe.send(
      frame(
        'HEADERS',
        END_HEADERS,
        1,
        join(fragment, Uint8Array.of(0x40, 1, 0x61, 0x7f, ((3900 - 127) & 0x7f) | 0x80, (3900 - 127) >> 7), value),
      ),
    );
    assert.deepEqual(probe.events(), ['headers 1 5']);
    probe.lines();
    const before = process.memoryUsage().heapUsed;
    probe.send(frame('HEADERS', END_HEADERS, 3, new Uint8Array(16_000).fill(0xbe)));
    assert.ok(process.memoryUsage().heapUsed - before < 4 << 20);
    probe.assertConnectionError('ENHANCE_YOUR_CALM');
  });

  test('a header list slightly over the size limit, or with too many fields, resets only its stream', () => {
    const probe = Probe.ready('server', { maxHeaderListBytes: 4096, maxHeaderFields: 100 });
    probe.send(headers(1, [...request, 'a', 'x'.repeat(5000)]));
    probe.assertStreamError(1, 'ENHANCE_YOUR_CALM');
    probe.send(headers(3, [...request, ...new Array<string>(194).fill('a')]));
    probe.assertStreamError(3, 'ENHANCE_YOUR_CALM');
    probe.send(headers(5, [...request, 'a', 'b'], 0));
    assert.deepEqual(probe.events(), ['headers 5 5']);
  });

  test('a client resets a stream whose response has too many fields', () => {
    const probe = Probe.ready('client', { maxHeaderFields: 10 });
    probe.client.openStream(request, true, undefined);
    probe.lines();
    probe.send(headers(1, [...response, ...new Array<string>(40).fill('a')]));
    assert.deepEqual(probe.events(), ['reset 1 ENHANCE_YOUR_CALM by local']);
  });

  test('a block of repeated dynamic table size updates is a COMPRESSION_ERROR', () => {
    const probe = Probe.ready('server');
    probe.send(frame('HEADERS', END_HEADERS, 1, new Uint8Array(16_000).fill(0x20)));
    probe.assertConnectionError('COMPRESSION_ERROR');
  });

  test('a flood of informational responses closes the connection', () => {
    const probe = Probe.ready('client', limits);
    probe.client.openStream(request, true, undefined);
    const accepted = flood(probe, () => headers(1, [':status', '103']));
    assertEnhanceYourCalm(probe, accepted);
  });
});

describe('incomplete and oversized frames', () => {
  test('memory for an incomplete frame depends on the bytes received, not on the declared length', () => {
    const probe = Probe.ready('server');
    const truncated = join(frame(0xbe, 0, 0, new Uint8Array(16_000)).subarray(0, 9), new Uint8Array(10));
    gc();
    const before = process.memoryUsage().arrayBuffers;
    const probes = Array.from({ length: 1000 }, () => Probe.ready('server'));
    for (const one of probes) one.send(truncated);
    gc();
    assert.ok(process.memoryUsage().arrayBuffers - before < 1000 * 4096, 'each connection should hold far less than 16 KB');
    probe.assertAlive();
    for (const one of probes) one.connection.disconnected(undefined);
  });

  test('large DATA and HEADERS frames are delivered when they arrive one byte at a time', () => {
    const probe = Probe.ready('server', { bytewise: true });
    probe.open(1);
    let bytes = 0;
    probe.onEvent = () => bytes++;
    probe.send(data(1, 16_384, END_STREAM));
    assert.equal(bytes, 16_384);
    probe.send(headers(3, [...request, 'a', 'x'.repeat(10_000)]));
    assert.equal(probe.events().at(-1), 'headers 3 5');
  });

  test('an oversized frame closes the connection before its payload arrives', () => {
    const probe = Probe.ready('server');
    probe.send(Uint8Array.of(0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1));
    probe.assertConnectionError('FRAME_SIZE_ERROR');
  });

  test('the handshake times out on an incomplete preface, missing SETTINGS or a missing SETTINGS ACK', () => {
    for (const prefix of [PREFACE.subarray(0, 5), PREFACE, join(PREFACE, settings())]) {
      const probe = new Probe('server', { handshakeTimeoutMs: 1000 });
      probe.connection.tick(5000);
      probe.send(prefix);
      probe.connection.tick(6000);
      assert.equal(probe.connection.closed, false);
      probe.connection.tick(6001);
      assert.deepEqual(probe.events(), ['close timeout SETTINGS_TIMEOUT']);
      assert.equal(probe.lines().at(-1), 'GOAWAY 0 SETTINGS_TIMEOUT');
    }
  });
});

describe('slow readers', () => {
  test('with a zero window, data is queued and the sender gets backpressure', () => {
    const probe = Probe.ready('server', { streamQueueBytes: 100_000 });
    probe.send(settings([4, 0]));
    const stream = probe.open(1, END_STREAM);
    stream.sendHeaders(response);
    let sent = 0;
    while (stream.sendData(new Uint8Array(10_000))) sent += 10_000;
    assert.equal(sent, 90_000);
    assert.equal(stream.queuedBytes, 100_000);
    assert.deepEqual(probe.lines(), ['HEADERS 1']);
    probe.send(windowUpdate(1, 49_999));
    assert.equal(probe.events().includes('writable 1'), false);
    probe.send(windowUpdate(1, 1));
    assert.deepEqual(probe.events().slice(-1), ['writable 1']);
  });

  test('streams that are reset while waiting for the connection window are garbage collected', async () => {
    const probe = Probe.ready('server', { nuisanceBurst: 1e6 });
    probe.open(1, END_STREAM).sendData(new Uint8Array(65_535)); // This exhausts the connection window.
    const weakRefs: WeakRef<object>[] = [];
    for (let i = 1; i <= 100; i++) {
      probe.open(1 + 2 * i, END_STREAM).sendData(new Uint8Array(10));
      weakRefs.push(new WeakRef(probe.stream(1 + 2 * i)));
      probe.send(rst(1 + 2 * i, 'CANCEL'));
      probe.streams.delete(1 + 2 * i);
    }
    probe.lines();
    await new Promise(setImmediate); // A WeakRef keeps its target alive until the current job ends.
    gc();
    assert.ok(weakRefs.filter((each) => each.deref() !== undefined).length <= 5, 'at most the last few streams should still be reachable');
  });

  test('new streams are refused once unread responses exceed connectionQueueBytes', () => {
    const probe = Probe.ready('server', { connectionQueueBytes: 1 << 20, streamQueueBytes: 1 << 16 });
    probe.send(settings([4, 0]));
    let requests = 0;
    probe.onEvent = (stream, event) => {
      if (!event.startsWith('headers')) return;
      requests++;
      stream.sendData(new Uint8Array(1 << 16), true);
    };
    for (let i = 0; i < 500; i++) probe.send(headers(1 + 2 * i, request, END_STREAM));
    assert.equal(requests, 18);
    assert.equal(probe.lines().filter((line) => line.endsWith('REFUSED_STREAM')).length, 482);
  });

  test('beyond connectionQueueBytes, a peer that can be paused gets no stream refused', () => {
    const probe = Probe.ready('server', { connectionQueueBytes: 1 << 20 });
    probe.send(windowUpdate(0, 1 << 30), settings([4, 1 << 30]));
    const streams = [1, 3, 5].map((id) => probe.open(id, END_STREAM));
    for (const stream of streams) stream.sendData(new Uint8Array(1 << 20));
    assert.equal(probe.connection.congested, true);
    probe.send(headers(7, request, END_STREAM));
    assert.equal(probe.connection.openStreams, 4);
  });

  test('a single response larger than connectionQueueBytes gets no stream refused', () => {
    const probe = Probe.ready('server', { connectionQueueBytes: 1 << 20 });
    probe.send(settings([4, 0]));
    probe.open(1, END_STREAM).sendData(new Uint8Array(4 << 20));
    probe.send(headers(3, request, END_STREAM));
    assert.equal(probe.connection.openStreams, 2);
  });

  test('a stream with a short queue gets backpressure once the connection queue is half full', () => {
    const probe = Probe.ready('server', { connectionQueueBytes: 100_000 });
    probe.send(settings([4, 0]));
    const writable = [1, 3, 5].map((id) => probe.open(id, END_STREAM).sendData(new Uint8Array(20_000)));
    assert.deepEqual(writable, [true, true, false]);
    probe.events();
    probe.send(windowUpdate(5, 20_000));
    assert.deepEqual(probe.events(), ['writable 5']);
  });

  test('when output is not taken, data stays queued, and only other frames make the connection congested', () => {
    const probe = Probe.ready('server', { outputBytes: 50_000 });
    probe.send(windowUpdate(0, 1 << 30), settings([4, 1 << 30]));
    const streams = Array.from({ length: 10 }, (_, i) => probe.open(1 + 2 * i, END_STREAM));
    for (const stream of streams) for (let n = 0; n < 10; n++) stream.sendData(new Uint8Array(10_000));
    assert.ok(probe.connection.outputBytes < 50_000 + 16_384 + 9, `${probe.connection.outputBytes}`);
    assert.equal(probe.connection.congested, false);
    for (const stream of streams) stream.sendHeaders([':status', '200', 'long', '~'.repeat(6000)]);
    assert.equal(probe.connection.congested, true);
    probe.lines();
    assert.equal(probe.connection.congested, false);
  });

  test('one-byte window updates release at most one frame and one byte each', () => {
    const probe = Probe.ready('server', limits);
    probe.send(settings([4, 0]));
    const stream = probe.open(1, END_STREAM);
    stream.sendData(new Uint8Array(1 << 20));
    let frames = 0;
    for (let i = 0; i < 1000 && !probe.connection.closed; i++) {
      probe.send(windowUpdate(1, 1));
      frames += probe.frames().length;
    }
    assert.ok(frames <= 1000);
    assert.ok(stream.queuedBytes >= (1 << 20) - 1000);
  });
});

test('10,000 idle connections use less than 6 KB each', () => {
  const used = (): number => {
    gc();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  };
  const noop = (): void => undefined;
  const handler: ConnectionHandler = {
    onHeaders: noop,
    onData: noop,
    onTrailers: noop,
    onReset: noop,
    onOutput: noop,
    onClose: noop,
  };
  const before = used();
  const first = join(PREFACE, settings(), settingsAck, headers(1, request, END_STREAM));
  const connections = Array.from({ length: 10_000 }, () => {
    const connection = createServerConnection({ ...handler, onHeaders: (stream) => stream.sendHeaders(response, true) });
    connection.receive(first);
    for (let now = 0; now < 3; now++) {
      connection.takeOutput();
      connection.tick(now);
    }
    return connection;
  });
  const each = (used() - before) / connections.length;
  assert.ok(each < 6 << 10, `${each} bytes`);
});

describe('streams', () => {
  test('streams beyond maxConcurrentStreams are refused while the others stay open', () => {
    const probe = Probe.ready('server', { maxConcurrentStreams: 50 });
    for (let i = 0; i < 500; i++) probe.send(headers(1 + 2 * i, request));
    assert.equal(probe.connection.openStreams, 50);
    assert.equal(probe.events().length, 50);
  });

  test('the stream and connection windows bound unconsumed data', () => {
    const options = { autoConsume: false, streamWindowBytes: 10_000, connectionWindowBytes: 65_535, maxConnectionWindowBytes: 1 << 20 };
    const probe = Probe.ready('server', options);
    for (let i = 0; i < 10; i++) probe.open(1 + 2 * i);
    for (let i = 0; i < 10 && !probe.connection.closed; i++) probe.send(data(1 + 2 * i, 10_000));
    probe.assertConnectionError('FLOW_CONTROL_ERROR');
    assert.equal(probe.receivedBytes, 60_000);
  });

  test('the window does not grow for a reader that lags', () => {
    const probe = Probe.ready('server', { autoConsume: false, streamWindowBytes: 10_000, maxStreamWindowBytes: 1 << 20 });
    const stream = probe.open(1);
    for (let i = 0; i < 100; i++) {
      probe.send(data(1, i === 0 ? 10_000 : 5000));
      stream.consume(5000);
      for (const { type, id, payload } of probe.frames()) if (type === 8 && id === 1) assert.deepEqual([...payload], [0, 0, 0x13, 0x88]);
    }
    assert.equal(probe.connection.closed, false);
  });

  test('the window keeps its size after stopWindowGrowth, even for a fast reader', () => {
    const probe = Probe.ready('server', { streamWindowBytes: 10_000, maxStreamWindowBytes: 1 << 20 });
    probe.open(1).stopWindowGrowth?.();
    for (let i = 0; i < 10; i++) probe.send(data(1, 5000));
    const increments = probe
      .frames()
      .flatMap(({ type, id, payload }) => (type === 8 && id === 1 ? [Buffer.from(payload).readUInt32BE()] : []));
    assert.deepEqual(increments, new Array<number>(10).fill(5000));
  });

  test('priority signals for idle streams do not open streams', () => {
    const probe = Probe.ready('server', { nuisanceBurst: 1e6 });
    flood(probe, (i) => frame('PRIORITY', 0, 1 + 2 * i, join(uint32(1 + 2 * i), Uint8Array.of(1))), 10_000);
    flood(probe, (i) => frame('HEADERS', END_HEADERS | PRIORITY | END_STREAM, 1 + 2 * i, join(uint32(7), Uint8Array.of(1), fragment)), 10);
    assert.equal(probe.connection.openStreams, 10);
  });
});

describe('a server closes the connection on input that is not the HTTP/2 preface', () => {
  for (const bytes of ['', '\0', 'GET / HTTP/1.1\r\n\r\n', '\x16\x03\x01\x02\0\x01\0', 'PRI * HTTP/2.0\r\n\r\nSX\r\n\r\n']) {
    test(JSON.stringify(bytes), () => {
      const probe = new Probe('server');
      probe.send(utf8(bytes));
      assert.equal(probe.connection.closed, bytes !== '');
    });
  }
});
