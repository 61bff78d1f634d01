// Tests the rate limit on log lines about rejected connections.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type LogFields, SimulatedTime, createMemoryEnv, silentLogger } from '@distrokv/env';
import { RejectedConnectionLog } from './rejected-connections.ts';

function setUp(): { time: SimulatedTime; lines: LogFields[]; rejections: RejectedConnectionLog } {
  const time = new SimulatedTime();
  const lines: LogFields[] = [];
  const logger = { ...silentLogger, warn: (_message: string, fields: LogFields = {}) => void lines.push(fields) };
  return { time, lines, rejections: new RejectedConnectionLog(createMemoryEnv({ seed: 1, time }), logger, 'clients') };
}

test('a reason is logged once a minute per address, with the number of suppressed occurrences', async () => {
  const { time, lines, rejections } = setUp();
  for (let i = 0; i < 100; i++) rejections.add(`10.0.0.1:${1000 + i}`, `TLS: no certificate for stream ${i}`);
  rejections.add('10.0.0.2:1', 'TLS: no certificate for stream 1');
  rejections.add('10.0.0.1:1', 'another reason');
  assert.deepEqual(lines, [
    { port: 'clients', from: '10.0.0.1:1000', reason: 'TLS: no certificate for stream 0' },
    { port: 'clients', from: '10.0.0.2:1', reason: 'TLS: no certificate for stream 1' },
    { port: 'clients', from: '10.0.0.1:1', reason: 'another reason' },
  ]);
  await time.advance(60_000);
  rejections.add('10.0.0.1:7', 'TLS: no certificate for stream 7');
  assert.deepEqual(lines[3], { port: 'clients', from: '10.0.0.1:7', reason: 'TLS: no certificate for stream 7', more_since: 99 });
});

test('a client with many addresses cannot flood the log', async () => {
  const { time, lines, rejections } = setUp();
  for (let i = 0; i < 10_000; i++) rejections.add(`[2001:db8::${i.toString(16)}]:1`, 'TLS: no');
  assert.equal(lines.length, 100);
  await time.advance(60_000);
  for (let i = 0; i < 10_000; i++) rejections.add(`[2001:db8::${i.toString(16)}]:1`, 'TLS: no');
  assert.equal(lines.length, 200);
});
