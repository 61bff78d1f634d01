// Types commands on machines as an operator would, and records those that succeeded.
import assert from 'node:assert/strict';
import { LONG_TIMEOUTS, READY } from './cluster.ts';
import type { Machines, Shell } from './machines.ts';
import { type Command, commandsOf } from './manual.ts';

interface RunOptions {
  /** The default is the machine whose peer URL the command has, or else the first. */
  readonly machine?: number;
  readonly user?: Command['user'];
  /** Runs the command on a terminal, and types this line. */
  readonly answer?: string;
}

export class Operator {
  readonly history: Command[] = [];
  readonly #machines: Machines;
  /** The server or standby of each machine. */
  readonly #running = new Map<number, Shell>();
  /** The `export` and `unset` commands so far, which apply on every machine. */
  readonly #variables = Object.entries({ ...LONG_TIMEOUTS, AWS_EC2_METADATA_DISABLED: 'true' }).map(
    ([name, value]) => `export ${name}=${value}`,
  );

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  /** Runs the commands of a script, and returns their output. Servers and standbys keep running once they are ready. */
  async run(script: string, { machine, user = 'distrokv', answer }: RunOptions = {}): Promise<string> {
    const starting: (() => Promise<void>)[] = [];
    let output = '';
    for (const text of commandsOf(script)) {
      const where = machine ?? Number(/-peer-urls http:\/\/10\.0\.0\.(\d)/.exec(text)?.[1] ?? 1);
      const start = (line: string): Shell => this.#machines.start(where, user, [...this.#variables, line].join('\n'));
      if (/^(export|unset) /.test(text)) this.#variables.push(text);
      else if (/^distrokv server | --follow /.test(text)) {
        const shell = start(`echo $$; exec ${text}`);
        this.#running.set(where, shell);
        starting.push(() => shell.printed(text.includes('--follow') ? 'following' : READY));
      } else output += await start(answer === undefined ? text : `echo ${answer} | script -qec '${text}' /dev/null`).finished();
    }
    await Promise.all(starting.map((untilReady) => untilReady()));
    this.history.push(...commandsOf(script).map((text) => ({ text, user })));
    return output;
  }

  /** Sends SIGTERM to the server or standby of a machine, and rejects unless it exits with code 0. */
  async stop(machine: number): Promise<void> {
    const shell = this.#running.get(machine) ?? assert.fail(`nothing runs on machine ${machine}`);
    await this.#machines.run(machine, 'root', `kill ${Number.parseInt(shell.output)}`);
    await shell.finished();
  }

  async kill(...machines: readonly number[]): Promise<void> {
    await Promise.all(machines.map(async (machine) => this.#running.get(machine)?.kill()));
  }
}
