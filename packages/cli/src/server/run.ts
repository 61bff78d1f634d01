// Implements `distrokv server`: resolves the configuration, starts a member, and shuts it down gracefully on request.
import { messageOf, withNestedErrors } from '@distrokv/base';
import { type Logger, type Timers, describeHang } from '@distrokv/env';
import { type RunningServer, type StartOptions, startServer, ServerError } from '@distrokv/server';
import { STOP_PATIENCE, processWatch } from '../command-env.ts';
import { CommandError } from '../errors.ts';
import { type Host, type Output, usesColor } from '../host.ts';
import { expandLegacyArguments } from './legacy-arguments.ts';
import { type Announcer, logAnnouncer, bannerAnnouncer, readyLine } from './announce.ts';
import { buildServerSetup, type LogFormat } from './config.ts';
import { configuredPathsOf } from './configured-paths.ts';
import { type LogOutputs, openLogOutputs } from './log-outputs.ts';
import { createLogger } from './logger.ts';
import { defaultAdvertiseAddress } from 'distrokv/internal/embedded/host/advertise-address';
import { ensureSelfSignedCertificates } from './auto-tls.ts';
import { withQuietStart } from './quiet-start.ts';
import { gatherSettings, type RawSetting } from './settings.ts';
import { ServiceManager } from './systemd.ts';

export interface ServerCommand {
  /** The legacy positional arguments, if any. */
  readonly positionals: readonly [name?: string, clientPort?: string];
  readonly flags: readonly RawSetting[];
  /** Whether the member was started by `distrokv cluster`, which prints the banner instead. */
  readonly supervised: boolean;
}

/** The signature of `startServer` from @distrokv/server. Tests substitute a fake. */
export type StartServer = (options: StartOptions) => Promise<RunningServer>;

/** Resolves when the server has stopped after a stop request. Throws CommandError or ServerError. */
export async function runServer(host: Host, command: ServerCommand, start: StartServer = startServer): Promise<void> {
  const [name, clientPort] = command.positionals;
  const legacy = name === undefined ? { flags: [], warning: undefined } : await expandLegacyArguments(name, clientPort);
  const settings = await gatherSettings({
    // Explicit flags take precedence over those derived from the positional arguments.
    flags: [...command.flags, ...legacy.flags],
    env: host.env,
    readConfigFile: async (path) => (await import('./config-file.ts')).readConfigFile(path),
  });
  const setup = buildServerSetup(settings, await defaultAdvertiseAddress(), host.env);
  const log = openLogOutputs(host, setup.logOutputs, setup.logRotation);
  const format = setup.logFormat ?? (log.output.isTerminal ? 'text' : 'json');
  const loggerTo = (output: Output): Logger =>
    createLogger({ level: setup.logLevel, format, color: usesColor(output, host.env), output, member: setup.config.name });
  const logger = loggerTo(log.output);
  log.onDropped = (lines) => logger.warn('log lines were dropped; check the program that reads the log', { lines });
  for (const warning of [...settings.warnings, ...setup.warnings, ...(legacy.warning ? [legacy.warning] : [])]) logger.warn(warning);
  const env = processWatch().env;
  const prepare = async ({ discovery, certificateYears } = setup): Promise<StartOptions['config']> => {
    const config = { ...setup.config, configuredPaths: configuredPathsOf(settings, setup) };
    await ensureSelfSignedCertificates(env, config, certificateYears);
    return discovery ? (await import('./discovery.ts')).discover(host, { env, logger }, config, discovery) : config;
  };
  // From its start on, the member reports hangs itself.
  const unsubscribe = processWatch().onHang((hang) => logger.warn(describeHang(hang)));
  const config = await prepare().finally(unsubscribe);
  // A supervised member reports its state to its parent process, not to systemd.
  const manager = command.supervised ? undefined : new ServiceManager(host, env.timers, logger);
  const announcer = command.supervised ? logAnnouncer(logger, 'serving clients') : announcerFor(host, format, log, loggerTo);
  const hasLogSettings = settings.values.has('log-level') || settings.values.has('log-format');
  const isAlone = config.initialCluster.length === 1 && config.autoMembership === undefined;
  const isQuiet = host.stdout.isTerminal && log.output.isTerminal && !hasLogSettings && isAlone;
  try {
    await serve(
      host,
      { config, env, logger: isQuiet ? withQuietStart(logger) : logger },
      { announcer, manager, hasParent: command.supervised },
      start,
    );
  } catch (error) {
    // The server's advice names flags, which would be ignored beside a config file.
    if (error instanceof Error && settings.configFile !== undefined && withNestedErrors(error).some((each) => each instanceof ServerError))
      error.message += `; set any flag in the config file ${settings.configFile}, as "name: value"`;
    throw error;
  }
}

/**
 * Chooses between the interactive banner and log lines. In either case the ready line appears both on standard output
 * and at the log destination, because a script may wait for it on either. A file that is both gets the record once.
 */
function announcerFor(host: Host, format: LogFormat, log: LogOutputs, loggerTo: (output: Output) => Logger): Announcer {
  const toLog = logAnnouncer(loggerTo(log.output), readyLine);
  if (host.stdout.isTerminal || format === 'text') {
    const banner = bannerAnnouncer(host.stdout, usesColor(host.stdout, host.env));
    return log.output.isTerminal || log.hasStandardOutput ? banner : both(banner, toLog);
  }
  if (log.hasStandardOutput || (log.hasStandardError && host.hasOneOutputFile())) return toLog;
  const toOutput = logAnnouncer(loggerTo(host.stdout), readyLine);
  return both(toLog, { started: () => undefined, ready: (config, running) => toOutput.ready(config, running) });
}

function both(first: Announcer, second: Announcer): Announcer {
  return {
    started: (config, running) => {
      first.started(config, running);
      second.started(config, running);
    },
    ready: (config, running) => {
      first.ready(config, running);
      second.ready(config, running);
    },
  };
}

interface Observers {
  readonly announcer: Announcer;
  readonly manager: ServiceManager | undefined;
  readonly hasParent: boolean;
}

async function serve(host: Host, options: StartOptions, observers: Observers, start: StartServer): Promise<void> {
  const { announcer, manager, hasParent } = observers;
  const { config, logger } = options;
  host.enterServerMode((error) => logger.fatal('server crashed', { error }), config.memoryLimitBytes);
  const stopRequested = new Promise<string>((resolve) => host.onStopRequest(resolve, { needsParent: hasParent }));
  const running = await unlessAbandoned(start(options), stopRequested, options.env.timers);
  if (running === undefined) return logger.info('stopped before the start had finished', { why: await stopRequested });
  host.tuneGc(config.memoryLimitBytes);
  announcer.started(config, running);
  const announced = running.ready.then(() => {
    announcer.ready(config, running);
    host.notifyParent('ready');
    manager?.notify('READY=1');
  });
  // If the member stops before it becomes ready, `stopped` reports the reason.
  announced.catch((error: unknown) => logger.debug('did not become ready', { error }));
  const stopReason = await Promise.race([stopRequested, running.stopped]);
  if (typeof stopReason === 'string') {
    logger.info('stopping', { why: stopReason });
    manager?.notify('STOPPING=1');
    const hang = await processWatch().waitUnlessHung(running.stop(), STOP_PATIENCE);
    if (hang) throw new CommandError('failed', `the server stopped as in a crash, because ${describeHang(hang)}`);
  }
  const failure = typeof stopReason === 'string' ? await running.stopped : stopReason;
  if (failure) throw new CommandError('failed', `the server stopped: ${messageOf(failure)}`, { cause: failure });
  logger.info('stopped');
}

/** A start may be hung, or in a long recovery. It is crash-safe, so a stop request waits for it only for a while. */
async function unlessAbandoned<T>(starting: Promise<T>, stopRequested: Promise<unknown>, timers: Timers): Promise<T | undefined> {
  const first = await Promise.race([starting, stopRequested.then(() => undefined)]);
  if (first !== undefined) return first;
  const abandoned = Promise.withResolvers<undefined>();
  const timer = timers.after(STOP_PATIENCE.waitMs, () => abandoned.resolve(undefined));
  return Promise.race([starting, abandoned.promise]).finally(() => timer.cancel());
}
