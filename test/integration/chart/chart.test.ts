import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, globSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse, parseAllDocuments, stringify } from 'yaml';
import { operatorRoles, permissionsOf, takeoverRules } from '../../../tools/chart-rights.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { assertGolden } from '../../support/text/golden.ts';
import { manifestProblems } from '../../support/text/shown-manifests.ts';

const chart = join(repositoryRoot, 'charts/etcd-operator');
const helm = helmProgram();
const skip = helm === undefined ? 'needs helm: put it on PATH or name it in HELM' : false;

test('the chart lints without a complaint', { skip }, () => {
  const text = run(['lint', '--strict', chart]);
  assert.match(text, /1 chart\(s\) linted, 0 chart\(s\) failed/);
});

test('the chart with its defaults renders these objects', { skip }, () => {
  assertGolden(join(chart, 'testdata/defaults.yaml'), withoutCrd(render([])));
});

test('a tag of digits is taken as text, also from a values file', { skip }, () => {
  for (const tag of ['0', '1', '20270101']) {
    // --set-json gives a float, as a values file and --reuse-values do.
    for (const flag of ['--set', '--set-json']) {
      const text = withoutCrd(render([flag, `image.tag=${tag}`]));
      assert.match(text, new RegExp(`image: "?ghcr.io/etcd-ts/etcd-ts:${tag}"?\n`));
    }
  }
  // It could have been 1.1 or 1.10.
  assert.throws(() => render(['--set-json', 'image.tag=1.10']), /image.tag/);
});

test('the labels are valid for any version that Flux or Helm gives the chart', { skip }, (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'chart-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const labelsFor = (version: string, appVersion: string) => {
    run(['package', chart, '--version', version, '--app-version', appVersion, '-d', folder]);
    const text = run(['template', 'one', join(folder, `etcd-operator-${version}.tgz`)]);
    const values = text.matchAll(/^ +(?:helm\.sh\/chart|app\.kubernetes\.io\/version): (.*)/gm);
    return [...new Set(Array.from(values, ([, value = '']) => parse(value) as unknown))];
  };
  assert.deepEqual(labelsFor('1.2.3+4fda46fd8c4e', 'v1.2.3+build/7'), [
    'v1.2.3_build_7',
    'etcd-operator-1.2.3_4fda46fd8c4e',
  ]);
  // The 63rd character of both labels would be a separator.
  const [long, longer] = [`1.2.3-${'a'.repeat(42)}`, 'b'.repeat(62)];
  assert.deepEqual(labelsFor(`${long}+1`, `${longer}.1`), [longer, `etcd-operator-${long}`]);
});

test('the chart for two namespaces asks for no right elsewhere', { skip }, () => {
  const values = [
    'watchNamespaces={a,b}',
    'rbac.readNodes=false',
    'replicas=1',
    'crds.install=false',
  ];
  const text = render(values.flatMap((value) => ['--set', value]));
  assert.doesNotMatch(text, /kind: ClusterRole/);
  assertGolden(join(chart, 'testdata/namespaced.yaml'), text);
});

test('rbac.takeover adds the rights that the manual lists, and no others', { skip }, () => {
  const roles = operatorRoles(withoutCrd(render(['--set', 'rbac.takeover=true'])));
  assert.deepEqual(
    permissionsOf(roles.flatMap(({ rules }) => rules)),
    new Set([...permissionsOf(), ...permissionsOf([...takeoverRules()])]),
  );
});

test('the chart installs the same CRDs and policies as crds/', { skip }, () => {
  const folder = join(repositoryRoot, 'crds');
  const written = readdirSync(folder).flatMap((name) =>
    documents(readFileSync(join(folder, name), 'utf8')),
  );
  const rendered = (...more: readonly string[]) =>
    documents(render(['--show-only', 'templates/crd.yaml', ...more]));
  assert.deepEqual(new Set(rendered()), new Set(written));
  assert.deepEqual(
    rendered('--set', 'crds.deletionProtection=false'),
    written.filter(({ kind }) => kind === 'CustomResourceDefinition'),
  );
});

test('the default requests can be changed or left out, and a wrong one is refused', {
  skip,
}, () => {
  const requests = (value: string) =>
    [...render(['--set', value]).matchAll(/_REQUEST\n +value: "(.*)"/g)].map(([, one]) => one);
  assert.deepEqual(requests('defaultMemberRequests.cpu=1'), ['1', '192Mi']);
  assert.deepEqual(requests('defaultMemberRequests.memory='), ['50m', '']);
  assert.deepEqual(requests('defaultMemberRequests=null'), []);
  assert.throws(() => requests('defaultMemberRequests.memory=1GB'), /defaultMemberRequests/);
});

test('on OpenShift the chart names no user ID, unless a value says otherwise', { skip }, () => {
  const onOpenShift = (...more: readonly string[]) =>
    withoutCrd(render(['--api-versions', 'security.openshift.io/v1', ...more]));
  assert.doesNotMatch(onOpenShift(), /runAsUser|runAsGroup/);
  assert.match(onOpenShift(), /--assigned-user-ids=true/);
  assert.match(onOpenShift('--set', 'assignedUserIds=false'), /runAsUser: 65532/);
  assert.match(onOpenShift('--set', 'podSecurityContext.runAsUser=7'), /runAsUser: 7/);
});

test("the operator's policy opens its own connections, and an empty list opens none", {
  skip,
}, () => {
  const policyWith = (values: object, ...more: readonly string[]) => {
    const set = ['--set-json', `networkPolicy=${JSON.stringify({ enabled: true, ...values })}`];
    return render([...set, ...more, '--show-only=templates/network-policy.yaml']);
  };
  const portsIn = (text: string) => {
    type Rules = readonly { ports: readonly { port: number }[] }[] | null;
    const { spec } = parse(text) as { spec: Record<'ingress' | 'egress', Rules> };
    const rules = [...(spec.ingress ?? []), ...(spec.egress ?? [])];
    return rules.map(({ ports }) => [...new Set(ports.map(({ port }) => port))].join()).join(' ');
  };
  assert.equal(portsIn(policyWith({})), '8080 2379,2380,2381 2382 443,6443 53,5353');
  const narrow = { metrics: [], dns: [], apiServer: [{ ports: [{ port: 8443 }] }] };
  assert.equal(portsIn(policyWith(narrow)), '2379,2380,2381 2382 8443');
  assert.doesNotMatch(policyWith(narrow, '--set=watchNamespaces={a}'), /Selector: \{\}/);
  assert.match(policyWith({}, '--set=rbac.takeover=true'), /podSelector: \{\}/);
  assert.throws(() => policyWith({ dns: [{ too: [] }] }), /too/);
  assert.doesNotMatch(render(['--set=networkPolicy=null']), /kind: NetworkPolicy/);
});

test('an unknown chart value is refused', { skip }, () => {
  assert.throws(() => render(['--set', 'replicaCount=3']), /replicaCount/);
});

test('the chart and the program have one version', () => {
  const { version, appVersion } = parse(readFileSync(join(chart, 'Chart.yaml'), 'utf8')) as {
    version: string;
    appVersion: string;
  };
  const program = JSON.parse(readFileSync(join(repositoryRoot, 'package.json'), 'utf8')) as {
    version: string;
  };
  assert.deepEqual([version, appVersion], [program.version, `v${program.version}`]);
});

test('Artifact Hub’s annotations list the CRDs, and a valid example', () => {
  const read = (...path: string[]) => parse(readFileSync(join(...path), 'utf8'));
  const { annotations } = read(chart, 'Chart.yaml');
  const listed = parse(annotations['artifacthub.io/crds']) as Record<string, string>[];
  const crds = globSync(join(repositoryRoot, 'crds/etcd-ts.dev_*.yaml')).map((path) => read(path));
  assert.deepEqual(
    listed.map(({ kind, version, name }) => [kind, version, name].join()).sort(),
    crds
      .map(({ spec, metadata }) => [spec.names.kind, spec.versions[0].name, metadata.name].join())
      .sort(),
  );
  const [example] = parse(annotations['artifacthub.io/crdsExamples']);
  assert.deepEqual(manifestProblems(stringify(example)), []);
});

function render(more: readonly string[]): string {
  return run(['template', 'etcd-operator', chart, '--namespace', 'etcd-system', ...more]);
}

function withoutCrd(text: string): string {
  return text
    .split(/^---$/m)
    .filter((part) => !/^kind: (CustomResourceDefinition|ValidatingAdmissionPolicy)/m.test(part))
    .join('---')
    .replace(/\n+$/, '\n');
}

function documents(text: string): Record<string, unknown>[] {
  return parseAllDocuments(text).map((one) => one.toJS() as Record<string, unknown>);
}

function run(args: readonly string[]): string {
  return execFileSync(helm ?? '', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
}

function helmProgram(): string | undefined {
  const named = process.env['HELM'];
  if (named !== undefined) return named;
  const folders = (process.env['PATH'] ?? '').split(':');
  return folders.map((folder) => join(folder, 'helm')).find((path) => existsSync(path));
}
