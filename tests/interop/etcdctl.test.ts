// Checks that etcdctl cannot distinguish DistroKV from etcd. The same commands for keys, watches, leases, locks,
// elections and users run, in each output format, against a real etcd and a follower in a three-member cluster, and in
// the soak a single member too. The output must be identical except for IDs, terms, addresses and times.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { LONG_TIMEOUTS, STEADY_LEADER, TestCluster } from '../support/cluster.ts';
import { RealEtcd } from '../support/etcd.ts';
import { unless } from '../support/programs.ts';
import { isSoak } from '../support/tier.ts';
import { findLeader } from '../support/verify.ts';

/** Long enough that only a real failure times out, even on a busy machine. */
const TIMEOUT_MS = 60_000;
const env = { ...process.env, ...LONG_TIMEOUTS };

/** A command and its normalized output. For a command that ran to completion, `text` ends with the exit code. */
interface CommandOutput {
  readonly command: string;
  readonly text: string;
}

/**
 * Replaces the parts of the output that vary between servers or runs, such as IDs, ports and durations, with
 * placeholders.
 */
function normalize(text: string): string {
  return text
    .replaceAll(/\{"level".*\n/g, '') // etcdctl's own log lines
    .replaceAll(/127\.0\.0\.1:\d+/g, 'HOST')
    .replaceAll(/"(cluster_id|member_id|raft_term|ID|id|ttl)":-?\d+/g, '"$1":N')
    .replaceAll(/"(ClusterID|MemberID|RaftTerm|ID|TTL)" : -?\d+/g, '"$1" : N')
    .replaceAll(/\b[0-9a-f]{10,16}\b/g, 'L')
    .replaceAll(/remaining\(\d+s\)/g, 'remaining(N)')
    .replaceAll(/took (= )?\S+/g, 'took T');
}

/** Splits a command at spaces. Write ␠ for a space inside an argument. */
const splitArgs = (command: string): string[] => command.split(' ').map((word) => word.replaceAll('␠', ' '));

class Etcdctl {
  readonly outputs: CommandOutput[] = [];
  readonly #endpoint: string;

  constructor(endpoint: string) {
    this.#endpoint = endpoint;
  }

  /** Runs a command to completion with `input` on stdin. Records the normalized output and returns the raw stdout. */
  async run(command: string, input = ''): Promise<string> {
    const running = promisify(execFile)('etcdctl', [`--endpoints=${this.#endpoint}`, ...splitArgs(command)], {
      encoding: 'buffer',
      env,
    });
    // etcdctl does not read stdin if it rejects its arguments, so ignore write errors.
    running.child.stdin?.on('error', () => {}).end(input);
    const { stdout, stderr, code } = await running.then(
      (done) => ({ ...done, code: 0 }),
      (error: { stdout: Buffer; stderr: Buffer; code: number }) => error,
    );
    const isBinary = command.includes('protobuf');
    const text = isBinary ? `${stdout.length > 0} bytes` : stdout.toString('latin1');
    this.outputs.push({ command, text: normalize(`${text}${stderr.toString('latin1')}= ${code}`) });
    return stdout.toString('latin1');
  }

  /**
   * Starts a long-running command, runs `action` once the command has printed `begun`, and interrupts the command once
   * it has printed `until`. Records the normalized output.
   */
  async runUntil(
    command: string,
    options: { input?: string; begun?: string; until: string },
    action?: () => Promise<unknown>,
  ): Promise<void> {
    const child = spawn('etcdctl', [`--endpoints=${this.#endpoint}`, ...splitArgs(command)], {
      stdio: ['pipe', 'pipe', 'inherit'],
      env,
    });
    let text = '';
    let onText: () => void = () => {};
    child.stdout.setEncoding('latin1').on('data', (more: string) => {
      text += more;
      onText();
    });
    const exited = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    const hasPrinted = (wanted: string): Promise<void> =>
      new Promise((resolve, reject) => {
        onText = () => (text.includes(wanted) ? resolve() : undefined);
        onText();
        setTimeout(
          () => reject(new Error(`${command} timed out after printing ${JSON.stringify(text)}; expected ${JSON.stringify(wanted)}`)),
          TIMEOUT_MS,
        ).unref();
        void exited.then(() => reject(new Error(`${command} exited early after printing ${JSON.stringify(text)}`)));
      });
    child.stdin.write(options.input ?? '');
    try {
      if (options.begun !== undefined) await hasPrinted(options.begun);
      await action?.();
      await hasPrinted(options.until);
    } finally {
      child.kill('SIGINT');
      await exited;
    }
    this.outputs.push({ command, text: normalize(text) });
  }
}

/** The text that ends the first watch event in each output format. */
const LAST = { simple: 'begin\n', json: '}\n', fields: '"Lease" : 0\n' } as const;
const FORMATS = ['simple', 'json', 'fields', 'protobuf'] as const;

async function keys(ctl: Etcdctl): Promise<void> {
  await ctl.run('put a 1');
  for (const format of FORMATS) await ctl.run(`put a 2 --prev-kv -w ${format}`);
  for (const key of ['b', 'c', 'd\u00e4']) await ctl.run(`put ${key} value␠of␠${key}`);
  await ctl.run('put from-input', 'what was read');
  for (const format of FORMATS) await ctl.run(`get a -w ${format}`);
  await ctl.run('get a --hex');
  await ctl.run('get a d --print-value-only');
  await ctl.run('get --prefix  --keys-only -w json');
  await ctl.run('get --from-key b --limit 2 -w json');
  await ctl.run('get none -w json');
  for (const sortBy of ['CREATE', 'KEY', 'MODIFY', 'VALUE', 'VERSION'])
    for (const order of ['ASCEND', 'DESCEND']) await ctl.run(`get --prefix  --order=${order} --sort-by=${sortBy} --keys-only`);
  await ctl.run('get a --consistency=s');
  await ctl.run('get a --rev=2');
  await ctl.run('get a --rev=99999');
  await ctl.run('get  ');
  await ctl.run('put a --ignore-value');
  await ctl.run('put none --ignore-value');
  await ctl.run('put a kept --ignore-lease');
  await ctl.run('put none x --ignore-lease');
  await ctl.run('put a x --lease=4d2');
  for (const format of FORMATS) {
    await ctl.run('put doomed x');
    await ctl.run(`del doomed --prev-kv -w ${format}`);
  }
  await ctl.run('del none');
  await ctl.run('del b d --prev-kv');
  await ctl.run('del --from-key d -w json');
}

async function transactions(ctl: Etcdctl): Promise<void> {
  await ctl.run('put t 1');
  const script =
    'mod("t") > "0"\nversion("t") = "1"\nvalue("t") = "1"\ncreate("none") = "0"\n\nput t 2\nget t\ndel none\n\nput t wrong\n\n';
  await ctl.run('txn', script);
  await ctl.run('txn -i', script);
  for (const format of FORMATS) await ctl.run(`txn -w ${format}`, script);
  await ctl.run('txn', '\nput t 1\nput t 2\n\n\n');
  await ctl.run('txn', 'value("t") = "none"\n\nput t 3\n\nget --prefix t\n\n');
  await ctl.run('txn', '\nget t --rev=99999\n\n\n');
}

async function watches(ctl: Etcdctl): Promise<void> {
  const change = async (): Promise<void> => {
    await ctl.run('put w1 x');
    await ctl.run('put w1 y');
    await ctl.run('del w1');
  };
  const first = JSON.parse(await ctl.run('put w0 begin -w json')) as { header: { revision: number } };
  const { revision } = first.header;
  for (const format of ['simple', 'json', 'fields'] as const)
    await ctl.runUntil(`watch --prefix w --rev=${revision} --prev-kv -w ${format}`, { until: LAST[format] });
  await ctl.runUntil(`watch --prefix w --rev=${revision} --prev-kv`, { begun: 'begin\n', until: 'DELETE\nw1\ny\nw1\n\n' }, change);
  await ctl.runUntil('watch -i', { input: `watch w0 --rev=${revision}\n`, until: 'begin\n' });
  await ctl.runUntil(`watch w0 --rev=${revision} -- sh -c echo␠$ETCD_WATCH_EVENT_TYPE␠$ETCD_WATCH_KEY`, { until: '"PUT" "w0"\n' });
  await ctl.run('put compact me');
  const { header } = JSON.parse(await ctl.run('put compact me -w json')) as typeof first;
  await ctl.run(`compaction ${header.revision}`);
  await ctl.run(`compaction ${header.revision}`);
  await ctl.run(`compaction ${header.revision + 1000}`);
  await ctl.run(`get compact --rev=${header.revision - 1}`);
  await ctl.run(`get compact --rev=${header.revision}`);
  await ctl.run(`watch compact --rev=${header.revision - 1}`);
  await ctl.run('put compact once');
  const last = JSON.parse(await ctl.run('put compact more -w json')) as typeof first;
  await ctl.run(`compaction --physical ${last.header.revision}`);
}

async function leases(ctl: Etcdctl): Promise<void> {
  const [, id = ''] = /lease ([0-9a-f]{16})/.exec(await ctl.run('lease grant 100')) ?? [];
  for (const format of ['json', 'fields', 'protobuf']) await ctl.run(`lease grant 100 -w ${format}`);
  await ctl.run('lease grant 9000000001');
  await ctl.run(`put held v --lease=${id}`);
  await ctl.run(`lease timetolive ${id}`);
  for (const format of ['simple', 'json', 'fields', 'protobuf']) await ctl.run(`lease timetolive ${id} --keys -w ${format}`);
  await ctl.run(`put too v --lease=${id}`);
  await ctl.run('lease timetolive 4d2');
  await ctl.run(`lease keep-alive --once ${id}`);
  await ctl.run('lease keep-alive --once 4d2');
  await ctl.runUntil(`lease keep-alive ${id}`, { until: 'keepalived with TTL(100)\n' });
  await ctl.run('lease list');
  await ctl.run(`lease revoke ${id}`);
  await ctl.run(`lease revoke ${id}`);
  await ctl.run('lease revoke 4d2');
  await ctl.run('get held');
}

async function locksAndElections(ctl: Etcdctl): Promise<void> {
  await ctl.run('lock line echo held');
  await ctl.run('lock line --ttl=5 false');
  await ctl.runUntil('lock line', { begun: '\n', until: '\n' }, async () => ctl.run('get --prefix line/ --keys-only'));
  await ctl.runUntil('elect line candidate', { begun: 'candidate\n', until: 'candidate\n' }, async () => {
    await ctl.runUntil('elect -l line', { until: 'candidate\n' });
    await ctl.run('get --prefix line/');
  });
}

async function others(ctl: Etcdctl): Promise<void> {
  const commands = [
    ...['alarm list', 'alarm disarm', 'defrag', 'endpoint health'],
    ...['member remove 4d2', 'member promote 4d2', 'member update 4d2 --peer-urls=http://127.0.0.1:1', 'member add x --peer-urls=none'],
  ];
  for (const command of commands) await ctl.run(command);
}

async function users(ctl: Etcdctl): Promise<void> {
  for (const command of [
    'user add root:root',
    'user add app:app',
    'user add app:app',
    'role add app',
    'role add app',
    'role grant-permission app readwrite app/ --prefix',
    'role grant-permission app read config',
    'role grant-permission none read config',
    'role get app',
    'user grant-role app app',
    'user grant-role app none',
    'user get app --detail',
    'user get none',
    'user get app -w json',
    'role list',
    'user list -w json',
    'role revoke-permission app config',
    'role revoke-permission app config',
    'auth enable',
    '--user app:app put app/x 1',
    '--user app:app get app/x',
    '--user app:app get other',
    '--user app:wrong get app/x',
    'get app/x',
    '--user app:app user list',
    '--user root:root user revoke-role app app',
    '--user app:app get app/x',
    '--user root:root user delete root',
    '--user root:root role delete app',
    '--user root:root user delete app',
    '--user root:root auth disable',
    'get app/x',
  ])
    await ctl.run(command);
}

async function runAll(endpoint: string): Promise<readonly CommandOutput[]> {
  const ctl = new Etcdctl(endpoint);
  for (const part of [keys, transactions, watches, leases, locksAndElections, others, users]) await part(ctl);
  return ctl.outputs;
}

for (const size of isSoak ? [1, 3] : [3])
  test(
    `etcdctl prints the same output for etcd and for ${size === 1 ? 'a single member' : 'a follower'}`,
    { skip: unless('etcd', 'etcdctl') },
    async () => {
      await using etcd = (await RealEtcd.start(1, ['--bcrypt-cost=4'])) ?? assert.fail();
      await using cluster = await TestCluster.start(size, ['--bcrypt-cost=4', ...STEADY_LEADER]);
      const member = ((await findLeader(cluster.endpoints)) + 1) % size;
      const [expected, printed] = await Promise.all([runAll(etcd.endpoints[0] as string), runAll(cluster.endpoint(member))]);
      const differences = printed.flatMap(({ command, text }, i) =>
        text === expected[i]?.text ? [] : { command, text, expected: expected[i]?.text },
      );
      assert.deepEqual(differences, []);
      assert.equal(printed.length, expected.length);
      assert.ok(expected.length > 90, `only ${expected.length} commands ran`);
    },
  );
