/** Gives etcd and etcd-ts the same command lines, variables and configuration files. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { flagUsage } from '../../../src/etcd/config/usage.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { brokenFiles, rows } from './flag-rows.ts';
import { type CommandLine, prepareFolder, verdictOfEtcd, verdictOfOurs } from './flags.ts';

const skip = missingPeers('etcd');
const together = 4;

function folderOf(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'flags-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  prepareFolder(folder, ['default', 'a', '']);
  return folder;
}

test('both accept and reject the same flags, with the same exit code and message', {
  skip,
}, async (t) => {
  const left = rows.values();
  const compare = async (folder: string): Promise<unknown[]> => {
    const differences: unknown[] = [];
    for (const line of left) {
      const [etcd, ours] = [await verdictOfEtcd(folder, line), verdictOfOurs(folder, line)];
      const isSame = etcd.exitCode === ours.exitCode && etcd.message === ours.message;
      if (!isSame) differences.push({ line, etcd, ours });
    }
    return differences;
  };
  const folders = Array.from({ length: together }, () => folderOf(t));
  assert.deepEqual((await Promise.all(folders.map(compare))).flat(), []);
});

test('invalid YAML is refused by both, each with its own reason', { skip }, async (t) => {
  const folder = folderOf(t);
  for (const text of brokenFiles) {
    const line: CommandLine = { argv: [], file: text };
    for (const verdict of [await verdictOfEtcd(folder, line), verdictOfOurs(folder, line)]) {
      assert.equal(verdict.exitCode, 1);
      assert.match(verdict.message, /^error converting YAML to JSON: yaml: /);
    }
  }
});

type Listed = { readonly group: string; readonly byDefault: string };

/** Parses help text: `Group:` lines, each followed by indented `--flag 'default'` lines. */
function listedIn(help: string): ReadonlyMap<string, Listed> {
  const listed = new Map<string, Listed>();
  let group = '';
  for (const line of help.split('\n')) {
    group = /^(\S.*):$/.exec(line)?.[1] ?? group;
    const flag = /^ {2}--([\w.-]+)(?: '?(.*?)'?)?(?: \(no effect\))?$/.exec(line);
    if (flag !== null) listed.set(flag[1] ?? '', { group, byDefault: flag[2] ?? '' });
  }
  return listed;
}

/** etcd's help still lists these v2 flags, although it no longer accepts them. */
const goneFromEtcd: ReadonlySet<string> = new Set(['discovery', 'discovery-proxy']);

/** Flags whose default etcd's help leaves out or writes in another way. */
const otherNotation: ReadonlySet<string> = new Set([
  'max-concurrent-streams',
  'backend-batch-interval',
  'memory-mlock',
  'enable-grpc-gateway',
  'bootstrap-defrag-threshold-megabytes',
  'compaction-sleep-interval',
  'downgrade-check-time',
  'snapshot-catchup-entries',
  'corrupt-check-time',
]);

/** Flags that etcd does not have; docs/reference/compatibility.md names them. */
const oursAlone = [
  'audit-log-path',
  'audit-log-maxsize',
  'audit-log-maxbackup',
  'hold-cluster-version',
  'store-check-interval',
  'fast-failover',
  'shutdown-delay',
  'readyz-timeout',
  'drain-when-unhealthy',
  'compare-members-time',
  'read-threads',
  'memory-controller',
  'prefix-quota-file',
  'force-new-cluster-once',
  'force-new-cluster-bump-from',
  'force-new-cluster-cut-log',
];

test('our help has every flag of etcd’s, in the same group, with the same default', {
  skip,
}, async () => {
  const { stdout } = await promisify(execFile)(peerProgram('etcd'), ['--help']);
  const [etcd, ours] = [listedIn(stdout), listedIn(flagUsage())];
  const wanted = [...etcd].filter(([name]) => !goneFromEtcd.has(name));
  const missing = wanted.filter(([name]) => !ours.has(name)).map(([name]) => name);
  assert.deepEqual(missing, []);
  assert.deepEqual(
    [...ours.keys()].filter((name) => !etcd.has(name)),
    oursAlone,
  );
  for (const [name, { group, byDefault }] of wanted) {
    const found = ours.get(name);
    if (found === undefined) continue;
    assert.equal(found.group, group, name);
    if (!otherNotation.has(name)) assert.equal(found.byDefault, byDefault, name);
  }
});
