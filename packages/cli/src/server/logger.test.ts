// Tests that text from clients stays text in the server's log.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Output } from '../host.ts';
import { createLogger } from './logger.ts';

for (const format of ['json', 'text'] as const)
  test(`a field of a ${format} log is bounded, and can neither forge a line nor control a terminal`, () => {
    let written = '';
    const output = { write: (text: string) => void (written += text) } as Output;
    const logger = createLogger({ level: 'info', format, color: false, output, member: 'n1' });
    logger.warn('failed', { user: `a\n\u001b[2J\u009b\u202e\u2028${'x'.repeat(100_000)}` });
    assert.match(written, /^[ -~]+\n$/);
    assert.ok(written.length < 5000);
  });
