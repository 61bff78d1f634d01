// Temporary directories for tests that use the real file system.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, after } from 'node:test';

/** Creates a directory that is deleted after the test `t`, or after the last test if there is no `t`. */
export function temporaryDirectory(t?: TestContext): string {
  // The name is short, because the path of a Unix socket is limited to about 100 bytes.
  const directory = mkdtempSync(join(tmpdir(), 'dkv-'));
  (t ?? { after }).after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}
