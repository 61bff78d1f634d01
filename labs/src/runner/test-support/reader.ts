// Runs `npm run lab` as a reader does, in a directory of the test's own.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';

/** `lab` returns all output of the command, and then its exit status. */
export function reader(t: TestContext): { directory: string; lab: (...args: string[]) => string } {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-lab-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const lab = (...args: string[]): string => {
    const env = { ...process.env, DISTROKV_LAB_DIR: directory };
    const { status, stdout, stderr } = spawnSync(process.execPath, [join(import.meta.dirname, '../main.js'), ...args], {
      env,
      encoding: 'utf8',
    });
    return `${stdout}${stderr}exit ${status}`;
  };
  return { directory, lab };
}
