// Checks that the list which a new reader gets without an installation is the one that the built command prints.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { ROOT, readSource } from '../repository.ts';

const scratch = mkdtempSync(join(tmpdir(), 'distrokv-lab-list-'));
after(() => rmSync(scratch, { recursive: true, force: true }));
// The runner reads this when it is loaded.
process.env['DISTROKV_LAB_DIR'] = join(scratch, 'no-work');
const { listing } = await import('./list.ts');

test('the saved lists are those of a reader who has begun no lab', () => {
  for (const name of ['terminal', 'pipe']) {
    const [file, text] = [`labs/first-list/${name}.txt`, `${listing(name === 'terminal')}\n`];
    if (process.env['UPDATE_GOLDEN'] === '1') writeFileSync(join(ROOT, file), text);
    assert.equal(readSource(file), text, `${file} is stale; run: UPDATE_GOLDEN=1 npm test -- runner/list`);
  }
});

test('a new clone lists the labs without installing anything', () => {
  const clone = join(scratch, 'clone');
  const filter = (path: string): boolean => !path.endsWith('node_modules');
  for (const path of ['scripts', 'labs/first-list']) cpSync(join(ROOT, path), join(clone, path), { recursive: true, filter });
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(clone, 'scripts/run.mjs'), 'lab'], { encoding: 'utf8' });
  assert.deepEqual([status, stderr], [0, '']);
  assert.equal(stdout.replaceAll('\r', ''), `${listing(false)}\n`);
  assert.ok(!existsSync(join(clone, 'node_modules')));
});
