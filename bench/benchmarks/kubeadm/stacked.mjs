// The live migration of a control plane from the etcd that kubeadm has stacked on its three nodes.
import assert from 'node:assert/strict';
import { read } from '../../../scripts/guest/host.mjs';
import { blocksOf } from '../../../tests/dist/support/manual.js';
import { mustMatch } from '../../lib/match.mjs';
import { runPhases, runStaticPod, startControlPlane } from '../control-plane/kubeadm.mjs';
import { PATIENCE } from '../control-plane/machine.mjs';
import { Workload } from '../control-plane/workload.mjs';
import { clusterOf, createMachines, createNetwork } from './machines.mjs';
import { verifier } from './verify.mjs';

/** @param {import('./machines.mjs').Job} job */
export async function* run(job) {
  createNetwork();
  const machines = await createMachines(job, { prefix: 'cp', subnet: '10.0.0', tarball: job.packages.latest });
  for (const machine of machines) await runPhases(machine, 'etcd local');
  const etcds = machines.map((machine) => runStaticPod(machine, 'etcd'));
  const plane = await startControlPlane(machines[0]);
  const verify = verifier(plane, await Workload.start(plane, job));
  for (const [i, machine] of machines.entries()) await installStandIns(machine, etcds[i].process.pid, job.directory);

  const [prepare, copy, cutOver] = blocksOf('../deploy/systemd/kubeadm', "Replacing kubeadm's etcd with a service");
  const row = await verify('Migrate from a stacked etcd', { isLive: true }, async () => {
    /** @param {import('../control-plane/machine.mjs').Machine} machine */
    async function startCopy(machine) {
      const variables = `NAME=${machine.name} IP=${machine.address} CLUSTER=${clusterOf(machines)}\n`;
      await machine.sh(variables + prepare);
      const copying = machine.start('migrate', ['bash', '-c', variables + copy]);
      await copying.waitWhileRunning(`the copy on ${machine.name}`, () => /\bready\b/.test(copying.output()), PATIENCE);
    }
    await Promise.all(machines.map(startCopy));
    await machines[0].sh(`NODES='${machines.map(({ pid }) => pid).join(' ')}'\n${cutOver}`);
  });
  for (const machine of machines) assert.match(await machine.sh('curl -sf http://127.0.0.1:2381/metrics'), /^distrokv_/m);
  yield row;
}

/**
 * The machines have no SSH server, container runtime or systemd. These scripts do what the guide asks of them, with
 * process IDs as the names of machines and containers.
 *
 * @type {(machine: import('../control-plane/machine.mjs').Machine, etcdPid: number | undefined, logs: string) => Promise<void>}
 */
async function installStandIns(machine, etcdPid, logs) {
  const [, command] = mustMatch(/^ExecStart=(.*)/m, read('deploy/systemd/distrokv.service'));
  const scripts = {
    ssh: 'exec nsenter --target="${1#root@}" --mount --uts --net bash -c "${*:2}"',
    crictl: `if [ $1 = ps ]; then echo ${etcdPid}; else kill -KILL $4; tail --pid=$4 -s 0.02 -f /dev/null; fi`,
    systemctl: `runuser -u distrokv -- ${command} >'${logs}/${machine.name}-distrokv.log' 2>&1 &`,
  };
  for (const [name, script] of Object.entries(scripts)) await machine.write(`/usr/local/bin/${name}`, `#!/bin/bash\n${script}\n`, '755');
}
