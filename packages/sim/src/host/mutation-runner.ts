// Mutation testing: the test of the simulator itself.
//
// A campaign that passes proves little unless the simulator would have noticed a bug. The workload might never reach
// the code, the faults might never line up, or a checker might be too lenient. Mutation testing measures this. It
// introduces one known bug, such as a missing fsync or a second vote in the same term, and runs seeds until one fails.
// The number of seeds shows how easily the simulator detects that class of bug. A mutation that survives points to a
// gap in the faults, the workload or the checkers.
//
// Unlike in classic mutation testing, the mutations are not generated mechanically. Each is written to break a specific
// guarantee (see mutations.ts). They are applied as text patches to a temporary copy of the compiled packages, so
// production code contains no hooks for them.
//
// Some bugs are masked by a second safeguard, or appear only at sizes that a short run never reaches. Such a mutation
// carries additional patches that remove the safeguard or lower the limit.
import { cpSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { messageOf } from '@distrokv/base';
import { type WorkerRequest, runWorker } from './campaign.ts';
import { CI_PLANS, CI_SCENARIOS } from './ci-seeds.ts';
import type { Mutation, Patch } from './mutation-types.ts';

const packages = fileURLToPath(new URL('../../../', import.meta.url));
const NODE_MODULES = join(packages, '../node_modules');

export interface MutationResult {
  readonly mutation: Mutation;
  /** The number of seeds that ran until one failed, or undefined if the mutation survived all of them. */
  readonly seeds: number | undefined;
  /** The seed that failed. */
  readonly seed: number | undefined;
  /** The message of the violation that exposed the mutation, or "nothing". */
  readonly violation: string;
}

/** Returns whether the snippet of each of the mutation's patches occurs exactly once in the compiled code. */
export function isApplicable(mutation: Mutation): boolean {
  return patchesOf(mutation).every(({ file, find }) => readFileSync(join(packages, file), 'utf8').split(find).length === 2);
}

const patchesOf = (mutation: Mutation): readonly Patch[] => [mutation, ...(mutation.also ?? [])];

/** Yields `count` consecutive seeds, with the features or the scenario that a mutation needs. */
export function* consecutiveRuns(
  { features, scenario }: Mutation,
  from: number,
  count: number,
  durationMs: number,
): Generator<WorkerRequest> {
  for (let seed = from; seed < from + count; seed++)
    yield { seed, durationMs, features, scenario, isFullStackOnly: scenario !== undefined };
}

/** Returns those of CI's runs that have the features or the scenario that a mutation needs. */
export function ciRuns({ features = [], scenario, ciSeed }: Mutation): WorkerRequest[] {
  const runs: readonly WorkerRequest[] = scenario
    ? CI_SCENARIOS[scenario].map((seed) => ({ seed, scenario, isFullStackOnly: true }))
    : CI_PLANS.filter((plan) => features.every((name) => plan.features.includes(name)));
  return runs.toSorted((a, b) => Number(b.seed === ciSeed) - Number(a.seed === ciSeed));
}

/** A temporary copy of all compiled packages, in which mutations are applied and reverted one at a time. */
export class MutationSandbox {
  readonly #root = mkdtempSync(join(tmpdir(), 'distrokv-mutation-'));
  readonly #scope = join(this.#root, 'node_modules/@distrokv');

  constructor() {
    mkdirSync(this.#scope, { recursive: true });
    for (const name of readdirSync(NODE_MODULES)) {
      if (name !== '@distrokv' && !name.startsWith('.')) symlinkSync(join(NODE_MODULES, name), join(this.#root, 'node_modules', name));
    }
    for (const name of readdirSync(packages)) {
      for (const part of ['package.json', 'dist'])
        cpSync(join(packages, name, part), join(this.#scope, name, part), {
          recursive: true,
          filter: (path) => !/\.(map|d\.ts|test\.js)$/.test(path),
        });
    }
  }

  /**
   * Applies the mutation, tries the runs until one fails, and reverts the mutation. A crash of the worker thread
   * counts as a detection.
   */
  async run(mutation: Mutation, runs: Iterable<WorkerRequest>): Promise<MutationResult> {
    const originals = new Map<string, string>();
    const pending = runs[Symbol.iterator]();
    let seeds = 0;
    let current: WorkerRequest | undefined;
    let violation: string | undefined;
    const nextRun = (): WorkerRequest | undefined => {
      if (violation !== undefined) return undefined;
      seeds++;
      return (current = pending.next().value as WorkerRequest | undefined);
    };
    try {
      for (const { file, find, replace } of patchesOf(mutation)) {
        const path = join(this.#scope, file);
        const text = readFileSync(path, 'utf8');
        if (!originals.has(path)) originals.set(path, text);
        writeFileSync(
          path,
          text.replace(find, () => replace),
        );
      }
      const entry = pathToFileURL(join(this.#scope, 'sim/dist/host/campaign-worker.js'));
      await runWorker(entry, nextRun, (report) => (violation = report.violation)).catch(
        (error: unknown) => (violation = `simulator crashed: ${messageOf(error)}`),
      );
      return { mutation, seeds: current && seeds, seed: current?.seed, violation: violation ?? 'nothing' };
    } finally {
      for (const [path, text] of originals) writeFileSync(path, text);
    }
  }

  remove(): void {
    rmSync(this.#root, { recursive: true, force: true });
  }
}

/** Tests the mutations on `workers` threads, each with its own sandbox. The results are in the order of `mutations`. */
export async function runMutations(
  mutations: readonly Mutation[],
  options: {
    readonly runsOf: (mutation: Mutation) => Iterable<WorkerRequest>;
    readonly workers: number;
    readonly onResult?: (result: MutationResult) => void;
  },
): Promise<MutationResult[]> {
  const { runsOf, workers, onResult } = options;
  const results: MutationResult[] = [];
  const pending = [...mutations];
  const work = async (): Promise<void> => {
    const sandbox = new MutationSandbox();
    try {
      for (let mutation = pending.shift(); mutation !== undefined; mutation = pending.shift()) {
        const result = await sandbox.run(mutation, runsOf(mutation));
        results.push(result);
        onResult?.(result);
      }
    } finally {
      sandbox.remove();
    }
  };
  await Promise.all(Array.from({ length: workers }, work));
  return mutations.map((mutation) => results.find((result) => result.mutation === mutation) as MutationResult);
}
