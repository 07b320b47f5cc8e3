/** `etcd-ts status`: a one-screen summary of a cluster's health, with advice on any problems. */

import { type Finding, prefixWarnings } from '../../base/reports/fullness.ts';
import { invocationCommand } from '../../base/system/invocation-command.ts';
import { humanBytes } from '../../base/text/human-bytes.ts';
import { printableLines } from '../../base/text/printable.ts';
import { alignColumns, columnWidths } from '../../base/text/table.ts';
import { readCommandLine } from '../../command-line/command-line.ts';
import {
  type ClusterView,
  lagOf,
  leaderOf,
  type MemberView,
  managedByUpAdvice,
  nameOf,
  notesOf,
  problemsOf,
} from '../../command-support/cluster/cluster-view.ts';
import { inspectCluster, inspectQuotas } from '../../command-support/cluster/inspect-cluster.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, Command } from '../../command-support/session/command.ts';
import { type Environment, globalFlags } from '../../command-support/session/global-flags.ts';
import {
  isClusterSpecified,
  maybeLocalCluster,
  type RunningCluster,
} from '../../command-support/session/local-cluster.ts';
import { runCommand } from '../../command-support/session/run-command.ts';
import { processInput } from '../../command-support/terminal/input.ts';
import { processOutput } from '../../command-support/terminal/output.ts';
import { mentions } from '../../proto/errors.ts';
import { formatId, stringifyBigJson } from '../../proto/ids.ts';
import { describeReplica } from '../../proto/replica-text.ts';

const command: Command = {
  name: 'etcd-ts status',
  about: 'Shows the health of a cluster',
  details: `Shows each member's role, version, health, lag in log entries and database size, then
any problems and what to do about them. One endpoint is enough to find all members. The default
is the cluster that "etcd-ts up" runs in this folder, or else 127.0.0.1:2379. Exits with 0 if the
cluster is healthy and 1 otherwise.`,
  flags: globalFlags,
  run: runStatusCommand,
};

/** Returns the exit code. */
export async function runStatus(
  argv: readonly string[],
  environment: Environment,
): Promise<number> {
  const surroundings = { environment, output: processOutput, input: processInput };
  return await runCommand(() => Promise.resolve(readCommandLine(command, argv)), surroundings);
}

async function runStatusCommand({ flags, session }: Call): Promise<void> {
  const { form, output } = session;
  if (form !== 'simple' && form !== 'json') {
    throw badArguments('status supports only "-w simple" and "-w json"');
  }
  const local = maybeLocalCluster();
  if (local?.kind === 'stopped' && !isClusterSpecified(flags)) {
    const what = `the cluster ${local.name} of this folder is stopped`;
    throw reportUnreachable(session, { what, next: `start it with "${local.start}"` });
  }
  const { endpoints } = await session.settings();
  const isMeant = (one: RunningCluster) =>
    !isClusterSpecified(flags) || endpoints.join() === one.endpoints.join();
  const up = local?.kind === 'running' && isMeant(local) ? local : undefined;
  const fromUp = up === undefined ? [] : notesFrom(up);
  // Do not fall back to the default endpoint, because it may lead to another cluster.
  if (up?.endpoints.length === 0) {
    const what = 'the cluster of this folder has no running member';
    throw reportUnreachable(session, asTyped({ what, next: managedByUpAdvice }), fromUp);
  }
  const seen = await inspectCluster(session, endpoints).catch((error: Error) => error);
  if (seen instanceof Error) {
    const what = `the cluster cannot be reached: ${seen.message}`;
    throw reportUnreachable(session, asTyped({ what, next: adviceFor(seen.message, up) }), fromUp);
  }
  const view = { ...seen, isManaged: up !== undefined };
  const role = view.replica && describeReplica(view.replica, Date.now());
  const ofRole = role === undefined ? [] : [roleFinding(role, view.isManaged)];
  const problems = [...problemsOf(view), ...(role?.isFollowing ? [] : ofRole)].map(asTyped);
  const ofQuotas = prefixWarnings(await inspectQuotas(session, view));
  const notes = [...(role?.isFollowing ? ofRole : []), ...notesOf(view), ...ofQuotas].map(asTyped);
  if (form === 'json') output.lines([json(view, problems, [...fromUp, ...notes])]);
  else {
    if (up?.unapplied?.length) output.lines(['The manifest is NOT fully applied: see below']);
    output.lines([...text(view, problems, notes), ...fromUp.flatMap(unwrappedLines)]);
    if (up?.client?.command !== undefined) output.lines(['', `To use it: ${up.client.command}`]);
  }
  if (problems.length > 0) throw new Failure(exitCodes.error, 'not healthy', false);
}

function roleFinding({ title, text }: ReturnType<typeof describeReplica>, isUp: boolean): Finding {
  const flags = isUp ? 'the flags that up prints for "replica check"' : '--replica-endpoints';
  const next = `"etcd-ts replica status" compares it with its source, given ${flags}`;
  return { what: printableLines(`${title}. ${text}`), next };
}

/**
 * What only `etcd-ts up`, which runs a local cluster from a manifest, knows: the parts of the
 * manifest that are not in effect, and what it is doing to the members.
 */
function notesFrom({ unapplied = [], progress }: RunningCluster): readonly Finding[] {
  const next = 'follow that message or fix the manifest, which is reloaded when it changes';
  const notes = unapplied.map((why) => ({ what: printableLines(why), next }));
  if (progress === undefined || unapplied.includes(progress)) return notes;
  const what = `up reports: ${printableLines(progress)}`;
  return [...notes, { what, next: 'its output has each step' }];
}

/** Prints why the cluster is unreachable and returns a failure that prints nothing more. */
function reportUnreachable(
  { form, output }: Call['session'],
  problem: Finding,
  fromUp: readonly Finding[] = [],
): Failure {
  const found = {
    healthy: false,
    problems: [problem],
    ...(fromUp.length > 0 && { notes: fromUp }),
  };
  if (form === 'json') output.lines([stringifyBigJson(found)]);
  else output.lines([...findingLines(problem), ...fromUp.flatMap(unwrappedLines)]);
  return new Failure(exitCodes.error, problem.what, false);
}

/** Replaces `etcd-ts` in the advice with the command that runs it from this folder. */
function asTyped({ what, next }: Finding): Finding {
  const program = invocationCommand(process, process.cwd()).join(' ');
  return { what, next: next.replaceAll('"etcd-ts ', `"${program} `) };
}

function adviceFor(message: string, up: RunningCluster | undefined): string {
  if (mentions(message, 'UserEmpty')) return 'log in with --user=NAME:PASSWORD';
  if (mentions(message, 'AuthFailed', 'NoPasswordUser')) return 'check the user name and password';
  if (up?.progress !== undefined) return managedByUpAdvice;
  if (/certificate|socket disconnected|TLS|SSL|ECONNRESET/i.test(message)) {
    return 'for a cluster with TLS give --cacert, and --cert and --key if it asks for them';
  }
  return 'check that the members are running, and that --endpoints is correct';
}

function* text(
  view: ClusterView,
  problems: readonly Finding[],
  notes: readonly Finding[],
): Iterable<string> {
  yield headline(view, problems);
  yield '';
  yield* table(view);
  for (const finding of [...problems, ...notes]) {
    yield '';
    yield* findingLines(finding);
  }
}

function headline(view: ClusterView, problems: readonly Finding[]): string {
  const serving = view.members.filter(({ status, error }) => status !== undefined && error === '');
  const leader = leaderOf(view);
  const state = problems.length === 0 ? 'healthy' : 'NOT healthy';
  const revision = Math.max(0, ...view.members.map((one) => one.status?.header?.revision ?? 0));
  return [
    `The ${view.replica ? 'replica' : 'cluster'} is ${state}: ${serving.length} of ${view.members.length} members serve`,
    leader === undefined ? 'none leads' : `${nameOf(leader)} leads`,
    `revision ${revision}`,
  ].join(', ');
}

const columnsMax = 80;
const titles = ['NAME', 'ROLE', 'VERSION', 'HEALTH', 'BEHIND', 'DB SIZE', 'IN USE'];

function table(view: ClusterView): string[] {
  // Sort numerically, so that m-2 comes before m-10.
  const { compare } = new Intl.Collator('en', { numeric: true });
  const members = view.members.toSorted((a, b) => compare(nameOf(a), nameOf(b)));
  const rows = [titles, ...members.map((member) => cells(view, member))];
  const [, ...others] = columnWidths(rows);
  const nameMax = columnsMax - others.reduce((sum, width) => sum + width + 2, 0);
  // Keep the end of a long name, which is where member names differ.
  const fitted = (name: string) =>
    name.length > nameMax ? `…${name.slice(name.length - nameMax + 1)}` : name;
  return alignColumns(rows.map(([name = '', ...rest]) => [fitted(name), ...rest]));
}

function cells(view: ClusterView, member: MemberView): string[] {
  const { status } = member;
  const behind = lagOf(view, member);
  return [
    nameOf(member),
    roleOf(member),
    status?.version ?? '-',
    healthOf(member),
    behind === undefined ? '-' : String(behind.entries),
    status === undefined ? '-' : humanBytes(status.dbSize),
    status === undefined ? '-' : humanBytes(status.dbSizeInUse),
  ];
}

function roleOf({ id, isLearner, status }: MemberView): string {
  if (isLearner) return 'learner';
  if (status === undefined) return '-';
  return status.leader === id ? 'leader' : 'follower';
}

function healthOf({ name, status, error, alarms }: MemberView): string {
  if (alarms.length > 0) return alarms.join(',');
  if (name === '') return 'not started';
  if (status === undefined) return 'unreachable';
  return error === '' ? 'healthy' : 'not serving';
}

function findingLines({ what, next }: Finding): string[] {
  return [...wrapped(`! ${what}`, '  '), ...wrapped(`  → ${next}`, '    ')];
}

/**
 * Like `findingLines`, but does not wrap the message. A message of `up` may end in a command to
 * copy, and that has no quotes by which `wrapped` would keep it on one line.
 */
function unwrappedLines({ what, next }: Finding): string[] {
  return ['', `! ${what}`, ...wrapped(`  → ${next}`, '    ')];
}

function wrapped(line: string, indent: string): string[] {
  const lines: string[] = [];
  for (const part of line.split('\n')) {
    let current = '';
    // A command to copy stays on one line.
    for (const word of part.match(/ *(?:"[^"]*"\S*|\S+)/g) ?? []) {
      if (current.length + word.length > columnsMax && current !== '') {
        lines.push(current);
        current = indent + word.trimStart();
      } else current += word;
    }
    lines.push(current);
  }
  return lines;
}

function json(view: ClusterView, problems: readonly Finding[], notes: readonly Finding[]): string {
  const leader = leaderOf(view);
  return stringifyBigJson({
    healthy: problems.length === 0,
    clusterId: formatId(view.clusterId),
    ...(view.replica && { replicaOf: formatId(view.replica.sourceId) }),
    leader: leader === undefined ? null : formatId(leader.id),
    members: view.members.map((member) => {
      const { id, name, endpoint, status, error, alarms } = member;
      const behind = lagOf(view, member);
      return {
        id: formatId(id),
        name,
        endpoint,
        role: roleOf(member) === '-' ? 'unknown' : roleOf(member),
        health: healthOf(member),
        alarms,
        ...(error === '' ? {} : { error }),
        ...(status === undefined
          ? {}
          : {
              version: status.version,
              revision: status.header?.revision ?? 0,
              raftIndex: status.raftIndex,
              entriesBehind: behind?.entries ?? 0,
              revisionsBehind: behind?.revisions ?? 0,
              dbSize: status.dbSize,
              dbSizeInUse: status.dbSizeInUse,
              dbSizeQuota: status.dbSizeQuota,
            }),
      };
    }),
    problems,
    notes,
  });
}
