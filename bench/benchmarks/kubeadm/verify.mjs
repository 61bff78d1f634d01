// Checks that a procedure leaves the objects of a control plane as they were, and the control plane in working order.
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { forEachConcurrently, secondsSince, waitFor } from '../../lib/async.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';
import { trackSymptoms } from '../control-plane/symptoms.mjs';

/** @import { Api } from '../control-plane/api.mjs' */

/** These change all the time. */
const VOLATILE = ['events', 'leases'];

/** Returns every object's resource version, by its path. @type {(api: Api, ignored?: RegExp) => Promise<Map<string, string>>} */
async function listVersions(api, ignored) {
  /** @type {{ groups: { preferredVersion: { groupVersion: string } }[] }} */
  const { groups } = await api.retry('GET', '/apis');
  const versions = new Map();
  for (const base of ['/api/v1', ...groups.map(({ preferredVersion }) => `/apis/${preferredVersion.groupVersion}`)])
    for (const { name, verbs } of (await api.retry('GET', base)).resources) {
      if (!verbs.includes('watch') || VOLATILE.includes(name)) continue;
      for (const { metadata } of (await api.retry('GET', `${base}/${name}`)).items) {
        const scope = metadata.namespace === undefined ? '' : `/namespaces/${metadata.namespace}`;
        const path = `${base}${scope}/${name}/${metadata.name}`;
        if (!ignored?.test(path)) versions.set(path, metadata.resourceVersion);
      }
    }
  return versions;
}

/**
 * Waits until the controllers are idle, and gets each object singly, which bypasses the watch cache.
 *
 * @param {Api} api
 * @param {RegExp} [ignored] Matches the paths of objects that may change.
 */
export async function readObjects(api, ignored) {
  let versions = new Map();
  const isIdle = async () => isDeepStrictEqual(versions, (versions = await listVersions(api, ignored)));
  await waitFor('the objects to stop changing', isIdle, { ...PATIENCE, intervalMs: 1000 });
  const [paths, objects] = [[...versions.keys()], new Map()];
  await forEachConcurrently(paths.length, 8, async (/** @type {number} */ i) => {
    const object = await api.retry('GET', paths[i]);
    // A node reports its status every few minutes.
    objects.set(paths[i], object.kind === 'Node' ? [object.metadata.uid, object.metadata.labels, object.spec] : object);
  });
  return objects;
}

/** @type {(after: Map<string, unknown>, before: Map<string, unknown>) => void} */
export function assertSameObjects(after, before) {
  for (const path of new Set([...before.keys(), ...after.keys()]))
    assert.deepEqual({ [path]: after.get(path) }, { [path]: before.get(path) });
}

/**
 * Returns the function that runs and checks a procedure, and resolves with its row of the table. Pods come and go
 * during a live procedure, and no component may restart.
 *
 * @param {import('../control-plane/kubeadm.mjs').ControlPlane} plane
 * @param {import('../control-plane/workload.mjs').Workload} workload
 * @returns {(title: string, options: { isLive: boolean }, procedure: () => Promise<unknown>) => Promise<object>}
 */
export const verifier =
  (plane, workload) =>
  async (title, { isLive }, procedure) => {
    const before = await readObjects(plane.api);
    const symptoms = await trackSymptoms(plane, workload);
    const [startMs, stopChurn] = [performance.now(), isLive ? workload.churn() : undefined];
    await procedure();
    const figures = { seconds: secondsSince(startMs), ...(await stopChurn?.()) };
    assertSameObjects(await readObjects(plane.api), before);
    await workload.scaleUp();
    await workload.scaleDown();
    const counts = await symptoms();
    if (isLive) assert.equal(counts.restarts, 0, `${title}: a component has restarted`);
    return { title, objects: before.size, ...figures, ...counts };
  };
