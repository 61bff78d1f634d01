// Tests that rewinding and injecting a fault is equivalent to having scheduled that fault from the start, and the
// replay of each kind of recording file.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Fault, type Plan, type RecordingFile, preloadServer, recordingFileOf, runPlan } from '@distrokv/sim';
import { Player } from '../page/player.ts';
import type { Recording } from '../recording.ts';
import { simulationOptions } from '../scene.ts';
import { SimulationController } from './controller.ts';
import type { Update, Command } from './protocol.ts';

const isSampled = process.env['DISTROKV_TEST_TIER'] === 'default';

/** A headless page. Its real-time clock advances by 1 ms on every read. */
class Page {
  readonly player: Player = new Player({ send: (command) => void this.execute(command), onChange: () => {} });
  readonly recording: Recording = this.player.recording;
  readonly updates: Update[] = [];
  #nowMs = 0;
  #onEnd: () => void = () => undefined;
  readonly #controller = new SimulationController({ post: (update) => this.#receive(update), now: () => this.#nowMs++ });

  async execute(...commands: readonly Command[]): Promise<void> {
    await Promise.all(commands.map((command) => this.#controller.execute(command)));
  }

  /** Opens a recording file after a round trip through JSON, and waits until the replay has finished. */
  open(file: RecordingFile): Promise<void> {
    return this.playToEnd(() => this.player.openRecordingFile(JSON.parse(JSON.stringify(file)) as RecordingFile));
  }

  async playToEnd(start: () => void): Promise<void> {
    const ended = new Promise<void>((resolve) => (this.#onEnd = resolve));
    start();
    await ended;
    assert.equal(this.player.error, undefined);
  }

  #receive(update: Update): void {
    this.updates.push(update);
    this.player.receive(update);
    if (update.kind === 'error' || this.player.isComplete) this.#onEnd();
  }

  /** Everything that the page would draw. */
  get contents(): unknown {
    const { recording } = this;
    const rows = Array.from({ length: recording.members }, (_, member) => recording.stateIntervals(member, 0, 6000));
    return {
      rows,
      messages: recording.messages(0, 6000),
      bars: recording.bars(0, 6000),
      notes: recording.notes,
      leaders: recording.leaders,
    };
  }
}

test('injecting a fault in the past gives the same recording as scheduling it from the start', async () => {
  await preloadServer();
  const setting = { seed: 7, members: 3 };
  // This time falls inside one of the controller's slices.
  const kill: Fault = { kind: 'kill', atMs: 2507, machine: 0, downMs: 1e9 };
  const [changed, planned] = [new Page(), new Page()];
  await changed.execute({ kind: 'open', scene: { setting, faults: [] }, toMs: 4000 });
  await changed.execute({ kind: 'inject', fault: { ...kill, atMs: 3000, machine: 1 } });
  await changed.execute({ kind: 'inject', fault: kill }, { kind: 'run', toMs: 5000 });
  await planned.execute({ kind: 'open', scene: { setting, faults: [kill] }, toMs: 5000 });
  assert.deepEqual(changed.contents, planned.contents);
  const last = changed.updates.findLast((update) => update.kind === 'rewind');
  assert.deepEqual(last?.scene, { setting, faults: [kill] });
  assert.ok(changed.updates.every(({ kind }) => kind !== 'error'));
});

test('a fault at the present moment discards the later faults of the scene, as its link does', async () => {
  await preloadServer();
  const setting = { seed: 7, members: 3 };
  const kill: Fault = { kind: 'kill', atMs: 2000, machine: 0, downMs: 1e9 };
  const [changed, shared] = [new Page(), new Page()];
  await changed.execute({ kind: 'open', scene: { setting, faults: [{ ...kill, atMs: 2200, machine: 1 }] }, toMs: 2000 });
  await changed.execute({ kind: 'inject-now', fault: kill }, { kind: 'run', toMs: 2500 });
  await shared.execute({ kind: 'open', scene: { setting, faults: [kill] }, toMs: 2500 });
  assert.deepEqual(changed.player.scene, shared.player.scene);
  assert.deepEqual(changed.contents, shared.contents);
});

test('a fault that arrives while the run is being repeated waits for the playhead', async () => {
  await preloadServer();
  const page = new Page();
  const kill: Fault = { kind: 'kill', atMs: 2000, machine: 0, downMs: 1e9 };
  await page.execute({ kind: 'open', scene: { setting: { seed: 7, members: 3 }, faults: [] }, toMs: 2100 });
  await page.execute({ kind: 'inject', fault: kill }, { kind: 'inject-now', fault: { ...kill, machine: 1 } });
  assert.deepEqual([page.player.scene?.faults, page.player.simulatedMs], [[kill, { ...kill, machine: 1 }], 2000]);
  await page.execute({ kind: 'run', toMs: 2001 });
  for (const member of [0, 1]) assert.equal(page.recording.viewAt(member, 2001)?.state, 'down');
});

const killAt = (atMs: number, machine: number): Fault => ({ kind: 'kill', atMs, machine, downMs: 400 });

function planWith(features: Plan['features'], ...faults: Fault[]): Plan {
  return { ...simulationOptions({ setting: { seed: 7, members: 3 }, faults: [] }).plan, durationMs: 2500, features, faults };
}

if (!isSampled)
  test('injecting a fault into a replay gives the same recording as a plan that contains it', async () => {
    await preloadServer();
    const [changed, planned] = [new Page(), new Page()];
    const { player } = changed;
    await changed.open({ plan: planWith(['auth'], killAt(600, 0), killAt(1800, 2)), hash: undefined });
    const startMs = changed.updates.findLast((update) => update.kind === 'events')?.faultPhase?.fromMs ?? 0;
    assert.ok(startMs > 1000, 'the setup delays the faults');
    for (const outsideMs of [startMs - 1, startMs + 2501]) {
      player.goTo(outsideMs);
      assert.equal(player.isEditable, false);
    }
    const atMs = Math.ceil(startMs + 1500);
    player.goTo(atMs);
    await changed.playToEnd(() => player.inject(killAt(0, 1)));
    await planned.open({ plan: planWith(['auth'], killAt(600, 0), killAt(atMs - startMs, 1)), hash: undefined });
    assert.deepEqual(changed.contents, planned.contents);
  });

if (!isSampled)
  test('a file with stored events shows the same run as its plan, and explains why it accepts no faults', async () => {
    await preloadServer();
    const plan = planWith(['grpc'], killAt(1800, 0));
    const { hash } = await runPlan(plan);
    const [stored, simulated] = [new Page(), new Page()];
    await stored.open(await recordingFileOf(plan, hash));
    await simulated.open({ plan, hash });
    assert.deepEqual(stored.contents, simulated.contents);
    assert.deepEqual(stored.recording.viewAt(1, Infinity), simulated.recording.viewAt(1, Infinity));
    assert.deepEqual(stored.player.checkResult, simulated.player.checkResult);
    assert.equal(stored.player.isEditable, false);
    assert.match(stored.player.readOnlyReason ?? '', /cannot run these features: grpc\./);
  });

test('a different hash is reported, except for a file from before plans had features', async () => {
  await preloadServer();
  const { features, ...plan } = planWith([]);
  const [earlier, current] = [new Page(), new Page()];
  await earlier.open({ plan, hash: 'other' });
  await current.open({ plan: { ...plan, features }, hash: 'other' });
  assert.deepEqual(earlier.contents, current.contents);
  assert.equal(earlier.player.checkResult.violation, undefined);
  assert.match(current.player.checkResult.violation ?? '', /diverged/);
});
