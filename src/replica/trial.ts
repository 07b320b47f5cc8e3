/** `etcd-ts replica try`: a seed, one local member and a follower, as one command. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../base/clock.ts';
import { CallError } from '../client/call-error.ts';
import { badArguments, exitCodes, Failure } from '../ctl/failure.ts';
import type { Call } from '../ctl/session/command.ts';
import { openReplica } from './connections.ts';
import { type Seeding, seed } from './seed.ts';
import type { Replica } from './sides.ts';

export type Trial = {
  readonly replica: Replica;
  /** The flags with which other commands reach it. */
  readonly flags: readonly string[];
  /** Rejects when the member ends by itself. */
  readonly failed: Promise<never>;
  stop(): Promise<void>;
};

const name = 'replica';
const startStepMs = 100;

/** Seeds only an empty folder, so that a second run goes on with the data of the first. */
export async function startTrial(call: Call, work: Seeding): Promise<Trial> {
  const { flags } = call;
  const dir = flags.text('dir');
  const { clientUrl, peerUrl } = urlsOf(flags.list('replica-endpoints'));
  const [dataDir, ownFile] = [join(dir, 'data'), join(dir, 'root-password')];
  const quotaBytes = flags.number('quota-backend-bytes');
  if (dir === '') throw badArguments('--dir is empty');
  if (existsSync(join(dataDir, 'member'))) work.say(`going on with the replica in ${dir}`);
  else {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const { login, tls } = await work.source.session.settings();
    // A client certificate names no user on a port without TLS.
    const needsPassword = login === undefined && tls !== undefined && clientUrl.startsWith('http:');
    if (needsPassword) writeFileSync(ownFile, randomBytes(18).toString('hex'), { mode: 0o600 });
    else rmSync(ownFile, { force: true }); // A failed seed may have left it.
    const rootPasswordFile = needsPassword ? ownFile : '';
    const member = { dataDir, walDir: '', name, peerUrls: peerUrl, token: '' };
    await seed(work, { ...member, quotaBytes, rootPasswordFile });
  }
  const member = startMember(join(dir, 'server.log'), [
    ...[`--name=${name}`, `--data-dir=${dataDir}`, `--quota-backend-bytes=${quotaBytes}`],
    ...[`--listen-client-urls=${clientUrl}`, `--advertise-client-urls=${clientUrl}`],
    ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
    ...(call.behindDashes ?? []),
  ]);
  const passwordFile = flags.text('replica-password-file') || (existsSync(ownFile) ? ownFile : '');
  try {
    await Promise.race([member.serving(work.stop), member.failed]);
    const replica = await openWhenLed(call, passwordFile, work.stop);
    const reaching = [
      ...(flags.isGiven('replica-endpoints') ? [`--replica-endpoints=${clientUrl}`] : []),
      ...(passwordFile === '' ? [] : [`--replica-password-file=${passwordFile}`]),
    ];
    return { ...member, replica, flags: reaching };
  } catch (error) {
    await member.stop();
    throw error;
  }
}

function urlsOf(endpoints: readonly string[]): { clientUrl: string; peerUrl: string } {
  const [given = ''] = endpoints;
  const url = URL.parse(given.includes('://') ? given : `http://${given}`);
  if (endpoints.length !== 1 || !url?.port || !url.protocol.startsWith('http'))
    throw badArguments('--replica-endpoints must be one URL with a port, to listen at');
  return { clientUrl: url.origin, peerUrl: `http://127.0.0.1:${Number(url.port) + 1}` };
}

async function openWhenLed(call: Call, passwordFile: string, stop: AbortSignal): Promise<Replica> {
  for (let triesLeft = 5; ; triesLeft -= 1) {
    try {
      return await openReplica(call, { passwordFile });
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
  // The ETCD_ variables of this shell may be those of a member of the source.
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
    /** Its port would not tell: another program may listen there. */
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
