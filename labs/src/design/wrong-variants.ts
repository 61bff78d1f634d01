// Loads the known wrong variants of the real Raft: the simulator's mutations, and the bugs and wrong answers of the
// labs.
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Raft } from '@distrokv/raft';
import { mutations } from '../../../packages/sim/dist/host/mutations.js';
import { LABS } from '../labs/catalog.ts';
import { type Sources, filesOf } from '../labs/lab.ts';
import { ROOT } from '../repository.ts';
import { compile } from '../runner/compile.ts';
import { patched, realSources } from '../runner/handout.ts';
import { wrongAnswersOf } from '../test-support/wrong-answers.ts';

const DIST = join(ROOT, 'packages/raft/dist');

/** Maps the names of compiled files to their code. */
type Modules = ReadonlyMap<string, string>;

const real: Modules = new Map(
  readdirSync(DIST)
    .filter((name) => /^[\w-]+\.js$/.test(name))
    .map((name) => [name, readFileSync(join(DIST, name), 'utf8')]),
);

const compiled = (sources: Sources): Modules =>
  new Map([...sources].map(([path, text]) => [basename(path).replace(/\.ts$/, '.js'), compile(path, text, path).code]));

/** Returns the changed modules of each variant, by its name. */
export function wrongVariants(): Map<string, () => Modules> {
  const variants = new Map<string, () => Modules>();
  for (const { name, file, find, replace } of mutations.filter((each) => each.file.startsWith('raft/')))
    variants.set(name, () => new Map([[basename(file), (real.get(basename(file)) ?? '').replace(find, () => replace)]]));
  for (const lab of LABS.filter((each) => filesOf(each).every((path) => path.startsWith('packages/raft/')))) {
    if (lab.kind === 'bug') variants.set(`${lab.name}: the bug`, () => compiled(patched(realSources(lab), lab.bug)));
    for (const { mistake, sources } of wrongAnswersOf(lab)) variants.set(`${lab.name}: ${mistake}`, () => compiled(sources));
  }
  return variants;
}

/** Loads a copy of the package, which costs far less than a process with module hooks. */
export async function loadRaft(changed: Modules): Promise<typeof Raft> {
  const directory = mkdtempSync(join(tmpdir(), 'distrokv-variant-'));
  try {
    writeFileSync(join(directory, 'package.json'), '{ "type": "module" }');
    for (const [name, code] of new Map([...real, ...changed]))
      writeFileSync(
        join(directory, name),
        code.replace(/(?<=from )['"](@distrokv\/.+?)['"]/g, (_, specifier: string) => JSON.stringify(import.meta.resolve(specifier))),
      );
    return ((await import(pathToFileURL(join(directory, 'raft.js')).href)) as { Raft: typeof Raft }).Raft;
  } finally {
    rmSync(directory, { recursive: true });
  }
}
