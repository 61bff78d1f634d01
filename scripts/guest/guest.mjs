// A running QEMU guest. Its only network is a tap device in the trial's own network namespace, which has no route out.
import fs from 'node:fs';
import { cache, exec, sh, start, until, work } from './host.mjs';

export const GUEST = '10.0.0.1';
export const HOST = '10.0.0.254';
export const SSH_KEY = `${cache}/ssh-key`;
/** The ports on the guest's loopback address that the Compose file publishes. They are forwarded to the host's. */
export const FORWARDED_PORTS = [2379, 22379, 32379];

/** /dev/kvm can exist although the processor offers no virtualization. */
export const hasKvm = fs.existsSync('/dev/kvm') && /\b(vmx|svm)\b/.test(fs.readFileSync('/proc/cpuinfo', 'utf8'));

// The emulator is slow at the vector and string instructions of newer processors, at the kernel's mitigations, and at
// translating the same library for a new random address.
const MACHINE = hasKvm ? '-accel kvm -cpu host -smp 2' : '-accel tcg,tb-size=1024 -cpu Westmere';
/** The guest's clock advances by 1 ns for each instruction, so that its timeouts do not depend on the emulator's speed. */
const VIRTUAL_CLOCK = hasKvm ? [] : ['-icount', 'shift=0'];
const KERNEL_FLAGS = 'root=/dev/vda rw console=ttyS0 quiet apparmor=0 net.ifnames=0 mitigations=off norandmaps';
/** Each context switch empties the emulator's caches. With the default time slices, three members saturate it. */
const LONG_TIME_SLICES =
  'cd /sys/kernel/debug/sched; echo 120000000 >latency_ns; echo 40000000 >min_granularity_ns; echo NO_WAKEUP_PREEMPTION >features';

const SSH = `ssh -F none -i ${SSH_KEY} -S ssh.socket -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null`.split(
  ' ',
);

export const createNetwork = () =>
  sh(`ip link set lo up && ip tuntap add tap0 mode tap && ip address add ${HOST}/24 dev tap0 && ip link set tap0 up`);

export class Guest {
  #kernel;
  #disk;
  #clock;
  #processes = [];

  /**
   * Boots a guest whose writes go to the new file `disk`, so that the disk `from` stays as it is.
   *
   * @param {{ kernel: string, from: string, disk?: string, hasVirtualClock?: boolean }} options `kernel` is the directory
   *   with the kernel.
   */
  static async boot({ kernel, from, disk = `${work}/disk.qcow2`, hasVirtualClock = false }) {
    await sh(`qemu-img create -q -f qcow2 -b '${from}' -F ${from.endsWith('.raw') ? 'raw' : 'qcow2'} '${disk}'`);
    const guest = new Guest();
    guest.#kernel = kernel;
    guest.#disk = disk;
    guest.#clock = hasVirtualClock ? VIRTUAL_CLOCK : [];
    await guest.#powerOn();
    return guest;
  }

  /** Runs a Bash script as root. @type {(script: string, input?: string | Uint8Array) => Promise<string>} */
  sh = (script, input) => exec([...SSH, `root@${GUEST}`, `set -euo pipefail\n${script}`], input);

  /** @type {(file: string, contents: string | Uint8Array) => Promise<string>} */
  write = (file, contents) => this.sh(`install -D -m 644 /dev/stdin ${file}`, contents);

  /** Unpacks the output of a `tar` command on the host. @type {(tar: string, directory: string) => Promise<string>} */
  unpack = (tar, directory) => sh(`${tar} | ${SSH.join(' ')} root@${GUEST} 'mkdir -p ${directory} && tar -x -C ${directory}'`);

  /** Ends a process of the host when the guest is powered off. @param {ReturnType<typeof start>} helper */
  own(helper) {
    this.#processes.push(helper);
  }

  /** Loses the guest's memory, with every write that its kernel has not yet passed to the disk, and boots again. */
  async cutPower() {
    await this.powerOff();
    await this.#powerOn();
  }

  async powerOff() {
    for (const each of this.#processes.splice(0)) await each.kill();
    fs.rmSync(`${work}/ssh.socket`, { force: true });
  }

  async #powerOn() {
    const file = (prefix) => `${this.#kernel}/${fs.readdirSync(this.#kernel).find((name) => name.startsWith(prefix))}`;
    const devices = '-m 6G -nodefaults -display none -serial stdio -nic tap,ifname=tap0,script=no,downscript=no,model=virtio-net-pci';
    const boot = ['-kernel', file('vmlinuz'), '-initrd', file('initrd'), '-append', KERNEL_FLAGS];
    const drive = ['-drive', `file=${this.#disk},if=virtio`];
    this.#processes.push(
      start('console', ['qemu-system-x86_64', ...`${MACHINE} ${devices}`.split(' '), ...this.#clock, ...boot, ...drive]),
    );
    await until('the guest has booted', () => this.sh(hasKvm ? 'true' : LONG_TIME_SLICES));
    const forwards = FORWARDED_PORTS.flatMap((port) => ['-L', `127.0.0.1:${port}:127.0.0.1:${port}`]);
    this.#processes.push(start('ssh', [...SSH, '-M', '-N', ...forwards, `root@${GUEST}`]));
    await until('the shared SSH connection is open', async () => fs.existsSync(`${work}/ssh.socket`));
  }
}
