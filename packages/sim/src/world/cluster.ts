// A plain simulated cluster: machines and the network between them, on a clock that the caller drives. It checks
// nothing and keeps no history; `World` adds that. This file is the entry point `@distrokv/sim/cluster` and ships in
// `distrokv/testing`, so nothing that it imports may load a checker, a plan or a workload.
import { type MemberId, type Random, seededRandom } from '@distrokv/base';
import { MemoryNetwork } from '@distrokv/env';
import type { Message } from '@distrokv/raft';
import type { Harness, ServerConfig, StorageSizes } from '@distrokv/server';
import { Trace } from '../trace.ts';
import type { TimeSource } from './machine-time.ts';
import { Machine, type MachineSettings } from './machine.ts';
import { hostConfig, machineName, memberConfig } from './member-config.ts';
import { Network, type NetworkConditions, RELIABLE } from './network.ts';
import type { MemberProcess, ProcessHost, Running } from './process.ts';

export type { Machine };

export interface ClusterOptions<Time extends TimeSource = TimeSource> {
  readonly seed: number;
  readonly time: Time;
  readonly trace?: Trace;
  /** Only a subclass that provides another transport may set this to false. */
  readonly usesGrpc?: boolean;
  /** The latency, loss and duplication of the direct transport, which passes Raft messages between members without gRPC. */
  readonly weather?: NetworkConditions;
  /** The maximum delay of a socket. It applies to each chunk on a connection, so it also limits bandwidth. */
  readonly socketDelayMs?: number;
  /** The sockets of another cluster, to share its network. */
  readonly sockets?: MemoryNetwork;
  /** Draws the duration of an event-loop iteration. By default, an iteration takes no time. */
  readonly iterationMs?: () => number;
}

/** Owns the machines and the network. It is also the host of their processes, which report to it when they start, send and fail. */
export class Cluster<Time extends TimeSource = TimeSource> implements ProcessHost {
  readonly time: Time;
  readonly random: Random;
  readonly trace: Trace;
  readonly network: Network;
  readonly machines: Machine[] = [];
  readonly #options: ClusterOptions;
  readonly #byId = new Map<MemberId, Machine>();

  constructor(options: ClusterOptions<Time>) {
    const { seed, time, weather = RELIABLE, socketDelayMs = 1 } = options;
    this.#options = options;
    this.time = time;
    this.trace = options.trace ?? new Trace(() => time.monotonicMs(), false);
    this.random = seededRandom(seed);
    const sockets =
      options.sockets ?? new MemoryNetwork({ timers: time.timers, seed, minDelayMs: socketDelayMs / 10, maxDelayMs: socketDelayMs });
    const hostOf = (index: number): string => this.machines[index]?.name ?? machineName(index);
    this.network = new Network({ time, random: seededRandom(this.random.uint32()), conditions: weather, sockets, hostOf });
  }

  /** Adds a machine without starting it. Its initial cluster consists of itself and the first `size` machines. */
  addMachine(
    size: number,
    sizes: StorageSizes,
    settings: Partial<ServerConfig> = {},
    hardware: Pick<MachineSettings, 'clockRate' | 'syncMs' | 'isIdeal'> = {},
  ): Machine {
    const index = this.machines.length;
    const machine = new Machine({
      ...hardware,
      config: { ...memberConfig(index, size), ...settings },
      sizes,
      index,
      time: this.time,
      random: seededRandom(this.random.uint32()),
      trace: this.trace,
      sockets: this.network.sockets,
      usesGrpc: this.#options.usesGrpc ?? true,
      iterationMs: this.#options.iterationMs,
      canDial: (host) => !this.machines.some(({ name, isUnreachable }) => name === host && isUnreachable),
      host: this,
    });
    this.machines.push(machine);
    return machine;
  }

  /** Returns the machine with a host name. If there is none yet, it adds an ideal one, for use with `Machine.embed`. */
  machineNamed(name: string, sizes: StorageSizes): Machine {
    return this.machines.find((machine) => machine.name === name) ?? this.addMachine(0, sizes, hostConfig(name), { isIdeal: true });
  }

  /** Returns the machine on which a member last started. */
  machineOf(member: MemberId): Machine | undefined {
    return this.#byId.get(member);
  }

  /** The machine whose member leads in the highest term. */
  get leader(): Machine | undefined {
    const termOf = ({ process }: Machine): number => process?.running?.member.raft.term ?? 0;
    return this.machines.filter(({ process }) => process?.running?.member.raft.role === 'leader').sort((a, b) => termOf(b) - termOf(a))[0];
  }

  /** Cuts all links between `side` and the other machines. Clients still reach both sides. */
  partition(side: readonly Machine[]): void {
    this.trace.note('network', `isolates ${side.map(({ name }) => name).join()}`);
    for (const inside of side)
      for (const outside of this.machines.filter((machine) => !side.includes(machine))) {
        this.network.cut(inside.index, outside.index);
        this.network.cut(outside.index, inside.index);
      }
  }

  /** Cuts the link in one direction. */
  cut(from: Machine, to: Machine): void {
    this.trace.note('network', `cuts the link from ${from.name} to ${to.name}`);
    this.network.cut(from.index, to.index);
  }

  heal(): void {
    this.trace.note('network', 'heals');
    for (const from of this.machines) for (const to of this.machines) this.network.heal(from.index, to.index);
  }

  /** Kills all of this cluster's processes. */
  close(): void {
    for (const machine of this.machines) {
      machine.crash('killed');
      machine.disconnect();
    }
  }

  // --- The services for processes; see `ProcessHost`. ---

  transportOf(process: MemberProcess): Omit<Harness, 'onStarted'> {
    return { transport: (grpc) => grpc(this.hostOf(process).http2) };
  }

  processOf(member: MemberId): MemberProcess | undefined {
    return this.machineOf(member)?.process;
  }

  onSend(_process: MemberProcess, messages: readonly Message[]): readonly Message[] {
    return messages;
  }

  onVisible(_process: MemberProcess): void {}

  onStarted(process: MemberProcess, { member, storage }: Running): void {
    const machine = this.hostOf(process);
    if (machine.process !== process) return;
    for (const [id, known] of this.#byId) if (known === machine) this.#byId.delete(id);
    this.#byId.set(member.id, machine);
    process.startedMs = this.time.monotonicMs();
    this.trace.note(machine.name, `is up at applied index ${storage.store.state.appliedIndex}`);
  }

  onFailure(process: MemberProcess, _error: unknown): void {
    const machine = this.hostOf(process);
    if (machine.process === process) machine.crash('killed');
    // A second server in the same data directory dies alone.
    else process.gate.kill();
  }

  protected hostOf({ options }: MemberProcess): Machine {
    return this.machines[options.machineIndex] as Machine;
  }
}
