// One whole `kubeadm init` with the image for kubeadm in place of etcd's. The kubelet runs the whole control plane in
// the guest. Only kubectl runs on the host.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { withKubeadmImage } from '../disks.mjs';
import { KUBERNETES } from '../downloads.mjs';
import { GUEST } from '../guest.mjs';
import { manual, sh, until, work } from '../host.mjs';
import { KUBELET, apply, startContainerd, usePrograms } from '../kubernetes.mjs';

/** The probes of the manifests and the deadlines inside the API server are too short for an emulator's real speed. */
export const disk = async () => ({ ...(await withKubeadmImage()), hasVirtualClock: true });

const [build] = manual('control-plane', 'Start a cluster');
const [runbook] = manual('control-plane', 'The image for kubeadm');
const [, repository, tag] = / -t (\S+)\/etcd:(\S+)/.exec(build) ?? assert.fail('the manual names no image');
const IMAGE = `${repository}/etcd:${tag}`;

/** No registry has the other images. Each component runs in a copy of the store's image, with its program mounted. */
const STAND_INS = 'stand-in.invalid';
const COMPONENTS = { apiServer: 'kube-apiserver', controllerManager: 'kube-controller-manager', scheduler: 'kube-scheduler' };

/** What kubeadm's packages install. */
const KUBELET_UNIT = `[Service]
Environment=GOGC=800
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=/usr/local/bin/kubelet --kubeconfig=/etc/kubernetes/kubelet.conf --config=/var/lib/kubelet/config.yaml \\
  --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --node-ip=${GUEST} --housekeeping-interval=5m $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=10
`;

function configuration() {
  const apiVersion = 'kubeadm.k8s.io/v1beta4';
  const init = {
    localAPIEndpoint: { advertiseAddress: GUEST },
    nodeRegistration: { imagePullPolicy: 'Never', ignorePreflightErrors: ['NumCPU'], taints: [] },
  };
  const mounts = Object.entries(COMPONENTS).map(([component, name]) => {
    const path = `/usr/local/bin/${name}`;
    return [component, { extraVolumes: [{ name: 'program', hostPath: path, mountPath: path, readOnly: true }] }];
  });
  const cluster = {
    kubernetesVersion: `v${KUBERNETES}`,
    imageRepository: STAND_INS,
    etcd: { local: { imageRepository: repository, imageTag: tag } },
    ...Object.fromEntries(mounts),
  };
  const documents = [
    { apiVersion, kind: 'InitConfiguration', ...init },
    { apiVersion, kind: 'ClusterConfiguration', ...cluster },
    { ...KUBELET, cgroupDriver: 'cgroupfs' },
  ];
  return documents.map((each) => JSON.stringify(each)).join('\n---\n');
}

/** @type {(pod: string, field: string) => Promise<string>} */
const containerStatus = (pod, field) => sh(`kubectl get pod ${pod} -o jsonpath={.status.containerStatuses[0].${field}}`);
const STORE = '-n kube-system etcd-guest';

/** @param {number} restarts */
async function untilStoreIsReady(restarts) {
  await until('the store has restarted', async () => Number(await containerStatus(STORE, 'restartCount')) >= restarts);
  await until('its probes pass', async () => (await containerStatus(STORE, 'ready')) === 'true');
  assert.equal(await containerStatus(STORE, 'restartCount'), String(restarts));
}

/** @param {string} name */
async function runPod(name) {
  const containers = [{ name, image: IMAGE, command: ['echo', `${name} has run`] }];
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec: { restartPolicy: 'Never', containers } };
  await until('the pod is admitted', () => apply([pod]));
  await until('the pod has ended', async () => (await containerStatus(name, 'state.terminated.reason')) !== '');
  assert.equal(await sh(`kubectl logs ${name}`), `${name} has run`);
}

/** @type {import('../trial.mjs').Steps} */
export const steps = {
  async 'kubeadm init'(guest) {
    await startContainerd(guest);
    for (const name of Object.values(COMPONENTS)) await guest.sh(`ctr -n k8s.io images tag ${IMAGE} ${STAND_INS}/${name}:v${KUBERNETES}`);
    await guest.write('/etc/systemd/system/kubelet.service', KUBELET_UNIT);
    await guest.write('kubeadm.yaml', configuration());
    await guest.sh('kubeadm init --config kubeadm.yaml --skip-token-print');
    await usePrograms();
    fs.writeFileSync(`${work}/kubeconfig`, await guest.sh('cat /etc/kubernetes/admin.conf'), { mode: 0o600 });
    await untilStoreIsReady(0);
  },
  'run a pod': () => runPod('first'),
  async "the runbook in the store's pod"(guest) {
    const output = await sh(`NODE=guest\nexec 2>&1\n${runbook}etcdctl snapshot status /var/lib/etcd/snapshot.db -w json`);
    assert.ok(output.includes(`started, guest, https://${GUEST}:2380`) && output.includes(`${GUEST}:2379 is healthy`), output);
    await guest.sh('test -s /var/lib/etcd/snapshot.db');
    return `${/"totalKey":(\d+)/.exec(output)?.[1] ?? assert.fail(output)} keys in the snapshot`;
  },
  async 'the kubelet restarts a killed member'(guest) {
    await guest.sh(`kill -KILL $(ss -Hltnp 'sport = 2380' | grep -oP 'pid=\\K\\d+')`);
    await untilStoreIsReady(1);
    await sh('kubectl get pod first');
    await runPod('second');
  },
};
