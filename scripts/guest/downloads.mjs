// Everything that needs the network: the guest's file system, the stand-in for the base image, the programs of
// Kubernetes, and the package of the previous release. Each is kept in the cache.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { join } from 'node:path';
import { releases } from '../../tests/dist/support/released.js';
import { log } from '../processes.mjs';
import { cache, root, sh, work } from './host.mjs';

const GUEST_PACKAGES =
  'systemd-sysv,udev,kmod,dbus,linux-image-cloud-amd64,docker.io,containernetworking-plugins,iproute2,iptables,procps,libstdc++6,libatomic1,openssh-server,e2fsprogs,sudo';
const IMAGE_PACKAGES = 'base-files,bash,dash,coreutils,grep,findutils,libc-bin,libstdc++6,libatomic1';
export const KUBERNETES = '1.34.3';
const PROGRAMS = `kubernetes-server=${KUBERNETES} kubernetes-client=${KUBERNETES} kubernetes-helm=4.2.0 coredns=1.8.4 docker-compose=2.26.1`;

/**
 * Returns a directory of the cache, which `fill` creates unless that has been done for the same `inputs`.
 *
 * @param {string} name
 * @param {string | Uint8Array} inputs
 * @param {(directory: string) => Promise<unknown>} fill
 */
export async function cached(name, inputs, fill) {
  const directory = join(cache, `${name}-${createHash('sha256').update(inputs).digest('hex').slice(0, 12)}`);
  if (fs.existsSync(`${directory}/complete`)) return directory;
  log(`building ${directory}`);
  fs.mkdirSync(work, { recursive: true });
  for (const entry of fs.readdirSync(cache)) if (entry.startsWith(`${name}-`)) fs.rmSync(join(cache, entry), { recursive: true });
  fs.mkdirSync(directory);
  await fill(directory);
  fs.writeFileSync(`${directory}/complete`, '');
  return directory;
}

/** @type {(name: string, script: string) => Promise<string>} */
export const fromScript = (name, script) => cached(name, script, (directory) => sh(`cd '${directory}'\n${script}`));

export const debian = () => fromScript('debian', `mmdebstrap --variant=apt --include=${GUEST_PACKAGES} bookworm root`);

export const slimDebian = () => fromScript('slim', `mmdebstrap --variant=extract --include=${IMAGE_PACKAGES} bookworm root`);

export const programs = () => fromScript('programs', `micromamba create -y -q -p ./env --override-channels -c conda-forge ${PROGRAMS}`);

export const previousRelease = () =>
  fromScript(
    'previous',
    `mkdir source && git -C '${root}' archive ${releases.at(-1)} | tar -x -C source
    (cd source && npm pack --pack-destination ..) && mv distrokv-*.tgz distrokv.tgz && rm -r source`,
  );
