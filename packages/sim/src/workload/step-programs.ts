// Random handlers with steps, and an interpreter that runs one either as a job or once, without a queue.
//
// Everything that a step returns or throws is mixed into a state, on which the later branches and effects depend. So a replay that
// differs in any way from the first run shows in the effects.
import { type Random, crc32Pure, utf8 } from '@distrokv/base';
import { PermanentError, PostponeError, StepError, type StepJob, type Transaction } from '@distrokv/kv';
import { pick, range } from '../random-choice.ts';

/** A `flaky` step fails in its first attempt. One that is `down` fails in each, and one that `hangs` exceeds its timeout in each. */
type Behavior = 'works' | 'flaky' | 'declined' | 'down' | 'hangs';

export type Statement =
  | { readonly kind: 'step' | 'transaction'; readonly behavior: Behavior }
  | { readonly kind: 'sleep' }
  | { readonly kind: 'wait'; readonly messages: readonly string[] }
  | { readonly kind: 'loop' | 'if'; readonly body: Block }
  | {
      readonly kind: 'try';
      readonly body: Block;
      readonly handler: Block;
      readonly after: 'continue' | 'rethrow' | 'wrap';
      readonly cleanup: Block;
    };

export type Block = readonly Statement[];

/** The names of the messages, in the order in which each job is sent them. The value of each is its index. */
export const MESSAGES = ['paid', 'paid', 'cancelled', 'paid'] as const;

export function drawBlock(random: Random, depth: number): Block {
  const draw = (): Statement => {
    const kind = pick(random, [
      'step',
      'transaction',
      'sleep',
      'wait',
      ...(depth > 0 ? (['loop', 'if', 'try', 'try'] as const) : []),
    ] as const);
    const block = (): Block => drawBlock(random, depth - 1);
    if (kind === 'sleep') return { kind };
    if (kind === 'wait') return { kind, messages: pick(random, [['paid'], ['cancelled'], ['cancelled', 'paid']]) };
    if (kind === 'loop' || kind === 'if') return { kind, body: block() };
    if (kind === 'step' || kind === 'transaction')
      return { kind, behavior: pick(random, ['works', 'works', 'works', 'flaky', 'declined', 'down', 'hangs'] as const) };
    const after = pick(random, ['continue', 'continue', 'rethrow', 'wrap'] as const);
    return { kind, body: block(), handler: block(), after, cleanup: random.chance(0.5) ? block() : [] };
  };
  return range(1 + random.below(3)).map(draw);
}

/** What a program runs on. */
export interface Machine {
  /** Runs a step with the effect `effect`, which must be applied once if `kind` is `transaction`. It returns `resultOf(effect)`. */
  step(kind: 'step' | 'transaction', name: string, effect: string, behavior: Behavior): Promise<unknown>;
  sleep(name: string): Promise<void>;
  /** `expected` is the index of the message that must end the wait, or undefined if none is left. */
  wait(name: string, messages: readonly string[], expected: number | undefined): Promise<unknown>;
  /** Notes that a `catch` or a `finally` has been entered. That is no step, so each run repeats it. */
  enter(block: string): void;
}

/** The result of a step. It has values that JSON cannot represent, which a replay must still return unchanged. */
const resultOf = (effect: string): unknown[] => [undefined, crc32Pure(utf8(effect)), Number.NaN];

const errorOf = (behavior: Behavior): Error =>
  Object.assign(behavior === 'declined' ? new PermanentError('as planned') : new RangeError('as planned'), { code: behavior });

/** Returns what a `catch` throws in place of `cause`. Only the first of the three errors still refers to that cause. */
const wrap = (cause: unknown, state: number): unknown =>
  [new Error('wrapped', { cause }), new Error('replaced'), new PostponeError('10ms')][state % 3];

/**
 * Runs a program. Each statement is named after its path in the program, so a step has the same name in every run. `state` is a
 * hash of all results so far. It is part of each effect, and decides whether an `if` runs its body.
 */
export async function interpret(program: Block, machine: Machine): Promise<void> {
  let state = 0;
  // The indexes of the messages that earlier waits have consumed.
  const taken = new Set<number>();
  const mix = (value: unknown): void =>
    void (state = crc32Pure(utf8(`${state} ${Array.isArray(value) ? value.map(String).join() : String(value)}`)));
  const runBlock = async (block: Block, path: string): Promise<void> => {
    for (const [i, statement] of block.entries()) await run(statement, `${path}.${i}`);
  };
  const run = async (statement: Statement, name: string): Promise<void> => {
    if ('behavior' in statement) mix(await machine.step(statement.kind, name, `${name}:${state}`, statement.behavior));
    else if (statement.kind === 'sleep') await machine.sleep(name);
    else if (statement.kind === 'wait') {
      const next = MESSAGES.findIndex((message, i) => statement.messages.includes(message) && !taken.has(i));
      taken.add(next);
      mix(await machine.wait(name, statement.messages, next < 0 ? undefined : next));
    } else if (statement.kind === 'try') {
      try {
        await runBlock(statement.body, `${name}t`);
      } catch (error) {
        mix([error instanceof StepError, (error as StepError).name, (error as StepError).code]);
        machine.enter(`catch ${name}:${state}`);
        await runBlock(statement.handler, `${name}c`);
        if (statement.after !== 'continue') throw statement.after === 'wrap' ? wrap(error, state) : error;
      } finally {
        machine.enter(`finally ${name}:${state}`);
        await runBlock(statement.cleanup, `${name}f`);
      }
    } else for (const round of range(statement.kind === 'loop' ? 2 : state % 2)) await runBlock(statement.body, `${name}r${round}`);
  };
  await runBlock(program, '');
}

/** What the runs of a program have done. An effect is a text of the form `name:state`. */
export interface Effects {
  /** The effects of the plain steps, in the order in which they first happened. */
  readonly started: Set<string>;
  /** The `catch` and `finally` blocks that were entered. */
  readonly entered: Set<string>;
  /** The effects of the transactions, followed by `dead` if the program has thrown. */
  committed: string;
}

export const noEffects = (): Effects => ({ started: new Set(), entered: new Set(), committed: '' });

/** Runs a program once, without a queue. */
export async function expectedEffects(program: Block): Promise<Effects> {
  const effects = noEffects();
  const machine: Machine = {
    async step(kind, name, effect, behavior) {
      if (kind === 'step') effects.started.add(effect);
      if (behavior === 'hangs') throw new StepError(name, '', { name: 'KvError', code: 'lost' });
      if (behavior === 'declined' || behavior === 'down') throw new StepError(name, '', { name: errorOf(behavior).name, code: behavior });
      if (kind === 'transaction') effects.committed += `${effect} `;
      return resultOf(effect);
    },
    sleep: async () => undefined,
    wait: async (_name, _messages, expected) => (expected === undefined ? undefined : [MESSAGES[expected], expected]),
    enter: (block) => effects.entered.add(block),
  };
  await interpret(program, machine).catch(() => (effects.committed += 'dead '));
  return effects;
}

export interface JobHost {
  readonly effects: Effects;
  /** The steps whose results some run has been given, and so are stored. */
  readonly stored: Set<string>;
  /** The key to which transactions append their effects. */
  readonly logKey: string;
  readonly work: () => Promise<void>;
  /** Called when a transaction that will succeed has read, and when the function of such a step ends. */
  readonly onMoment: (moment: 'step' | 'transaction') => void;
  readonly onFault: (fault: string) => void;
}

/** Returns the machine that runs a program as a real job, with the steps of the queue. */
export function machineOf(job: StepJob, { effects, stored, logKey, work, onMoment, onFault }: JobHost): Machine {
  return {
    async step(kind, name, effect, behavior) {
      const perform = async (): Promise<unknown[]> => {
        if (kind === 'transaction' && behavior === 'works') onMoment(kind);
        await (behavior === 'hangs' ? new Promise(() => undefined) : work());
        if (behavior !== 'works' && (behavior !== 'flaky' || job.attempt === 1)) throw errorOf(behavior);
        if (kind === 'step') onMoment(kind);
        return resultOf(effect);
      };
      const options = { down: { attempts: 2 }, hangs: { attempts: 2, timeout: '200ms' as const } }[behavior as string];
      const step = (): Promise<unknown[]> => {
        if (stored.has(name)) onFault(`has started the stored step ${name}`);
        effects.started.add(effect);
        return perform();
      };
      const transaction = async (tx: Transaction<string>): Promise<unknown[]> => {
        tx.set(logKey, `${(await tx.get(logKey)) ?? ''}${effect} `);
        return perform();
      };
      const result = await (kind === 'step' ? job.step(name, step, options) : job.transaction(name, transaction, options));
      stored.add(name);
      return result;
    },
    sleep: (name) => job.sleep(name, '30ms'),
    async wait(name, messages, expected) {
      const message = await job.waitFor(name, messages, { timeout: expected === undefined ? '30ms' : '1h' });
      return message && [message.name, message.value];
    },
    enter: (block) => effects.entered.add(block),
  };
}
