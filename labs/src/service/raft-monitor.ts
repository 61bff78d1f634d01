// Watches the boundary between the Raft and the service, so that a mistake of the Raft is not blamed on the service.
//
// A Raft that has passed chapter 14 can still fail here, where commands are longer, and can be equal. The service sees
// only what Raft applies and restores, so those are checked before it sees them.
import { show } from '../design/data.ts';
import type { CreateMember, Host } from '../design/interface.ts';
import type { Referee } from './rules.ts';

export class RaftMonitor {
  readonly #referee: Referee;
  readonly #committed: { readonly command: string | null; readonly by: number }[] = [];
  /** How many more times each command may be committed. */
  readonly #proposed = new Map<string, number>();
  readonly #snapshots = new Set<string>();
  readonly #leaders = new Map<number, number>();

  constructor(referee: Referee) {
    this.#referee = referee;
  }

  watch(create: CreateMember): CreateMember {
    return (host, saved) => {
      const who = `No Exceptions: the Raft of n${host.id}`;
      const call = <T>(work: () => T): T => this.#referee.call('Raft', who, work);
      const member = call(() => create(this.#checked(host), saved));
      return {
        tick: () => call(() => member.tick()),
        receive: (from, message) => call(() => member.receive(from, message)),
        status: () =>
          this.#checkStatus(
            host.id,
            call(() => member.status()),
          ),
        propose: (command) => {
          this.#proposed.set(command, (this.#proposed.get(command) ?? 0) + 1);
          call(() => member.propose?.(command));
        },
        snapshot: (index, data) => {
          this.#snapshots.add(`${index} ${data}`);
          call(() => member.snapshot?.(index, data));
        },
      };
    };
  }

  #fail(problem: string): never {
    this.#referee.fail('Raft', problem);
  }

  #checkStatus(id: number, status: { term: number; isLeader: boolean }): typeof status {
    if (!status.isLeader) return status;
    const other = this.#leaders.get(status.term) ?? id;
    if (other !== id) this.#fail(`Election Safety: n${other} and n${id} were both leader of term ${status.term}`);
    this.#leaders.set(status.term, id);
    return status;
  }

  #checked(host: Host): Host {
    const { id } = host;
    let last = 0;
    return {
      ...host,
      apply: (index, command) => {
        if (index !== ++last) this.#fail(`Apply in Order: n${id} applied index ${show(index)}, but its service needs index ${last} next`);
        this.#checkEntry(id, index, command ?? null);
        host.apply(index, command);
      },
      restore: (index, data) => {
        if (!this.#snapshots.has(`${index} ${data}`))
          this.#fail(
            `State Machine Safety: n${id} restored ${show(data)} at index ${show(index)}, which no service gave it for that index`,
          );
        if (index < last) this.#fail(`Apply in Order: n${id} restored the snapshot of index ${index} after it had applied index ${last}`);
        last = index;
        host.restore(index, data);
      },
    };
  }

  #checkEntry(id: number, index: number, command: string | null): void {
    const what = (): string => `n${id} applied ${show(command)} at index ${index}`;
    const first = this.#committed[index - 1];
    if (first !== undefined) {
      if (first.command !== command) this.#fail(`State Machine Safety: ${what()}, where n${first.by} had applied ${show(first.command)}`);
      return;
    }
    if (command !== null) {
      const left = this.#proposed.get(command) ?? 0;
      if (left === 0) this.#fail(`Validity: ${what()}, which is more often than it was proposed`);
      this.#proposed.set(command, left - 1);
    }
    this.#committed.push({ command, by: id });
  }
}
