import { existsSync, readFileSync } from 'node:fs';
import { systemClock } from '../base/clock.ts';
import { consoleLog, jsonLog, type Log } from '../base/log.ts';
import { findNativeCalls } from '../base/system/c-library.ts';
import { applyContainerFit, fitToContainer, ownLimits } from '../base/system/container-limits.ts';
import { readIfThere } from '../base/system/read-if-there.ts';
import { decodeText } from '../base/text/decode-text.ts';
import { etcdTsVersion, servedEtcdVersion, versionText } from '../version.ts';
import type { Config } from './config/config.ts';
import { machineHost } from './config/default-host.ts';
import { parseServerCommand } from './config/server-command.ts';
import { flagUsage } from './config/usage.ts';
import { systemEnvironment } from './member/environment.ts';
import { exitFields } from './member/exit-fields.ts';
import { adaptBitnamiEnvironment, bitnamiFolder, withOwnerAdvice } from './member/image-compat.ts';
import { awaitRejoined } from './member/joining.ts';
import { MemoryController } from './member/memory-controller.ts';
import { NodeMemory } from './member/process-memory.ts';
import { initialRootPassword, type RootPassword } from './member/root-password.ts';
import { serveRootResets } from './member/root-reset.ts';
import { RunningMember } from './member/running-member.ts';
import { StartRefusal } from './storage/data-dir/data-dir-kind.ts';
import { openLogOutputs } from './telemetry/logging/log-outputs.ts';
import { notifyReady } from './telemetry/logging/notify-ready.ts';

/** Set by supervisors that give the process a pipe as its standard input and hold the other end. */
const stopWithStdinVariable = 'ETCDTS_STOP_WITH_STDIN';
/** Timeout for stopping after a failure; the failed component may never close. */
const FAILED_STOP_MS = 5_000;

/** `etcd-ts server`: flags, signals and exit codes; nothing else. Returns the exit code. */
export async function runServer(argv: readonly string[]): Promise<number> {
  const fit = fitToContainer(ownLimits());
  applyContainerFit(fit, process.env);
  const read = (path: string): string => decodeText(readFileSync(path));
  const { env, rootPassword } = adaptBitnamiEnvironment(argv, process.env, {
    mounts: readIfThere('/proc/self/mountinfo') ?? '',
    hasBitnamiFolder: existsSync(bitnamiFolder),
    read,
  });
  const command = parseServerCommand(argv, env, read, machineHost);
  switch (command.kind) {
    case 'help':
      process.stdout.write(flagUsage());
      return 0;
    case 'version':
      process.stdout.write(versionText(process.platform, process.arch, process.version));
      return 0;
    case 'refused':
      return refuse(command.exitCode, command.message);
    case 'config':
      break;
  }
  let log: Log;
  try {
    log = openLog(command.config);
  } catch (error) {
    return refuse(1, (error as Error).message);
  }
  for (const warning of command.warnings) log.warn(warning);
  if (command.defaultHost !== undefined) {
    log.info('detected default host for advertise', { host: command.defaultHost });
  }
  if (fit.complaint?.kind === 'refuse') {
    log.error(fit.complaint.message, exitFields());
    return 1;
  }
  if (fit.complaint !== undefined) log.warn(fit.complaint.message);
  const forFounder = initialRootPassword(env, (path) => readFileSync(path, 'utf8'));
  return await serve(command.config, log, forFounder ?? rootPassword);
}

async function serve(config: Config, log: Log, rootPassword?: RootPassword): Promise<number> {
  log.info('starting an etcd server', {
    'etcd-version': servedEtcdVersion,
    'etcd-ts-version': etcdTsVersion,
    name: config.name,
    'data-dir': config.dataDir,
    pid: process.pid,
  });
  endOnBrokenInvariant(log);
  inlineGlobals();
  void logPlatform(config, log);
  const memory = config.hasMemoryController
    ? new MemoryController(new NodeMemory(), systemClock, log)
    : undefined;
  const signal = nextSignal(log);
  const starting = RunningMember.start(config, log, systemEnvironment, rootPassword).then(
    (member) => ({ kind: 'started' as const, member }),
    (error: unknown) => ({ kind: 'refused' as const, error }),
  );
  const start = await Promise.race([starting, signal]);
  if (start.kind === 'signal') {
    // No client was served yet, and a start is safe to interrupt: the next one repeats it.
    log.info('received signal while starting; exiting', { signal: start.name });
    return 0;
  }
  if (start.kind === 'refused') {
    const error = withOwnerAdvice(start.error, process.getuid?.());
    log.error('failed to start etcd', exitFields(error));
    return start.error instanceof StartRefusal ? start.error.exitCode : 1;
  }
  const { member } = start;
  memory?.memberStarted();
  void serveRootResets(member);
  void notifyOnceRejoined(member);
  const ended = await Promise.race([signal, member.stopped]);
  switch (ended.kind) {
    case 'signal':
      log.info('received signal; shutting down', { signal: ended.name });
      return await member.stop('hand-over').then(
        () => 0,
        (error: unknown) => {
          log.error('the member could not stop cleanly', exitFields(error));
          return 1;
        },
      );
    case 'removed':
      log.warn('this member was removed from the cluster; stopping');
      await member.stop('at-once');
      return 0;
    case 'failed':
      log.error('the member has to stop', { error: ended.error });
      await stopInTime(member, log);
      // Repeat the cause, so that it is the last line after the shutdown's own messages.
      log.error('the member has ended after a failure', exitFields(ended.error));
      return 1;
  }
}

/**
 * Tells systemd that the member is ready. A rolling restart moves on to the next member after this
 * notice, so the member must also have rejoined the cluster, not only be serving.
 */
async function notifyOnceRejoined(member: RunningMember): Promise<void> {
  const socket = process.env['NOTIFY_SOCKET'];
  if (socket === undefined || socket === '') return;
  await member.serving;
  if (await awaitRejoined(member)) await notifyReady(socket, member.log);
}

/**
 * Logs the memory limit and which C library calls are available. Under a seccomp filter, finding
 * those takes a moment, so the start does not wait for it.
 */
async function logPlatform(config: Config, log: Log): Promise<void> {
  const { used, unused } = await findNativeCalls();
  log.info('detected the memory limit and native calls', {
    'node-version': process.version,
    'memory-limit-bytes': ownLimits().memoryBytes ?? 0,
    'memory-controller': config.hasMemoryController,
    'native-calls': used,
    'unused-native-calls': unused,
  });
}

/** Node defines these globals as getters, which V8 calls at every use. It inlines plain values. */
function inlineGlobals(): void {
  for (const name of ['Buffer', 'performance', 'process'] as const) {
    Object.defineProperty(globalThis, name, { value: globalThis[name], writable: true });
  }
}

/** Stops a failed member, whose shutdown may itself fail or hang. */
async function stopInTime(member: RunningMember, log: Log): Promise<void> {
  const late = systemClock.after(FAILED_STOP_MS).then(() => 'took too long');
  const stopped = member.stop('at-once').catch((error: unknown) => error);
  const error = await Promise.race([stopped, late]);
  if (error !== undefined) log.error('the member could not stop cleanly', { error });
}

/** Treats an uncaught exception as a broken invariant: continuing could lose data. */
function endOnBrokenInvariant(log: Log): void {
  process.on('uncaughtException', (error, origin) => {
    log.error('the member must exit immediately', {
      origin,
      stack: error.stack,
      ...exitFields(error),
    });
    process.exit(1);
  });
}

/**
 * Resolves on the first signal. With ETCDTS_STOP_WITH_STDIN it also resolves when standard input
 * ends, which happens when the supervisor dies. A second signal exits at once, even in process 1,
 * where signals have no default effect.
 */
function nextSignal(log: Log): Promise<{ kind: 'signal'; name: string }> {
  return new Promise((resolve) => {
    let count = 0;
    for (const name of ['SIGINT', 'SIGTERM'] as const) {
      process.on(name, () => {
        count += 1;
        if (count > 1) {
          log.warn('received another signal; exiting immediately', {
            signal: name,
            ...exitFields(),
          });
          process.exit(1);
        }
        resolve({ kind: 'signal', name });
      });
    }
    if (process.env[stopWithStdinVariable] === undefined) return;
    process.stdin.on('end', () => resolve({ kind: 'signal', name: 'the end of the input' }));
    process.stdin.on('error', () => resolve({ kind: 'signal', name: 'the end of the input' }));
    process.stdin.resume();
    process.stdin.unref();
  });
}

function openLog({ log: settings }: Config): Log {
  const outputs = openLogOutputs(settings, systemClock);
  const { level, format } = settings;
  const log = format === 'console' ? consoleLog(level, outputs) : jsonLog(level, outputs);
  outputs.onLost = (lines) => log.warn('log lines were lost: nothing read them', { lines });
  process.on('exit', () => outputs.finish());
  return log;
}

/**
 * Reports an invalid command line as etcd does. The cause is repeated after any help text, because
 * `systemctl status` and `kubectl logs --tail` show only the last lines.
 */
function refuse(exitCode: 1 | 2, message: string): 1 | 2 {
  const [cause = '', ...help] = message.split('\n');
  if (exitCode === 2) process.stderr.write(`${message}\n${help.length > 0 ? `${cause}\n` : ''}`);
  else jsonLog('info', process.stderr).warn('failed to verify flags', exitFields(message));
  return exitCode;
}
