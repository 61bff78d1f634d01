// A Kubernetes cluster of one node. The kubelet, containerd and kube-proxy run in the guest. The control plane and
// CoreDNS run on the host, at full speed. Nothing outside the trial's network namespace can reach them.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import fs from 'node:fs';
import { programs } from './downloads.mjs';
import { GUEST, HOST } from './guest.mjs';
import { root, sh, start, until, work } from './host.mjs';

const [PODS, SERVICES] = ['10.244.0.0/24', '10.96.0.0/24'];
/** A volume is never reused, so every claim of the trial needs one. */
const VOLUMES = 8;

export const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  runtimeRequestTimeout: '10m',
  // Under emulation, the statistics for these two take much of the CPU.
  evictionHard: {},
  localStorageCapacityIsolation: false,
};

/** @param {object[]} items */
export const apply = (items) => sh('kubectl apply -f -', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));

/** Lets the trial's commands on the host find the programs of Kubernetes, and the file `kubeconfig` in its directory. */
export async function usePrograms() {
  const PATH = `${await programs()}/env/bin:${process.env.PATH}`;
  Object.assign(process.env, { PATH, KUBECONFIG: `${work}/kubeconfig`, KUBECACHEDIR: `${work}/kube-cache` });
}

/**
 * Copies images from Docker to the kubelet's container engine, with a stand-in for `pause` that is made from the first.
 *
 * @type {(guest: import('./guest.mjs').Guest, images: string[]) => Promise<string>}
 */
export const importImages = (guest, images) =>
  guest.sh(`printf 'FROM ${images[0]}\\nENTRYPOINT ["sleep", "infinity"]' | docker build -t pause -
    docker save pause ${images.join(' ')} | ctr -n k8s.io images import -`);

/** Starts the kubelet's container engine, with a network for pods. @param {import('./guest.mjs').Guest} guest */
export async function startContainerd(guest) {
  const bridge = { type: 'bridge', isDefaultGateway: true, hairpinMode: true, ipam: { type: 'host-local', subnet: PODS } };
  await guest.write('/etc/cni/net.d/pods.conflist', JSON.stringify({ cniVersion: '0.3.1', name: 'pods', plugins: [bridge] }));
  const cri = '[plugins."io.containerd.grpc.v1.cri"]\nsandbox_image = "pause:latest"\ncni.bin_dir = "/usr/lib/cni"\n';
  await guest.write('/etc/containerd/config.toml', `version = 2\n${cri}`);
  await guest.sh('systemctl start containerd && modprobe br_netfilter && sysctl -q net.ipv4.ip_forward=1');
}

/** @param {import('./guest.mjs').Guest} guest */
export async function startKubernetes(guest) {
  await usePrograms();
  await startControlPlane(guest);
  await startNode(guest);
  // The client on the host resolves and reaches services as a pod does. The mount is private to this trial.
  await sh(`ip route add ${PODS} via ${GUEST} && ip route add ${SERVICES} via ${GUEST}
    printf 'nameserver ${HOST}\\nsearch cluster.local\\noptions ndots:5\\n' >resolv.conf && mount --bind resolv.conf /etc/resolv.conf`);
  await until('the node is ready', () => sh('kubectl wait node/guest --for=condition=Ready'));
}

async function startControlPlane(guest) {
  const token = randomUUID();
  const files = {
    'accounts.key': generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'sec1', format: 'pem' }),
    'tokens.csv': `${token},admin,1,system:masters\n`,
    Corefile: `.:53 {\n bind ${HOST}\n errors\n kubernetes cluster.local {\n kubeconfig kubeconfig trial\n ttl 30\n }\n}\n`,
    kubeconfig: JSON.stringify({
      clusters: [{ name: 'trial', cluster: { server: `https://${HOST}:6443`, 'insecure-skip-tls-verify': true } }],
      users: [{ name: 'trial', user: { token } }],
      contexts: [{ name: 'trial', context: { cluster: 'trial', user: 'trial', namespace: 'trial' } }],
      'current-context': 'trial',
    }),
  };
  for (const [name, contents] of Object.entries(files)) fs.writeFileSync(`${work}/${name}`, contents, { mode: 0o600 });
  const daemon = (name, command) => guest.own(start(name, command));
  const run = (name, flags) => daemon(name, [name, ...flags.split(/\s+/)]);
  daemon('store', [process.execPath, `${root}/bin/distrokv.mjs`, 'server', '--listen-client-urls=http://127.0.0.1:12379']);
  run(
    'kube-apiserver',
    `--etcd-servers=http://127.0.0.1:12379 --bind-address=${HOST} --advertise-address=${HOST} --cert-dir=. --token-auth-file=tokens.csv
    --service-account-issuer=trial --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
    --service-cluster-ip-range=${SERVICES} --kubelet-preferred-address-types=InternalIP`,
  );
  await until('the API server is ready', () => sh('kubectl get --raw /readyz'));
  const common = '--kubeconfig=kubeconfig --leader-elect=false --secure-port=0';
  run('kube-controller-manager', `${common} --node-monitor-grace-period=10m --flex-volume-plugin-dir=plugins`);
  run('kube-scheduler', common);
  run('coredns', '-conf Corefile');
}

async function startNode(guest) {
  const kubelet = {
    ...KUBELET,
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    clusterDNS: [HOST],
    clusterDomain: 'cluster.local',
  };
  await guest.write('kubeconfig', fs.readFileSync(`${work}/kubeconfig`));
  await guest.write('kubelet.json', JSON.stringify(kubelet));
  await startContainerd(guest);
  const devices = await guest.sh(`
    modprobe loop
    systemd-run -q -u kubelet -E GOGC=800 kubelet --housekeeping-interval=5m \\
      --config=/root/kubelet.json --kubeconfig=/root/kubeconfig --node-ip=${GUEST}
    systemd-run -q -u kube-proxy kube-proxy --kubeconfig=/root/kubeconfig --cluster-cidr=${PODS}
    for i in $(seq ${VOLUMES}); do truncate -s 10G /srv/$i && losetup --find --show /srv/$i; done`);
  // The kubelet formats each device when a pod first mounts it.
  const volume = (path, i) => ({
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: `disk-${i}` },
    spec: {
      capacity: { storage: '10Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path, fsType: 'ext4' },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] }] } },
    },
  });
  await apply(devices.split('\n').map(volume));
}
