/**
 * `etcd-ts replica try` runs a live copy (a replica) of a cluster on this machine. This file makes
 * the data directory from a snapshot, which is called seeding, and starts the replica's only
 * member.
 */
import { spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../base/clock.ts';
import { CallError } from '../client/call-error.ts';
import { badArguments, exitCodes, Failure } from '../command-support/failure.ts';
import type { Call } from '../command-support/session/command.ts';
import { openReplica, replicaFlags } from './connections.ts';
import { type Seeding, seed } from './seed.ts';
import type { Replica } from './sides.ts';
import { secure } from './trial-security.ts';

export type Trial = {
  readonly replica: Replica;
  readonly url: string;
  /** etcdctl's flags for the member's certificate, if it has one. */
  readonly tlsFlags: readonly string[];
  /** The flags with which other commands of `etcd-ts replica` reach the member. */
  readonly flags: readonly string[];
  /** Rejects when the member ends by itself. */
  readonly failed: Promise<never>;
  stop(): Promise<void>;
};

const name = 'replica';
const startStepMs = 100;

/**
 * Seeds only if the folder has no member yet, so that a second run goes on with the data of the
 * first.
 */
export async function startTrial(call: Call, work: Seeding): Promise<Trial> {
  const { flags } = call;
  const dir = flags.text('dir');
  const given = urlOf(flags.list('replica-endpoints'));
  const dataDir = join(dir, 'data');
  const quotaBytes = flags.number('quota-backend-bytes');
  if (dir === '') throw badArguments('--dir is empty');
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const { login, token } = await work.source.session.settings();
  const serverFlags = call.behindDashes ?? [];
  const { clientUrl, peerUrl, certificate, ...secured } = secure({
    dir,
    clientUrl: given,
    serverFlags,
    hasCertificate: flags.text('cert') !== '',
    hasLogin: (login ?? token) !== undefined,
  });
  if (existsSync(join(dataDir, 'member'))) work.say(`going on with the replica in ${dir}`);
  else {
    const member = { dataDir, walDir: '', name, peerUrls: peerUrl, token: '' };
    await seed(work, { ...member, quotaBytes, rootPasswordFile: '' });
  }
  const member = startMember(join(dir, 'server.log'), [
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    `--quota-backend-bytes=${quotaBytes}`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    ...secured.flags,
    ...serverFlags,
  ]);
  const tls = Object.entries(certificate ? { cacert: certificate.cert, ...certificate } : {});
  const isUsual = !flags.isGiven('replica-endpoints') && certificate === undefined;
  const reaching = isUsual ? [] : [['endpoints', clientUrl] as const, ...tls];
  for (const [own, value] of reaching)
    for (const flag of replicaFlags) if (flag.name === `replica-${own}`) flags.assume(flag, value);
  try {
    await Promise.race([member.serving(work.stop), member.failed]);
    return {
      ...member,
      url: clientUrl,
      replica: await openWhenLed(call, work.stop),
      tlsFlags: tls.map(([own, value]) => `--${own}=${value}`),
      flags: reaching.map(([own, value]) => `--replica-${own}=${value}`),
    };
  } catch (error) {
    await member.stop();
    throw error;
  }
}

function urlOf(endpoints: readonly string[]): URL {
  const [given = ''] = endpoints;
  const url = URL.parse(given.includes('://') ? given : `http://${given}`);
  if (endpoints.length !== 1 || !url?.port || !url.protocol.startsWith('http'))
    throw badArguments('--replica-endpoints must be one URL with a port, to listen at');
  return url;
}

async function openWhenLed(call: Call, stop: AbortSignal): Promise<Replica> {
  for (let triesLeft = 5; ; triesLeft -= 1) {
    try {
      return await openReplica(call);
    } catch (error) {
      const { cause } = error as Error;
      if (triesLeft === 0 || !(cause instanceof CallError && cause.isUnanswered)) throw error;
      await systemClock.after(startStepMs, stop);
    }
  }
}

/** The member stops when this process dies, because its standard input then ends. */
function startMember(logFile: string, args: readonly string[]) {
  const log = openSync(logFile, 'a', 0o600);
  const earlierBytes = statSync(logFile).size;
  const own = [...process.execArgv, process.argv[1] ?? ''];
  // Drop the ETCD_ variables, because this shell may have those of a member of the source.
  const inherited = Object.entries(process.env).filter(([key]) => !key.startsWith('ETCD_'));
  const child = spawn(process.execPath, [...own, 'server', ...args], {
    stdio: ['pipe', log, log],
    env: { ...Object.fromEntries(inherited), ETCDTS_STOP_WITH_STDIN: '1', NOTIFY_SOCKET: '' },
    detached: true,
  });
  closeSync(log);
  const output = (): string => readFileSync(logFile).toString('utf8', earlierBytes);
  const ended = new Promise((resolve) => child.once('error', resolve).once('exit', resolve));
  const failed = ended.then(() => {
    const last = logLineText(output().trim().split('\n').at(-1) ?? '');
    throw new Failure(exitCodes.error, `the replica's member has ended (see ${logFile}): ${last}`);
  });
  failed.catch(() => {}); // `stop` ends it too.
  return {
    failed,
    /**
     * Waits for a log line instead of the port, because another program may be listening on that
     * port.
     */
    serving: async (stop: AbortSignal): Promise<void> => {
      while (child.exitCode === null && !output().includes('ready to serve client requests'))
        await systemClock.after(startStepMs, stop);
      if (child.exitCode !== null) await failed;
    },
    stop: async (): Promise<void> => {
      child.kill('SIGTERM');
      await ended;
    },
  };
}

function logLineText(line: string): string {
  try {
    const { msg, error } = JSON.parse(line) as { msg?: string; error?: string };
    return error ?? msg ?? line;
  } catch {
    return line;
  }
}
