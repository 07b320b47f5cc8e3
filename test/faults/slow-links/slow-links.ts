/**
 * One of three members is behind a slow link; see cases.ts. Go etcd runs each case too, and is not
 * judged. Settings: CASES (a pattern of the names), SERVERS, AT_ONCE (4), PUBLISH=1, KEEP_DATA=1.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { formatTable } from '../../bench/report.ts';
import type { ServerKind } from '../../support/processes/member-process.ts';
import { measuredBy, writeMarkedSection } from '../../support/text/marked-section.ts';
import { type Case, cases, limitSeconds, type Outcome, type Trial } from './cases.ts';

const { CASES = '', SERVERS = 'etcd-ts,etcd', AT_ONCE = '4', PUBLISH, KEEP_DATA } = process.env;
const kinds = SERVERS.split(',') as ServerKind[];
const chosen = cases.filter((one) => new RegExp(CASES).test(nameOf(one)));
const outcomes = new Map<string, Outcome>();
const ownNamespaces = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc'];

describe('a follower behind a slow link', { concurrency: Number(AT_ONCE) }, () => {
  after(report);
  for (const one of chosen) {
    for (const kind of kinds) {
      test(`${nameOf(one)}: ${kind}`, async (t) => {
        const outcome = await run(one, kind);
        outcomes.set(`${nameOf(one)} ${kind}`, outcome);
        const told = JSON.stringify(outcome);
        t.diagnostic(told);
        if (kind === 'etcd') return;
        assert.notEqual(outcome.seconds, null, `the follower has not caught up: ${told}`);
        assert.equal(outcome.elections, 0, `there was an election: ${told}`);
        assert.notEqual(outcome.quorum?.isLeaseAlive, false, `the lease was lost: ${told}`);
        assert.ok(outcome.wireRatio <= 1.2, `data was sent again: ${told}`);
      });
    }
  }
});

function nameOf({ story, megabytes, mbit, delayMs }: Case): string {
  return `${story}, ${megabytes} MB at ${mbit} Mbit/s${delayMs > 0 ? ` and ${delayMs} ms` : ''}`;
}

async function run(one: Case, kind: ServerKind): Promise<Outcome> {
  const folder = mkdtempSync(join(tmpdir(), `slow-link-${kind}-${one.story}-${one.mbit}-`));
  const trial: Trial = { ...one, kind, folder };
  const command = [process.execPath, join(import.meta.dirname, 'trial.ts'), JSON.stringify(trial)];
  try {
    const options = { timeout: 5 * limitSeconds * 1_000, killSignal: 'SIGKILL' } as const;
    const { stdout } = await promisify(execFile)(
      'unshare',
      [...ownNamespaces, ...command],
      options,
    );
    return JSON.parse(stdout.trimEnd().split('\n').at(-1) as string) as Outcome;
  } finally {
    if (KEEP_DATA !== '1') rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

function report(): void {
  const columns: Readonly<Record<string, (outcome: Outcome) => string>> = {
    'wire / data': ({ wireRatio }) => wireRatio.toFixed(2),
    elections: ({ elections }) => `${elections}`,
    seconds: ({ seconds }) => seconds?.toFixed(1) ?? `over ${limitSeconds}`,
    'slowest read, ms': ({ quorum }) =>
      quorum?.isLeaseAlive === false ? 'lease lost' : (quorum?.slowestReadMs.toFixed(0) ?? '-'),
  };
  const rows = chosen.map((one) => {
    const found = kinds.map((kind) => outcomes.get(`${nameOf(one)} ${kind}`));
    const cells = Object.values(columns).map((cell) =>
      found.map((outcome) => (outcome === undefined ? 'failed' : cell(outcome))).join('; '),
    );
    return [nameOf(one), ...cells];
  });
  const table = formatTable([kinds.join('; '), ...Object.keys(columns)], rows);
  console.log(table);
  if (PUBLISH !== '1') return;
  const by = measuredBy(`AT_ONCE=${AT_ONCE} .ci/run --long slow-links`);
  writeMarkedSection('docs/reference/timeouts.md', 'slow-links', `${by}\n\n${table}\n`);
}
