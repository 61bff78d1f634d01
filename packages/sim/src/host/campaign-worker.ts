// The worker thread of a campaign. It runs one seed per request and posts back a report.
import { parentPort } from 'node:worker_threads';
import { assert } from '@distrokv/base';
import type { SeedReport, WorkerRequest } from './campaign.ts';
import { preloadServer } from './preload.ts';
import { runScenario, scenarioOf } from '../scenarios/run.ts';
import { addCounts } from '../evidence.ts';
import { drawPlan } from '../plan.ts';
import { runPlan } from '../run.ts';

/** Runs the seed's plan and, if that passes, its scenario. A campaign for given features runs only plans. */
async function runSeed({ seed, durationMs, operatorErrors, features, isFullStackOnly, ...request }: WorkerRequest): Promise<SeedReport> {
  await preloadServer();
  const plan = isFullStackOnly ? undefined : await runPlan(drawPlan(seed, durationMs, operatorErrors, features));
  const scenario = plan?.violation ? undefined : (request.scenario ?? (features ? undefined : scenarioOf(seed)));
  if (scenario === undefined) return { ...plan, seed, scenario, violation: plan?.violation?.message };
  const { violation, simulatedMs, evidence: judged } = await runScenario(scenario, seed);
  const evidence = { ...plan?.evidence };
  addCounts(evidence, judged);
  return { ...plan, seed, scenario, evidence, violation: violation?.message, simulatedMs: (plan?.simulatedMs ?? 0) + simulatedMs };
}

const port = parentPort;
assert(port !== null, 'campaign-worker must run in a worker thread');
port.on('message', (request: WorkerRequest) => void runSeed(request).then((report) => port.postMessage(report)));
