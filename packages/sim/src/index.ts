// The entry point of `@distrokv/sim`, the deterministic simulator. See run.ts for an introduction.
export { type ChaosReport, runChaos } from './host/chaos/chaos.ts';
export { preloadServer } from './host/preload.ts';
export { type Plan, drawPlan } from './plan.ts';
export { type Report, runPlan } from './run.ts';
export { ENDLESS_MS, type Fault, LEADER, describeFault } from './faults.ts';
export type * from './recording/events.ts';
export { BROWSER_FEATURES, type RecordingFile, type StoredRun, eventsOf, recordingFileOf } from './recording/file.ts';
export type { RecordingSink } from './recording/recorder.ts';
export { type CheckResult, InteractiveSimulation, type InteractiveSimulationOptions } from './interactive-simulation.ts';
export { Violation } from './violation.ts';
export type { LogState, Read, TableContents, TableEntry, TreeChange, WriteTrace } from './write-trace/trace.ts';
export { traceWrite } from './write-trace/tracer.ts';
export { errorNameOf, shapeOf } from './sweep/pairs/subjects.ts';
export type { Row, Scene } from './sweep/row.ts';
export { ROWS } from './sweep/rows.ts';
export { hashOf } from './random-choice.ts';
