// Builds the guest's disk in three cached layers: Debian with Node and the programs of Kubernetes, the stand-in for the
// base image, and the images of DistroKV.
import fs from 'node:fs';
import { packedPackage } from '../../tests/dist/support/package.js';
import { cached, debian, previousRelease, programs, slimDebian } from './downloads.mjs';
import { GUEST, Guest, HOST, SSH_KEY } from './guest.mjs';
import { manual, read, root, sh } from './host.mjs';
import { importImages } from './kubernetes.mjs';

export const REGISTRY_PORT = 4873;
const CONTAINERFILE = 'deploy/container/Containerfile';
const KUBEADM_COMMANDS = 'deploy/container/kubeadm';

/** @typedef {{ kernel: string, from: string }} Disk */

/** @returns {Promise<Disk>} */
async function system() {
  const [files, slim, tools] = [await debian(), await slimDebian(), await programs()];
  const script = `
    add_node() {
      install -D '${process.execPath}' $1/bin/node
      mkdir -p $1/lib/node_modules && cp -r "$(dirname "$(realpath "$(command -v npm)")")/.." $1/lib/node_modules/npm
      ln -s ../lib/node_modules/npm/bin/npm-cli.js $1/bin/npm
    }
    cp -a '${files}/root' root && cp -a '${slim}/root' image
    add_node root/usr && add_node image/usr/local
    rm -r image/usr/share/{doc,info,locale,man}
    printf 'root:x:0:0::/root:/bin/bash\\nnode:x:1000:1000::/home/node:/bin/bash\\n' >image/etc/passwd
    echo 'hosts: files dns' >image/etc/nsswitch.conf
    tar -cf root/root/image.tar -C image .
    install '${tools}'/env/bin/{kubeadm,kubelet,kube-apiserver,kube-controller-manager,kube-scheduler,kube-proxy} root/usr/local/bin/
    install -D '${tools}/env/bin/docker-compose' root/usr/local/lib/docker/cli-plugins/docker-compose
    [ -f '${SSH_KEY}' ] || ssh-keygen -q -t ed25519 -N '' -f '${SSH_KEY}'
    install -D -m 600 '${SSH_KEY}.pub' root/root/.ssh/authorized_keys
    printf 'UsePAM no\\nSetEnv DOCKER_BUILDKIT=1 npm_config_offline=true\\n' >root/etc/ssh/sshd_config.d/guest.conf
    echo guest >root/etc/hostname && echo '127.0.0.1 localhost guest' >root/etc/hosts && : >root/etc/resolv.conf
    printf '[Match]\\nName=eth0\\n[Network]\\nAddress=${GUEST}/24\\nLinkLocalAddressing=no\\n' >root/etc/systemd/network/eth0.network
    chroot root systemctl enable systemd-networkd
    chroot root systemctl disable docker.service docker.socket containerd
    rm -r root/etc/systemd/system/timers.target.wants
    mke2fs -q -t ext4 -E lazy_itable_init=0 -d root disk.raw 20G && rm -r root image`;
  const directory = await cached('system', script + process.version, (target) => sh(`cd '${target}'\n${script}`));
  return { kernel: `${files}/root/boot`, from: `${directory}/disk.raw` };
}

/** @type {(name: string, below: Disk, inputs: string, fill: (guest: Guest) => Promise<unknown>) => Promise<Disk>} */
async function layer(name, below, inputs, fill) {
  const directory = await cached(name, below.from + String(fill) + inputs, async (target) => {
    const guest = await Guest.boot({ ...below, disk: `${target}/disk.qcow2` });
    await guest.sh('systemctl start docker');
    await fill(guest);
    await guest.sh('systemctl stop docker.socket docker containerd && sync');
    await guest.powerOff();
  });
  return { ...below, from: `${directory}/disk.qcow2` };
}

/** A disk whose Docker has an image under the name of the Containerfile's base: Node, npm, and a part of Debian. */
export async function withBaseImage() {
  const [, name] = /^FROM (\S+)/m.exec(read(CONTAINERFILE));
  const env = `PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin npm_config_registry=http://${HOST}:${REGISTRY_PORT}`;
  return layer('base', await system(), name + env, (guest) => guest.sh(`docker import -c 'ENV ${env}' image.tar ${name} && rm image.tar`));
}

/** The Containerfile without its first stage, whose result it takes from the directory `app` of the context instead. */
const laterStages = () =>
  read(CONTAINERFILE)
    .replace(/^FROM[^]*?(?=^FROM)/m, '')
    .replace('--from=package /app', 'app');

/**
 * Fills a directory of the guest, in which the manual's commands then build images of a package. To save time, the host
 * does the work of the Containerfile's first stage. The trial `image` builds all stages.
 *
 * @type {(guest: Guest, directory: string, tarball: string) => Promise<void>}
 */
async function writeContext(guest, directory, tarball) {
  await sh(`rm -rf context && npm install --prefix context/app --offline --omit=optional --no-audit --no-fund '${tarball}'`);
  await guest.unpack(`tar -c -C context app -C '${root}' ${KUBEADM_COMMANDS}`, directory);
  await guest.write(`${directory}/${CONTAINERFILE}`, laterStages());
}

/** Adds the images distrokv:previous and distrokv:latest, and their packages in /root/previous and /root/latest. */
export async function withImages() {
  const packages = { previous: `${await previousRelease()}/distrokv.tgz`, latest: packedPackage() };
  return layer('images', await withBaseImage(), JSON.stringify(packages) + laterStages(), async (guest) => {
    for (const [tag, file] of Object.entries(packages)) {
      await writeContext(guest, tag, file);
      await guest.write(`${tag}/distrokv.tgz`, fs.readFileSync(file));
      await guest.sh(`cd ${tag} && docker build -f ${CONTAINERFILE} -t distrokv:${tag} .`);
    }
  });
}

/** Builds the image for kubeadm with the manual's command, and gives it to the kubelet's container engine. */
export async function withKubeadmImage() {
  const [build] = manual('control-plane', 'Start a cluster')[0].split('\n');
  const inputs = packedPackage() + laterStages() + build + (await sh(`cat '${root}'/${KUBEADM_COMMANDS}/*`));
  return layer('kubeadm', await withBaseImage(), inputs, async (guest) => {
    await writeContext(guest, 'latest', packedPackage());
    await guest.sh(`cd latest && ${build}`);
    await importImages(guest, [/ -t (\S+)/.exec(build)[1]]);
  });
}
