/** Holds the manual against the product. Links and names of files are checked by tidy.test.ts. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../test/support/processes/peers.ts';
import { commandProblems, shownCommands } from '../test/support/text/shown-commands.ts';
import { manifestProblems, shownManifests } from '../test/support/text/shown-manifests.ts';
import { anchorsOf } from './references.ts';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');
const find = (...patterns: string[]) => globSync(patterns, { cwd: repositoryRoot }).sort();
const forUsers = find('README.md', 'charts/*/README.md', 'docs/{.,start,guides,reference}/*.md');

test('every manifest in the manual and the examples fits its schema', () => {
  const shown = [
    ...forUsers.flatMap((path) => shownManifests(read(path)).map((yaml) => ({ path, yaml }))),
    ...find('examples/*.yaml').map((path) => ({ path, yaml: read(path) })),
  ];
  assert.ok(shown.length > 25, `only ${shown.length} manifests were found`);
  assert.deepEqual(
    shown.flatMap(({ path, yaml }) => manifestProblems(yaml).map((one) => `${path}: ${one}`)),
    [],
  );
});

test('a wrong field, value, kind or chart value in a page is found', () => {
  const fenced = (yaml: string): string => `\`\`\`yaml\n${yaml}\n\`\`\`\n`;
  const ours = 'apiVersion: etcd-ts.dev/v1alpha1';
  for (const [page, expected] of [
    [fenced('spec: { tls: { pear: {} } }'), /spec.tls.pear is not a field/],
    [fenced('spec: { etcdOptions: [--snapshot-cont=1] }'), /snapshot-cont/],
    [fenced('retention: { keep: all }'), /spec.retention.keep/],
    [fenced('metrics: { serviceMonitor: { enable: true } }'), /additional properties/],
    [fenced(`${ours}\nkind: EtcdUser\nspec: {}`), /spec.clusterRef is required/],
    [fenced(`${ours}\nkind: EtcdRestore`), /EtcdRestore is not a kind/],
    ['Write:\n\n    spec:\n      size: 10\n', /spec.size/],
    [`kubectl patch etcdcluster a -p '{"spec":{"hibernated":true}}'`, /hibernated is not a field/],
  ] as const) {
    assert.match(shownManifests(page).flatMap(manifestProblems).join(), expected);
  }
});

async function problemsOfCommands(page: string): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const line of shownCommands(page)) problems.push(...(await commandProblems(line)));
  return problems;
}

test('every command and flag in the manual is in the help of its program', async () => {
  const count = forUsers.flatMap((path) => shownCommands(read(path))).length;
  assert.ok(count > 150, `only ${count} commands were found`);
  const problems: string[] = [];
  for (const path of forUsers) {
    problems.push(...(await problemsOfCommands(read(path))).map((one) => `${path}: ${one}`));
  }
  assert.deepEqual(problems, []);
});

test('a wrong flag or command in a page is found', async () => {
  for (const [page, expected] of [
    ['Run:\n\n    bin/etcd-ts server --name a \\\n      --datadir d\n', /has no --datadir$/],
    ['```sh\netcd-ts backup list --latest /b\n```', /has no --latest$/],
    ['`kubectl exec a -- etcdctl --user "a:b c" put k v --prefix`', /has no --prefix$/],
    ['`kubectl etcd ctl main endpoint\nstatus -x`', /has no -x$/],
    ['`kubectl etcd status --follow`', /has no --follow$/],
    ['`etcd-ts db check DIR --repair`', /has no --repair$/],
    ['`etcdctl member replace ID`', /no such command$/],
    ['`etcd-ts restore`', /no such command$/],
  ] as const) {
    assert.match((await problemsOfCommands(page)).join(), expected);
  }
});

test('the index lists every page', () => {
  const index = read('docs/README.md');
  const pages = find('docs/{.,start,guides,reference,internals}/*.md').map((path) =>
    relative('docs', path),
  );
  assert.deepEqual(
    pages.filter((page) => !index.includes(`](${page})`)),
    ['README.md'],
  );
});

test('docs/adr/README.md lists every decision, and no number is used twice', () => {
  const index = read('docs/adr/README.md');
  const pages = find('docs/adr/0*.md').map((path) => relative('docs/adr', path));
  assert.deepEqual(
    pages.filter((page) => !index.includes(`](${page})`)),
    [],
  );
  assert.equal(new Set(pages.map((page) => page.slice(0, 4))).size, pages.length);
});

test('the addresses in released alerts, messages and charts still lead to their answers', () => {
  const alerts = `EtcdQuorumLost EtcdQuorumAtRisk EtcdMemberDown EtcdNoLeader
    EtcdFrequentElections EtcdMetricsMissing EtcdSlowDisk EtcdQuotaFilling
    EtcdQuotaAlmostFull EtcdQuotaExceeded EtcdMembersDiffer
    EtcdCertificateExpiring EtcdCertificatesNotReady EtcdBackupLate
    EtcdBackupsFailing EtcdNotFaultTolerant EtcdMemberFenced EtcdDataLossPossible
    EtcdOperationStalled EtcdOperationSlow EtcdOperatorAbsent EtcdBackupFailed
    EtcdBackupTooOld`;
  const anchors = anchorsOf(read('docs/monitoring.md'));
  assert.deepEqual(
    alerts.split(/\s+/).filter((alert) => !anchors.includes(alert.toLowerCase())),
    [],
  );
  // `etcd-ts db check` names this page.
  assert.match(read('docs/damaged-data.md'), /^# Damaged data$/m);
});
