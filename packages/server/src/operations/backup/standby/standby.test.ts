import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createMemoryEnv } from '@distrokv/env';
import { hostConfig } from '@distrokv/sim/world';
import { RESTORES, Scene } from '../../../test-support/recoveries.ts';
import { promoteStandby } from './standby-promotion.ts';
import { type StandbyStatus, followBackup } from './standby.ts';

for (const name of ['restore', 'snapshot restore'])
  test(`a standby that is killed after the cluster has gone on from a ${name} is not promoted`, async () => {
    const scene = new Scene();
    const { fixture: t } = scene;
    const { remains } = await scene.live();
    const [env, member, stop] = [createMemoryEnv({ seed: 1, time: t.members.time }), hostConfig('standby'), new AbortController()];
    let status: StandbyStatus | undefined;
    const onStatus = (latest: StandbyStatus): void => void (status = latest);
    const following = followBackup({ env, member, place: t.target, signal: stop.signal, onProgress() {}, onStatus });
    await t.advance(15_000);
    assert.deepEqual([status?.timeline, status?.error], [remains.timeline, undefined]);
    await scene.live(await scene.recover(RESTORES[name] ?? assert.fail(), remains));
    await t.advance(15_000);
    assert.match(status?.error ?? '', /continues on timeline/);
    const killed = createMemoryEnv({ seed: 2, time: t.members.time, fs: env.fs.copy(env.random).kill() });
    const promoting = promoteStandby({ env: killed, dataDirectory: member.dataDirectory, settingsOf: () => ({ member }) });
    await assert.rejects(t.waitFor(promoting), /continues on timeline/);
    stop.abort();
    await t.waitFor(following);
  });
