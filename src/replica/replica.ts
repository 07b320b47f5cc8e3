/**
 * The commands of `etcd-ts replica`. A replica is a cluster that is kept as a live copy of another
 * cluster, its source. The source may be any etcd, and the copy has the same revisions. The seed is
 * the first copy, made from a snapshot. The follower is the process that replays later changes. A
 * promotion makes the replica an ordinary cluster.
 */
import { clusterStateFlag, resultFileFlag } from '../backup/restore/member-start.ts';
import { runUntilStopped } from '../backup/work/run-until-stopped.ts';
import { systemClock } from '../base/clock.ts';
import { inShell } from '../base/text/in-shell.ts';
import { plural } from '../base/text/plural.ts';
import { printableLines } from '../base/text/printable.ts';
import { alignColumns } from '../base/text/table.ts';
import { readCommandLine } from '../command-line/command-line.ts';
import type { Flag } from '../command-line/flag-values.ts';
import { badArguments, exitCodes, Failure } from '../command-support/failure.ts';
import type { Call, Command } from '../command-support/session/command.ts';
import { type Environment, globalFlags } from '../command-support/session/global-flags.ts';
import { optionsOf } from '../command-support/session/options.ts';
import { runCommand } from '../command-support/session/run-command.ts';
import { processInput } from '../command-support/terminal/input.ts';
import { processOutput } from '../command-support/terminal/output.ts';
import { rootPasswordFlag } from '../etcd/db/root-password.ts';
import { removeAbandonedScratch } from '../etcd/storage/file-system/scratch-folder.ts';
import { sourceName, stopText } from '../proto/replica-text.ts';
import { check } from './check.ts';
import {
  openReplica,
  replicaFlags,
  sourceFlags,
  sourceFor,
  textFlag,
  waitForReplica,
} from './connections.ts';
import { Follower } from './follower.ts';
import { serveOperator } from './operator-follower.ts';
import {
  promoteForced,
  promotePlanned,
  promotionText,
  quietMsDefault,
  requireNoLoss,
} from './promote.ts';
import type { Seeding } from './seed.ts';
import { runSeed } from './seed-command.ts';
import { isRefusedBySource, Refusal, type Replica, type Sides } from './sides.ts';
import { statusOf, summaryLine } from './status.ts';
import { startTrial } from './trial.ts';
import { usersLeftText } from './users.ts';

const quotaFlag = (gib: number, about: string): Flag => ({
  name: 'quota-backend-bytes',
  type: 'integer',
  about,
  initial: String(gib * 2 ** 30),
});

const trial: Command = {
  name: 'try',
  usage: '[-- server flags]',
  about: 'Runs a replica on this machine, until it is stopped',
  details: `Seeds a replica, runs its member and follows the source, until it is stopped:

  etcd-ts replica try --endpoints=https://etcd.example:2379 --cacert=ca.crt --user=root

It changes no data of the source. The replica listens at --replica-endpoints, and for peers at the
next port. With --cert, it serves https there, and demands the certificate that it makes in --dir.
Run again, it goes on with the same data.`,
  flags: [
    textFlag('dir', "Folder for the replica's data and log", 'etcd-ts-replica'),
    quotaFlag(8, "The replica's quota"),
    ...replicaFlags,
  ],
  run: (call) => working(call, (work) => runTrial(call, work)),
};

const seeding: Command = {
  name: 'seed',
  about: "Makes the data directory of a replica's first member",
  details: `Makes the data directory of a replica's first member from a snapshot of the source:

  etcd-ts replica seed --endpoints=etcd.example:2379 --data-dir=/var/lib/etcd --name=r1 \\
    --initial-advertise-peer-urls=http://10.0.0.1:2380

Then start "etcd-ts server" on it and "etcd-ts replica follow", before the source compacts again.
Further members join as in any cluster. The snapshot needs room under TMPDIR.`,
  flags: [
    textFlag('data-dir', 'Where the data directory is made (default: NAME.etcd)'),
    textFlag('wal-dir', 'Where its log is made, if that is elsewhere'),
    textFlag('name', "The member's name", 'default'),
    textFlag('initial-advertise-peer-urls', "The member's peer URLs", 'http://localhost:2380'),
    textFlag('initial-cluster-token', 'Gives the ids, with the peer URLs (default: a random one)'),
    quotaFlag(2, 'The quota that the members will have; negative for none'),
    rootPasswordFlag,
    clusterStateFlag,
    resultFileFlag,
    textFlag('replaces', 'Refuse a source that is the cluster with this ID, or its replica'),
    {
      name: 'refuse-authentication',
      type: 'bool',
      about: 'Refuse a source that has authentication enabled',
    },
  ],
  run: (call) => runSeed(call, (run) => working(call, run)),
};

const follow: Command = {
  name: 'follow',
  about: "Replays the source's changes, until it is stopped",
  details: `Replays the source's changes on the replica, until it is stopped or the replica is
promoted. It keeps no data, so it can be killed at any time, and two can run at once. It exits with
1 once the replica has stopped for good.

With --listen-status or --status-file it serves the operator, and never exits by itself: it also
carries out planned promotions, and afterwards watches the source for writes.`,
  flags: [
    textFlag('listen-status', 'HOST:PORT at which /status answers'),
    textFlag('status-file', 'File that receives the same status'),
    ...replicaFlags,
  ],
  run: (call) =>
    working(call, async (work) => {
      if (call.flags.isGiven('listen-status') || call.flags.isGiven('status-file'))
        return await serveOperator(call, work);
      const replica = await waitForReplica(call, work);
      if (replica) await runFollower(await sidesOf(call, work, replica), call, 60_000);
    }),
};

const status: Command = {
  name: 'status',
  about: 'Shows the lag and the last verification',
  details: `Shows the replica's lag, its last verification and both stores' sizes. After a
promotion it shows the writes that the source has taken since. Exits with 1 if the replica does not
follow, or if there are such writes.`,
  flags: replicaFlags,
  run: (call) => working(call, (work) => runStatus(call, work)),
};

const acknowledgeFlag = textFlag(
  'acknowledge-users',
  "The fingerprint of the source's changed users, from the refusal",
);

const checking: Command = {
  name: 'check',
  about: 'Compares the replica with its source, before a switchover',
  details: `Compares the hashes of all keys, the TTLs of all leases, and the users, while clients
still use the source. A promotion within the next hour need not compare the hashes while the clients
are cut off. A Go member applies no writes while it hashes, so name one that does not lead.`,
  flags: [acknowledgeFlag, ...replicaFlags],
  run: (call) => working(call, (work) => runCheck(call, work)),
};

const promote: Command = {
  name: 'promote',
  about: 'Makes the replica an ordinary cluster',
  details: `Makes the replica an ordinary cluster. First run "etcd-ts replica check", and then cut
all clients off from the source. The command refuses unless the source takes no writes, and the
replica has all its changes. Then point the clients at the replica, and stop the source: nothing
else does.

With --force it needs neither the source nor a follower. Changes that have not arrived are lost, and
the revision is bumped so that clients list again. It refuses only if the source answers within two
seconds, and has changes that the replica lacks. Expiries of leases do not count.`,
  flags: [
    { name: 'force', type: 'bool', about: 'Promote without the source' },
    {
      name: 'accept-loss',
      type: 'bool',
      about: 'With --force, give up the writes that only the source has',
    },
    acknowledgeFlag,
    {
      name: 'quiet-period',
      type: 'duration',
      initial: `${quietMsDefault}ms`,
      about: 'How long the source must take no write',
    },
    ...replicaFlags,
  ],
  run: (call) => working(call, (work) => runPromote(call, work)),
};

const rootFlags = [...globalFlags, ...sourceFlags];

const root: Command = {
  name: 'etcd-ts replica',
  about: "Keeps a live copy of any etcd. etcdctl's flags and variables name that source",
  flags: rootFlags,
  commands: [
    trial,
    seeding,
    follow,
    status,
    checking,
    promote,
    {
      name: 'options',
      about: 'Prints the flags that every command takes',
      ...optionsOf(rootFlags),
    },
  ],
};

/** Returns the exit code. */
export async function runReplica(
  argv: readonly string[],
  environment: Environment,
): Promise<number> {
  const surroundings = { environment, output: processOutput, input: processInput };
  const parse = () => Promise.resolve(readCommandLine(root, argv));
  return await runCommand(parse, surroundings);
}

async function working(call: Call, run: (work: Seeding) => Promise<void>): Promise<void> {
  const [word] = call.args.slice(0, call.args.length - (call.behindDashes?.length ?? 0));
  if (word !== undefined) throw badArguments(`unexpected argument ${JSON.stringify(word)}`);
  const source = await sourceFor(call);
  await runUntilStopped(async (stop, progress) => {
    const say = (line: string): void => {
      progress.hide();
      call.session.output.complaint(printableLines(line));
    };
    await run({ source, clock: systemClock, stop, progress, say });
  });
}

/** Without --endpoints, the source's endpoints are those that `replica seed` has recorded. */
async function sidesOf(call: Call, work: Seeding, replica: Replica): Promise<Sides> {
  return { ...work, replica, source: await sourceFor(call, replica.record.sourceEndpoints) };
}

/**
 * Runs the follower, and prints its summary line when that has changed, at most every `everyMs`.
 * Throws once the replica has stopped following for good.
 */
async function runFollower(sides: Sides, { session }: Call, everyMs: number): Promise<void> {
  const { replica, clock, say } = sides;
  const follower = new Follower(sides);
  let shown = { line: '', atMs: Number.NEGATIVE_INFINITY };
  const stopShowing = clock.every(2_000, () => {
    const [line, atMs] = [summaryLine(replica, clock.wallMs()), clock.monotonicMs()];
    if (line === shown.line || atMs - shown.atMs < everyMs || follower.problem !== '') return;
    session.output.lines([line]);
    shown = { line, atMs };
  });
  await follower.run().finally(stopShowing);
  const { record } = replica;
  if (record.promotion !== undefined) say(`the replica was ${promotionText(record)}`);
  else if (record.stop !== undefined) throw new Refusal('Stopped', stopText(record.stop));
}

async function runTrial(call: Call, work: Seeding): Promise<void> {
  await removeAbandonedScratch();
  const started = await startTrial(call, work);
  const { replica, url, failed } = started;
  const follow = async (): Promise<void> => {
    if (!replica.hasEnded) {
      const [flags, tls] = [started.flags, started.tlsFlags].map((some) =>
        some.map((flag) => ` ${inShell(flag)}`).join(''),
      );
      work.say(`a replica of ${sourceName(replica.record)} serves at ${url}`);
      work.say(`  to read:   etcdctl --endpoints=${url}${tls} get --consistency=s --prefix ''`);
      work.say(`  to check:  etcd-ts replica status${flags}, with the source's credentials`);
    }
    // Keep the member running: its data stays readable after the replica has stopped, and it serves
    // after a promotion.
    await runFollower(await sidesOf(call, work, replica), call, 5_000).catch((error: unknown) => {
      if (!(error instanceof Refusal)) throw error;
      work.say(error.message);
    });
    if (work.stop.aborted) return;
    work.say(`the member serves at ${url} until Ctrl-C`);
    await new Promise((resolve) => work.stop.addEventListener('abort', resolve));
  };
  try {
    await Promise.race([follow(), failed]);
  } finally {
    await started.stop();
  }
}

async function runStatus(call: Call, work: Seeding): Promise<void> {
  const { form, output } = call.session;
  if (form !== 'simple' && form !== 'json')
    throw badArguments('status supports only "-w simple" and "-w json"');
  const replica = await openReplica(call, { serializable: true });
  const { rows, problems, notes, fields } = await statusOf(await sidesOf(call, work, replica));
  const findings = [...problems, ...notes].flatMap((one) => ['', `! ${one}`]);
  const lines = [...alignColumns(rows.map((row) => [...row])), ...findings].map(printableLines);
  output.lines(form === 'json' ? [JSON.stringify(fields)] : lines);
  if (problems.length > 0) throw new Failure(exitCodes.error, 'not healthy', false);
}

async function runCheck(call: Call, work: Seeding): Promise<void> {
  const sides = await sidesOf(call, work, await openReplica(call));
  const { revision, leases } = await check(sides, call.flags.text('acknowledge-users'));
  call.session.output.lines([
    `the replica equals its source at revision ${revision}, with ${plural(leases, 'lease')}`,
  ]);
  await sides.replica.refresh();
  for (const advice of sides.replica.record.flagAdvice) work.say(`Warning: ${advice}`);
  work.say('Within an hour, cut all clients off from the source, and promote.');
}

async function runPromote(call: Call, work: Seeding): Promise<void> {
  const { flags, session } = call;
  const [quietMs, isForced] = [flags.number('quiet-period'), flags.isOn('force')];
  if (quietMs < 0) throw badArguments('--quiet-period is negative');
  if (flags.isOn('accept-loss') && !isForced) throw badArguments('--accept-loss needs --force');
  const sides = await sidesOf(call, work, await openReplica(call));
  const { replica } = sides;
  const acknowledgedUsers = flags.text('acknowledge-users');
  const wasPromoted = replica.record.promotion !== undefined;
  if (isForced && !flags.isOn('accept-loss')) await requireNoLoss(sides).catch(adviseOnLoss);
  if (isForced) await promoteForced(sides);
  else await promotePlanned(sides, { quietMs, acknowledgedUsers }).catch(adviseOnSilence);
  const { record } = replica;
  session.output.lines([
    `the replica was ${wasPromoted ? 'already ' : ''}${promotionText(record)}`,
  ]);
  const users = record.promotion?.isForced ? usersLeftText(record) : undefined;
  if (users !== undefined) work.say(`Warning: ${users}`);
  work.say('Now point the clients at it, and stop the source.');
}

/**
 * Adds advice if the source did not answer. Here, only the source's failures have the exit code
 * `badConnection`.
 */
function adviseOnSilence(error: unknown): never {
  const isUnreached = error instanceof Failure && error.exitCode === exitCodes.badConnection;
  if (!isUnreached || isRefusedBySource(error)) throw error;
  const advice = 'Nothing was promoted. Only if the source is lost, add --force';
  throw new Failure(error.exitCode, `${error.message}. ${advice}`, true, error.cause);
}

function adviseOnLoss(error: unknown): never {
  if (!(error instanceof Refusal)) throw error;
  const advice =
    'To keep them, cut all clients off from the source, let a follower catch up, and promote ' +
    'without --force. To give them up, add --accept-loss';
  throw new Refusal(error.reason, `${error.message}. ${advice}`);
}
