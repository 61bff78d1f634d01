// Builds the whole Containerfile with the manual's command. The npm registry is a server on the host, which offers the
// packages of the lock file from npm's cache.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import http from 'node:http';
import { REGISTRY_PORT } from '../disks.mjs';
import { HOST } from '../guest.mjs';
import { manual, read, root, sh } from '../host.mjs';
import { writeFiles } from './compose.mjs';
import { runMember } from './container.mjs';

export { withBaseImage as disk } from '../disks.mjs';

/** @type {import('../trial.mjs').Steps} */
export const steps = {
  async 'build both stages'(guest) {
    await guest.unpack(`git -C '${root}' ls-files -z | tar -c -C '${root}' --null -T -`, 'clone');
    const registry = await startRegistry();
    const [build] = manual('deploy', 'Containers')[0].split('\n');
    await guest.sh(`systemctl start docker && cd clone && ${build}`).finally(() => registry.close());
  },
  async 'run it, with the dashboard'(guest) {
    await runMember(guest);
    assert.match(await (await fetch('http://127.0.0.1:2379/', { headers: { accept: 'text/html' } })).text(), /<title>DistroKV/);
    await guest.sh('docker exec member distrokv put key value --command-timeout=1m && docker rm -f member');
  },
  async 'build and start it with Compose'(guest) {
    await writeFiles(guest, 3);
    assert.match(await guest.sh(`cd clone\n${manual('deploy', 'Docker Compose')[0]}`), /\| true +\|/);
  },
};

async function startRegistry() {
  const contents = `${await sh('npm config get cache')}/_cacache/content-v2/sha512`;
  const locked = Object.entries(JSON.parse(read('package-lock.json')).packages)
    .filter(([, { integrity }]) => integrity !== undefined)
    .map(([path, entry]) => {
      const hash = Buffer.from(entry.integrity.replace('sha512-', ''), 'base64').toString('hex');
      const dist = { integrity: entry.integrity, tarball: `http://${HOST}:${REGISTRY_PORT}/${hash}.tgz` };
      return { name: path.split('node_modules/').at(-1), ...entry, hash, dist };
    });
  const respond = (request, response) => {
    const wanted = decodeURIComponent(request.url.slice(1));
    const file = locked.find(({ hash }) => wanted === `${hash}.tgz`)?.hash.replace(/^(..)(..)/, `${contents}/$1/$2/`);
    const versions = locked.filter(({ name }) => name === wanted).map((entry) => [entry.version, entry]);
    if (file !== undefined && fs.existsSync(file)) response.end(fs.readFileSync(file));
    else if (versions.length > 0) response.end(JSON.stringify({ name: wanted, versions: Object.fromEntries(versions) }));
    else response.writeHead(404).end();
  };
  return http.createServer({ keepAliveTimeout: 0 }, respond).listen(REGISTRY_PORT, HOST);
}
