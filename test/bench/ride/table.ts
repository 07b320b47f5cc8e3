/**
 * Runs the cases on both servers, and prints the expectations that fail on each. Only those of
 * etcd-ts decide the exit code. ROWS_ONLY and SERVERS_ONLY pick by key, and TRIALS repeats the
 * cases that the README quotes. With `--publish` the table goes into the documents.
 */
import { join } from 'node:path';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { measuredBy, writeMarkedSection } from '../../support/text/marked-section.ts';
import { writeOverview } from '../overview.ts';
import { pick } from '../pick.ts';
import { cases, type RideCase } from './cases.ts';
import { failuresBesideGo, failuresOf } from './expectations.ts';
import { formatFigures, type Row, type Trial } from './figures.ts';
import type { Outcome } from './outcome.ts';
import { runTrial } from './trial.ts';

const allServers: Readonly<Record<string, ServerKind>> = { 'etcd-ts': 'etcd-ts', go: 'etcd' };

const { ROWS_ONLY, SERVERS_ONLY, TRIALS = '1' } = process.env;
if (!/^[1-9]\d*$/.test(TRIALS)) throw new Error(`TRIALS is "${TRIALS}", and not a count`);
const servers = pick(allServers, SERVERS_ONLY);
const rows: Row[] = [];
const failed = new Map(servers.map(([server]) => [server, [] as string[]]));
for (const [key, rideCase] of pick(cases, ROWS_ONLY)) {
  const rounds: ReadonlyMap<string, Trial>[] = [];
  for (let count = 1; count <= (rideCase.isQuoted ? Number(TRIALS) : 1); count += 1) {
    const name = count === 1 ? key : `${key}-${count}`;
    const round = await runRound(name, rideCase);
    rounds.push(round);
    for (const [server, { failures }] of round)
      failed.get(server)?.push(...failures.map((one) => `${name}: ${one}`));
  }
  const byServer = servers.map(([server]) => rounds.flatMap((round) => round.get(server) ?? []));
  rows.push({ title: rideCase.title, byServer });
}

const text = `${measuredBy(`TRIALS=${TRIALS} make ride`)}\n\n${formatFigures(rows)}\n`;
console.log(`\n${text}`);
if (process.argv.includes('--publish')) {
  writeMarkedSection('docs/reference/benchmarks.md', 'ride', text);
  writeOverview();
}
// etcd-ts comes last, where a log's tail shows it.
for (const [server, failures] of [...failed].toReversed()) {
  console.log(`${server}: ${failures.length} expectations fail`);
  for (const failure of failures) console.log(`  ${failure}`);
}
process.exitCode = failed.get('etcd-ts')?.length ? 1 : 0;

/** One trial on each server. */
async function runRound(name: string, rideCase: RideCase): Promise<ReadonlyMap<string, Trial>> {
  const { title, expects, victim = 'leader' } = rideCase;
  const seen = new Map<string, readonly Outcome[]>();
  for (const [server, kind] of servers) {
    const logs = `.cache/ride/${name}-${server}`;
    console.log(`${process.uptime().toFixed(0)} s, ${server}: ${title}; logs in ${logs}`);
    seen.set(server, await runTrial(kind, rideCase, join(repositoryRoot, logs)));
  }
  const ofGo = seen.get('go');
  return new Map(
    [...seen].map(([server, outcomes]) => {
      const failures = [
        ...failuresOf(expects, victim, outcomes),
        ...(server === 'etcd-ts' && ofGo ? failuresBesideGo(outcomes, ofGo) : []),
      ];
      console.log(`  ${server}: ${failures.length} expectations fail`);
      return [server, { outcomes, failures }];
    }),
  );
}
