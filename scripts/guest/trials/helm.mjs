// The chart on a real kubelet, with TLS, authentication and backups, under the restricted Pod Security Standard.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { createCertificate } from '../../../tests/dist/support/certificates.js';
import { underLoad } from '../../../tests/dist/support/kubernetes/load.js';
import { releases } from '../../../tests/dist/support/released.js';
import { hasKvm } from '../guest.mjs';
import { manual, root, sh, until, work } from '../host.mjs';
import { apply, importImages, startKubernetes } from '../kubernetes.mjs';
import { connect, whileWriting } from '../writes.mjs';
import { untilVoters } from './compose.mjs';

export { withImages as disk } from '../disks.mjs';

const CHART = `'${root}/deploy/helm/distrokv'`;
const PASSWORD = 'the password of the trial';

const values = {
  tls: { clientSecret: 'client', peerSecret: 'peer' },
  auth: { secret: 'root' },
  backup: { to: '/backups/store', keySecret: 'backup-key' },
  extraVolumes: [{ name: 'backups', persistentVolumeClaim: { claimName: 'backups' } }],
  extraVolumeMounts: [{ name: 'backups', mountPath: '/backups' }],
  copies: { claim: 'copies', schedule: '0 0 29 2 *' },
  // All members must fit on the one small node.
  resources: { requests: { cpu: '100m', memory: '256Mi' } },
  args: ['--auto-compaction-retention=1h', ...(hasKvm ? [] : ['--heartbeat-interval=1000', '--election-timeout=10000', '--bcrypt-cost=4'])],
};

/** Returns the options of a client that uses the service of a release. */
function service(release) {
  const pem = JSON.parse(fs.readFileSync(`${work}/client.json`, 'utf8'));
  const tls = { ca: Buffer.from(pem['ca.crt']), cert: Buffer.from(pem['tls.crt']), key: Buffer.from(pem['tls.key']) };
  return { endpoints: [`https://${release}.trial.svc:2379`], tls, username: 'root', password: PASSWORD };
}

async function createSecretsAndClaims() {
  const hosts = ['store', 'restored'].flatMap((name) => [`${name}.trial.svc`, `*.${name}-members.trial.svc`]);
  const secrets = { root: { password: PASSWORD }, 'backup-key': { 'backup.key': 'ab'.repeat(32) } };
  for (const port of ['client', 'peer']) {
    const issuer = await createCertificate(`CN=${port} CA`, { isCa: true });
    const { cert, key } = await createCertificate(`CN=${port}`, { issuer, hosts });
    secrets[port] = { 'ca.crt': issuer.cert, 'tls.crt': cert, 'tls.key': key };
  }
  fs.writeFileSync(`${work}/client.json`, JSON.stringify(secrets.client));
  const object = (kind, name, rest) => ({ apiVersion: 'v1', kind, metadata: { name }, ...rest });
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  await apply([
    object('Namespace', 'trial', { metadata: { name: 'trial', labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } } }),
    ...Object.entries(secrets).map(([name, stringData]) => object('Secret', name, { stringData })),
    ...['backups', 'copies'].map((name) => object('PersistentVolumeClaim', name, { spec })),
  ]);
}

const pods = async (release) => JSON.parse(await sh(`kubectl get pods -l app.kubernetes.io/instance=${release} -o json`)).items;

/** Waits until a release has `size` ready pods of its latest revision. */
const untilReady = (release, size) =>
  until(`${release} has ${size} ready pods`, async () => {
    const { metadata, status } = JSON.parse(await sh(`kubectl get statefulset ${release} -o json`));
    const counts = [status.replicas, status.readyReplicas, status.updatedReplicas];
    const isLeaving = (await pods(release)).some((pod) => pod.metadata.deletionTimestamp !== undefined);
    return status.observedGeneration === metadata.generation && counts.every((count) => count === size) && !isLeaving;
  });

/** Also checks that no container has restarted. */
async function settled(release, size) {
  await untilReady(release, size);
  for (const { metadata, status } of await pods(release))
    assert.equal(status.containerStatuses[0].restartCount, 0, `${metadata.name} has restarted`);
}

/** Runs an operation on the release `store` under writes, and waits until its pods and its voters number `size`. */
const operate = (guest, size, operation) =>
  whileWriting(guest, service('store'), async (client) => {
    await operation();
    await settled('store', size);
    await untilVoters(client, size);
  });

const upgrade = (settings) => sh(`helm upgrade store ${CHART} --reuse-values --set ${settings}`);
const evict = (name) =>
  sh(
    `kubectl create --raw /api/v1/namespaces/trial/pods/${name}/eviction -f -`,
    JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } }),
  );

/** @type {import('../trial.mjs').Steps} */
export const steps = {
  async 'start Kubernetes'(guest) {
    await guest.sh('systemctl start docker');
    await importImages(guest, ['distrokv:latest', 'distrokv:previous']);
    await guest.sh('systemctl stop docker.socket docker containerd && iptables -P FORWARD ACCEPT');
    await startKubernetes(guest);
    await createSecretsAndClaims();
  },
  async 'install the previous release'() {
    fs.writeFileSync(`${work}/values.json`, JSON.stringify(values));
    await sh(`git -C '${root}' archive ${releases.at(-1)} deploy/helm | tar -x
      helm install store deploy/helm/distrokv -f values.json --set image.tag=previous`);
    // The probes of an earlier chart may restart a member that is short of CPU.
    await untilReady('store', 3);
  },
  'rolling upgrade': (guest) => operate(guest, 3, () => upgrade('image.tag=latest')),
  'evict a pod against the disruption budget, and delete its volume': (guest) =>
    operate(guest, 3, async () => {
      const volume = () => sh('kubectl get pvc data-store-1 -o jsonpath={.spec.volumeName}');
      const before = await volume();
      await until('the budget allows an eviction', () => evict('store-1'));
      await assert.rejects(evict('store-0'), /disruption budget/);
      await sh(manual('kubernetes', 'Replace a lost volume')[0]);
      await until('the claim has a new volume', async () => ![before, ''].includes(await volume()));
    }),
  'scale down to 1 member': (guest) => operate(guest, 1, () => upgrade('members=1')),
  'run the CLI in a pod, and save a snapshot': (guest) =>
    operate(guest, 1, async () => {
      assert.match(await sh(`${manual('kubernetes', 'Install')[1].trim()} --command-timeout=1m`), /\| true +\|/);
      await sh('kubectl create job copy --from=cronjob/store-copies && kubectl wait job/copy --for=condition=Complete --timeout=10m');
    }),
  async 'restore the backup into a new release'(guest) {
    const release = `restored ${CHART} -f values.json --set image.tag=latest,members=1,backup.to=/backups/restored`;
    const verify = 'kubectl exec store-0 -- distrokv backup verify /backups/store --command-timeout=1m';
    assert.match(await sh(verify), /has the same hash/);
    await sh('helm uninstall store');
    await until('the old members have stopped', async () => (await pods('store')).length === 0);
    await sh(`helm install ${release} --wait --wait-for-jobs --timeout 15m --set restoreFrom.backup=/backups/store
      helm upgrade ${release} --set resources.limits.cpu=500m`);
    await settled('restored', 1);
    return whileWriting(guest, service('restored'), (client) => untilVoters(client, 1));
  },
  async 'the probes spare a busy member with a CPU limit'() {
    const client = connect(service('restored'));
    // Failed liveness probes would restart the container within two minutes.
    const { acknowledged, failed } = await underLoad(client, { writers: 64, restMs: 0 }, () => sleep(150_000));
    await client.close();
    const [, periods] = /^nr_throttled (\d+)/m.exec(await sh('kubectl exec restored-0 -- cat /sys/fs/cgroup/cpu.stat'));
    assert.ok(Number(periods) > 0, 'the limit has never applied');
    await settled('restored', 1);
    return `${acknowledged} writes, ${failed} failed, throttled in ${periods} periods`;
  },
  'scale up to 2 members': (guest) =>
    whileWriting(guest, service('restored'), async (client) => {
      await sh(`helm upgrade restored ${CHART} --reuse-values --set members=2`);
      await settled('restored', 2);
      await untilVoters(client, 2);
    }),
};
