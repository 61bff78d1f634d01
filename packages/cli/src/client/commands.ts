// Defines the client commands: their names, arguments, flags and help. Handlers are imported on demand, to keep startup
// fast.
import { type Command, Option } from 'commander';
import type { Host } from '../host.ts';
import { INVALIDATE_INDEXES, type IndexFlags } from '../indexes/flag.ts';
import type { Globals } from './globals.ts';
import type { DeleteFlags, GetFlags, PutFlags } from '../kv/kv.ts';
import type * as lease from '../kv/lease.ts';
import type * as maintenance from '../admin/maintenance.ts';
import type { WatchFlags } from '../kv/watch.ts';

export async function globalsOf(command: Command, host: Host): Promise<Globals> {
  return (await import('./globals.ts')).readGlobals(command, host);
}

export function addGlobalOptions(program: Command): void {
  program.optionsGroup('Connection and output options (before or after a client command):');
  program.addOption(new Option('--endpoints <list>', 'comma-separated server endpoints (default: 127.0.0.1:2379)'));
  program.addOption(new Option('-w, --write-out <format>', 'output format: simple, json, table, fields or protobuf (default: simple)'));
  program.addOption(new Option('--hex', 'print keys and values in hexadecimal (simple and table formats)'));
  program.addOption(new Option('--command-timeout <time>', 'timeout for each request, including retries on other endpoints (default: 5s)'));
  program.addOption(
    new Option(
      '--cacert <file>',
      "PEM file of CA certificates for verifying the servers (default: the system's CAs); makes endpoints without a scheme use https",
    ),
  );
  program.addOption(new Option('--cert <file>', 'PEM file of the TLS client certificate'));
  program.addOption(new Option('--key <file>', "PEM file of the client certificate's private key"));
  program.addOption(new Option('--insecure-skip-tls-verify', 'skip verification of server certificates (encrypted, but insecure)'));
  program.addOption(new Option('--user <name>', 'user for authentication, as NAME or NAME:PASSWORD'));
  program.addOption(new Option('--password <text>', 'password for --user (prompted for if omitted)'));
  program.addOption(new Option('--password-file <file>', 'file whose first line is the password for --user'));
  program.addOption(new Option('--auth-jwt-token <token>', 'authenticate with a JSON Web Token instead of --user'));
  program.addOption(new Option('--insecure-transport [bool]', 'if false, endpoints without a scheme use https').hideHelp());
  program.addOption(new Option('--dial-timeout <time>', 'ignored, for etcdctl compatibility: connecting may take at most 5s'));
  for (const flag of ['--keepalive-time <time>', '--keepalive-timeout <time>', '--max-recv-bytes <n>', '--insecure-discovery [bool]'])
    program.addOption(new Option(flag, 'accepted for etcdctl compatibility').hideHelp());
}

/**
 * Adds global etcdctl flags to each leaf command. They cannot be registered on the program itself, because `server` has
 * flags of the same names with other meanings. Some of them have no effect.
 */
export function addSharedFlags(command: Command): void {
  for (const subcommand of command.commands) addSharedFlags(subcommand);
  if (command.commands.length > 0) return;
  // The server's flags of the same names discover peers, not client endpoints.
  command.addOption(
    new Option('-d, --discovery-srv <domain>', 'discover the endpoints from the DNS SRV records of this domain').hideHelp(),
  );
  command.addOption(
    new Option('--discovery-srv-name <name>', 'service name suffix that distinguishes clusters in the same domain').hideHelp(),
  );
  for (const flag of ['--debug', '--max-request-bytes <n>'])
    command.addOption(new Option(flag, 'ignored, for etcdctl compatibility').hideHelp());
}

/**
 * Adds etcdutl's `--timeout` for acquiring the database file lock. It is ignored, because no command here takes that
 * lock.
 */
export function addLockTimeout(command: Command): Command {
  return command.addOption(new Option('--timeout <time>', 'ignored, for etcdutl compatibility').hideHelp());
}

export function addPut(program: Command, host: Host): void {
  const command = program
    .command('put')
    .description('set the value of a key')
    .argument('<key>', 'key to write')
    .argument('[value]', 'value to write; read from standard input if omitted or "-"');
  command
    .option('--prev-kv', 'print the previous key-value pair')
    .addOption(new Option('--ttl <time>', 'delete the key after this long, such as 30s or 24h').conflicts(['lease', 'ignoreLease']))
    .option('--lease <id>', 'attach the key to this lease (hexadecimal ID)')
    .option('--ignore-value', "keep the key's current value")
    .option('--ignore-lease', "keep the key's current lease")
    .option(...INVALIDATE_INDEXES);
  command.addHelpText(
    'after',
    `
Examples:
  distrokv put greeting hello
  distrokv put session/7 ada --ttl 30m
  distrokv put config < config.json
  distrokv put -- -key -value        use "--" before a key or value that starts with a dash
`,
  );
  command.action(async (key: string, value: string | undefined, flags: PutFlags) => {
    const [{ runPut }, { readGlobals }] = await Promise.all([import('../kv/kv.ts'), import('./globals.ts')]);
    await runPut(host, readGlobals(command, host), key, value, flags);
  });
}

export function addIncrement(program: Command, host: Host): void {
  const command = program
    .command('increment')
    .alias('incr')
    .description('atomically add to an integer, and print the result')
    .argument('<key>', 'key of the counter; a missing key counts as 0')
    .argument('[amount]', 'integer to add, which may be negative', '1')
    .option('--ttl <time>', 'if this creates the key, delete it after this long, such as 30s or 24h')
    .option(...INVALIDATE_INDEXES);
  command.action(async (key: string, amount: string, flags: { ttl?: string } & IndexFlags) => {
    const [{ runIncrement }, { readGlobals }] = await Promise.all([import('../kv/key-changes.ts'), import('./globals.ts')]);
    await runIncrement(host, readGlobals(command, host), key, amount, flags);
  });
}

export function addGet(program: Command, host: Host): void {
  const command = program
    .command('get')
    .description('read a key or a range of keys')
    .argument('<key>', 'key to read, or the start of the range')
    .argument('[range-end]', 'end of the range (exclusive)');
  command
    .option('--prefix', 'read all keys with the prefix KEY ("" for all keys)')
    .option('--from-key', 'read all keys greater than or equal to KEY')
    .option('--limit <n>', 'maximum number of keys to return (default: 0, no limit)')
    .option('--rev <n>', 'read at this revision (default: 0, the latest)')
    .option('--order <order>', 'sort order: ASCEND or DESCEND (default: ASCEND)')
    .option('--sort-by <what>', 'sort by CREATE, KEY, MODIFY, VALUE or VERSION (default: KEY)')
    .option('--min-mod-rev <n>', 'only keys last modified at or after this revision')
    .option('--max-mod-rev <n>', 'only keys last modified at or before this revision')
    .option('--min-create-rev <n>', 'only keys created at or after this revision')
    .option('--max-create-rev <n>', 'only keys created at or before this revision')
    .option('--keys-only', 'print only the keys')
    .option('--count-only', 'print only the number of keys')
    .option('--print-value-only', 'print only the values (requires -w simple)')
    .addOption(new Option('--stream', 'ignored, for etcdctl compatibility: the result is the same').hideHelp())
    .option('--consistency <l|s>', 'l for linearizable, or s for serializable: served locally by one member, possibly stale (default: l)');
  command.addHelpText(
    'after',
    `
If the key does not exist, nothing is printed and the exit code is 0.

Examples:
  distrokv get greeting
  distrokv get --prefix users/ --keys-only
  distrokv get --prefix "" --limit 10 -w table
  distrokv get config --print-value-only > config.json
`,
  );
  command.action(async (key: string, rangeEnd: string | undefined, flags: GetFlags) => {
    const [{ runGet }, { readGlobals }] = await Promise.all([import('../kv/kv.ts'), import('./globals.ts')]);
    await runGet(host, readGlobals(command, host), key, rangeEnd, flags);
  });
}

export function addDelete(program: Command, host: Host): void {
  const command = program
    .command('del')
    .description('delete a key or a range of keys, and print the number deleted')
    .argument('<key>', 'key to delete, or the start of the range')
    .argument('[range-end]', 'end of the range (exclusive)');
  command
    .option('--prefix', 'delete all keys with the prefix KEY ("" for all keys)')
    .option('--from-key', 'delete all keys greater than or equal to KEY')
    .option('--prev-kv', 'print the deleted key-value pairs')
    .option(...INVALIDATE_INDEXES)
    .addOption(
      new Option('--range', 'ignored, for etcdctl compatibility: etcdctl pauses before deleting a range without this flag').hideHelp(),
    );
  command.addHelpText('after', '\nExamples:\n  distrokv del greeting\n  distrokv del --prefix users/ --prev-kv\n');
  command.action(async (key: string, rangeEnd: string | undefined, flags: DeleteFlags) => {
    const [{ runDelete }, { readGlobals }] = await Promise.all([import('../kv/kv.ts'), import('./globals.ts')]);
    await runDelete(host, readGlobals(command, host), key, rangeEnd, flags);
  });
}

export function addEndpointCommands(program: Command, host: Host): void {
  const status = "show each endpoint's version, size, role and Raft index";
  const addStatus = (parent: Command, description: string): Command => {
    const command = parent
      .command('status')
      .description(description)
      .option('--memory', 'show memory usage and limits by component instead')
      .addOption(new Option('--storage', 'show only the live data and history on disk, and the quota').conflicts('memory'));
    return command.action(async ({ memory, storage }: { memory?: true; storage?: true }) => {
      const globals = await endpointsFor(command, host);
      if (memory) return (await import('../admin/memory.ts')).runMemory(host, globals);
      if (storage) return (await import('../admin/storage.ts')).runStorage(host, globals);
      await (await import('../admin/status.ts')).runEndpointStatus(host, globals);
    });
  };
  addStatus(program, `${status} (same as "endpoint status")`).option(...clusterOption);
  const endpoint = program.command('endpoint').description('query the status, health or hash of each endpoint');
  endpoint.option(...clusterOption);
  addStatus(endpoint, status);
  const hashkv = endpoint
    .command('hashkv')
    .description("print a hash of each endpoint's key-value history, to compare members for consistency");
  hashkv.option('--rev <n>', 'hash the history up to this revision (default: 0, the latest)');
  hashkv.action(async (flags: { rev?: string }) =>
    (await import('../admin/maintenance.ts')).runHashKv(host, await endpointsFor(hashkv, host), flags),
  );
  const health = endpoint.command('health').description('check that each endpoint can serve linearizable reads and has no active alarm');
  health.action(async () => (await import('../admin/endpoints.ts')).runEndpointHealth(host, await endpointsFor(health, host)));
  const member = program.command('member').description('list and change the members of the cluster');
  const list = member.command('list').description('list the ID, status, name and URLs of each member');
  list.option(
    '--consistency <l|s>',
    "l for linearizable, or s for serializable: the endpoint's local view (default: l, or s without a quorum)",
  );
  list.action(async (flags: { consistency?: string }) => {
    const [{ runMemberList }, { readGlobals }] = await Promise.all([import('../admin/endpoints.ts'), import('./globals.ts')]);
    await runMemberList(host, readGlobals(list, host), flags);
  });
  addMemberChanges(member, host);
  const move = program
    .command('move-leader')
    .description('transfer leadership to another member')
    .argument('<id>', 'ID of the new leader, as shown by "member list"');
  move.action(async (id: string) => {
    const [{ runMoveLeader }, { readGlobals }] = await Promise.all([import('../admin/move-leader.ts'), import('./globals.ts')]);
    await runMoveLeader(host, readGlobals(move, host), id);
  });
  addDowngrade(program, host);
}

function addDowngrade(program: Command, host: Host): void {
  const downgrade = program.command('downgrade').description('prepare an etcd cluster for a downgrade to the previous minor version');
  const add = (action: 'validate' | 'enable' | 'cancel', description: string): Command => {
    const command = downgrade.command(action).description(description);
    return command.action(async (version: string | object) => {
      const [{ runDowngrade }, { readGlobals }] = await Promise.all([import('../admin/downgrade.ts'), import('./globals.ts')]);
      await runDowngrade(host, readGlobals(command, host), action, typeof version === 'string' ? version : undefined);
    });
  };
  add('validate', 'check whether the cluster can be downgraded to a version').argument('<version>', 'target version, such as 3.6.0');
  add('enable', 'start a downgrade, allowing members of the target version to join').argument('<version>', 'target version, such as 3.6.0');
  add('cancel', 'cancel the downgrade in progress');
}

const clusterOption = ['--cluster', 'use the endpoints of all members in the member list instead of --endpoints'] as const;

/** Reads the global flags of a command that supports `--cluster`. */
async function endpointsFor(command: Command, host: Host): Promise<Globals> {
  const [{ withClusterEndpoints }, { readGlobals }] = await Promise.all([import('../admin/cluster-endpoints.ts'), import('./globals.ts')]);
  return withClusterEndpoints(host, readGlobals(command, host), command.optsWithGlobals());
}

function addMemberChanges(member: Command, host: Host): void {
  const load = async (command: Command) => {
    const [members, { readGlobals }] = await Promise.all([import('../admin/members.ts'), import('./globals.ts')]);
    return { ...members, globals: readGlobals(command, host) };
  };
  const urls = ['--peer-urls <urls>', 'comma-separated URLs at which peers reach the member'] as const;
  const add = member.command('add').description('add a member; then start it with --initial-cluster-state existing');
  add
    .argument('<name>', 'name of the new member')
    .requiredOption(...urls)
    .option('--learner', 'add it as a learner, which replicates the log but does not vote until it is promoted');
  add.addHelpText('after', '\nExample:\n  distrokv member add n4 --peer-urls=http://10.0.0.4:2380 --learner\n');
  add.action(async (name: string, flags: { peerUrls: string; learner?: true }) => {
    const { runMemberAdd, globals } = await load(add);
    await runMemberAdd(host, globals, name, flags);
  });
  const remove = member
    .command('remove')
    .description('permanently remove a member from the cluster')
    .argument('<id>', 'member ID, as shown by "member list"');
  remove.action(async (id: string) => {
    const { runMemberRemove, globals } = await load(remove);
    await runMemberRemove(host, globals, id);
  });
  const update = member
    .command('update')
    .description('change the peer URLs of a member')
    .argument('<id>', 'member ID, as shown by "member list"');
  update.requiredOption(...urls);
  update.action(async (id: string, flags: { peerUrls: string }) => {
    const { runMemberUpdate, globals } = await load(update);
    await runMemberUpdate(host, globals, id, flags);
  });
  const promote = member
    .command('promote')
    .description('promote a learner that has caught up to a voting member')
    .argument('<id>', 'member ID, as shown by "member list"');
  promote.action(async (id: string) => {
    const { runMemberPromote, globals } = await load(promote);
    await runMemberPromote(host, globals, id);
  });
}

export function addTxn(program: Command, host: Host): void {
  const command = program.command('txn').description('read a transaction from standard input and run it atomically');
  command.option('-i, --interactive', 'prompt for each section of the transaction');
  command.addHelpText(
    'after',
    `
The input has three sections, each ended by an empty line: the compares, the requests to run if all compares
succeed, and the requests to run otherwise.

Example:
  printf '%s\\n' 'value("light") = "off"' '' 'put light on' 'get room' '' 'get light' '' | distrokv txn
`,
  );
  command.option(...INVALIDATE_INDEXES);
  command.action(async (flags: { interactive?: true } & IndexFlags) => {
    const [{ runTxn }, { readGlobals }] = await Promise.all([import('../kv/txn.ts'), import('./globals.ts')]);
    await runTxn(host, readGlobals(command, host), flags);
  });
}

export function addWatch(program: Command, host: Host): void {
  const command = program
    .command('watch')
    .description('watch a key or a range of keys, and print events until interrupted')
    .argument('[words...]')
    .usage('[options] [key] [range-end] [-- program...]');
  command
    .option('--prefix', 'watch all keys with the prefix KEY ("" for all keys)')
    .option('--from-key', 'watch all keys greater than or equal to KEY')
    .option('--rev <n>', 'start at this revision, which may be in the past')
    .option('--prev-kv', 'also print the previous key-value pair')
    .option('--progress-notify', 'print the current revision periodically while there are no events')
    .option('-i, --interactive', 'read "watch KEY" and "progress" commands from standard input, one per line');
  command.addHelpText(
    'after',
    `
The end of a range is exclusive. A program runs once for each event.
After a lost connection or a member failure, the watch resumes without missing events.

Examples:
  distrokv watch --prefix users/
  distrokv watch config --rev 1 --prev-kv
  distrokv watch config -- ./reload.sh     the event is passed in ETCD_WATCH_KEY and ETCD_WATCH_VALUE
`,
  );
  command.action(async (words: string[], flags: WatchFlags) => {
    const [{ runWatch }, { readGlobals }] = await Promise.all([import('../kv/watch.ts'), import('./globals.ts')]);
    await runWatch(host, readGlobals(command, host), words, flags);
  });
}

export function addLeaseCommands(program: Command, host: Host): void {
  const parent = program.command('lease').description('manage leases, which give keys a time to live (TTL)');
  const add = <F>(
    name: string,
    description: string,
    run: (handlers: typeof lease, globals: Globals, id: string, flags: F) => Promise<void>,
  ): Command => {
    const command = parent.command(name).description(description);
    command.action(async (...args: unknown[]) => {
      const [id, flags] = (args.length > 2 ? args : ['', ...args]) as [string, F];
      await run(await import('../kv/lease.ts'), await globalsOf(command, host), id, flags);
    });
    return command;
  };
  add('grant', 'grant a lease and print its ID', (handlers, globals, ttl) => handlers.runLeaseGrant(host, globals, ttl)).argument(
    '<ttl>',
    'time to live in seconds',
  );
  add('revoke', 'revoke a lease and delete its keys', (handlers, globals, id) => handlers.runLeaseRevoke(host, globals, id)).argument(
    '<id>',
    'lease ID (hexadecimal)',
  );
  add<{ keys?: true }>('timetolive', 'show the remaining TTL of a lease', (handlers, globals, id, flags) =>
    handlers.runLeaseTimeToLive(host, globals, id, flags),
  )
    .argument('<id>', 'lease ID (hexadecimal)')
    .option('--keys', 'also list the keys attached to the lease');
  add('list', 'list all leases in order of expiry', (handlers, globals) => handlers.runLeaseList(host, globals));
  add<{ once?: true }>('keep-alive', 'keep renewing a lease until interrupted', (handlers, globals, id, flags) =>
    handlers.runLeaseKeepAlive(host, globals, id, flags),
  )
    .argument('<id>', 'lease ID (hexadecimal)')
    .option('--once', 'renew the lease once and exit');
}

export function addLockCommands(program: Command, host: Host): void {
  const lock = program
    .command('lock')
    .description('acquire a distributed lock, and hold it until interrupted or while a program runs')
    .argument('<name>')
    .argument('[words...]')
    .usage('[options] <name> [-- program...]');
  lock.option('--ttl <seconds>', 'session TTL: the lock is released about this long after the holder dies (default: 60)');
  lock.addHelpText(
    'after',
    `
A program receives the lock's key in ETCD_LOCK_KEY, and its fencing token in
ETCD_LOCK_REV.

Examples:
  distrokv lock backup ./backup.sh
  distrokv lock deploy
`,
  );
  lock.action(async (name: string, program: string[], flags: { ttl?: string }) => {
    const [{ runLock }, { readGlobals }] = await Promise.all([import('../kv/lock.ts'), import('./globals.ts')]);
    await runLock(host, readGlobals(lock, host), name, program, flags);
  });
  const elect = program
    .command('elect')
    .description('campaign in a leader election, and stay leader until interrupted')
    .argument('<name>', 'name of the election')
    .argument('[value]', 'value to publish to observers while leading');
  elect
    .option('-l, --listen', 'observe the election: print the current leader and each new one')
    .option('--ttl <seconds>', 'session TTL: leadership is released about this long after the leader dies (default: 60)');
  elect.action(async (name: string, value: string | undefined, flags: { listen?: true; ttl?: string }) => {
    const [{ runElect }, { readGlobals }] = await Promise.all([import('../kv/lock.ts'), import('./globals.ts')]);
    await runElect(host, readGlobals(elect, host), name, value, flags);
  });
}

export function addMaintenanceCommands(program: Command, host: Host): void {
  const compaction = program
    .command('compaction')
    .alias('compact')
    .description('discard the history before a revision to reclaim disk space')
    .argument('[revision]', 'oldest revision to keep readable (default: the latest)')
    .option('--physical', 'wait until the disk space has been reclaimed');
  compaction.action(async (revision: string | undefined, flags: { physical?: true }) =>
    (await import('../admin/maintenance.ts')).runCompaction(host, await globalsOf(compaction, host), revision, flags),
  );
  const add = (
    parent: Command,
    name: string,
    description: string,
    selectHandler: (handlers: typeof maintenance) => typeof maintenance.runAlarmList,
  ): void => {
    const command = parent.command(name).description(description);
    command.action(async () => selectHandler(await import('../admin/maintenance.ts'))(host, await globalsOf(command, host)));
  };
  const alarm = program.command('alarm').description('list and disarm alarms (NOSPACE, CORRUPT), which make the cluster reject writes');
  add(alarm, 'list', 'list the active alarms', (handlers) => handlers.runAlarmList);
  add(alarm, 'disarm', 'disarm all alarms', (handlers) => handlers.runAlarmDisarm);
  add(program, 'purge', 'discard all history, and erase deleted data from the files of every member', (handlers) => handlers.runPurge);
  const defrag = program.command('defrag').description('free the space of compacted history now');
  defrag.option(...clusterOption);
  defrag.option('--data-dir <dir>', 'data directory of a stopped member, as in etcdutl; the command then does nothing');
  addLockTimeout(defrag).action(async ({ dataDir }: { readonly dataDir?: string }) => {
    if (dataDir === undefined) await (await import('../admin/maintenance.ts')).runDefrag(host, await endpointsFor(defrag, host));
  });
}

export function addLegacyClientCommand(program: Command, host: Host): void {
  const command = program
    .command('client')
    .description('client for the legacy KVService API: -addr HOST:PORT -op put|get|delete -key K -val V');
  command
    .configureHelp({ showGlobalOptions: false })
    .option('--addr <address>', 'server address', 'localhost:50051')
    .option('--op <operation>', 'operation: put, get or delete')
    .option('--key <key>', 'key to read, write or delete')
    .option('--val <value>', 'value to write, for put');
  command.addHelpText(
    'after',
    '\nExamples:\n  distrokv client -addr localhost:50051 -op put -key city -val Berlin\n  distrokv client -op get -key city\n',
  );
  command.action(async () => {
    // The global TLS flag `--key` has the same name. Whichever of the two options parsed it, here it means the key to
    // operate on.
    const flags: { addr: string; op?: string; key?: string; val?: string } = command.optsWithGlobals();
    await (await import('./legacy-client.ts')).runLegacyClient(host, flags);
  });
}
