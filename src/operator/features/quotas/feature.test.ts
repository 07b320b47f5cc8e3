import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  type MemberOptions,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { formed, Passes, run } from '../../../../test/support/operator/reconcile-rows.ts';
import { inBytes, type PrefixUsage } from '../../api/cluster/quotas.ts';
import { conditionIn } from '../../api/conditions.ts';
import { apiVersion, clusterKind } from '../../api/etcd-cluster.ts';
import { parseEtcdCluster } from '../../api/parse.ts';
import { readEtcdRole } from '../../api/users/etcd-role.ts';
import type { ObservedAccess } from '../../core/observed/users.ts';
import type { ReconcileResult } from '../../core/pass.ts';
import { isWorthWriting } from '../../kubernetes/status-writer.ts';
import type { StoreContents } from '../maintenance/observed.ts';
import type { MemberQuotas } from './observed.ts';

const names = ['main-0', 'main-1', 'main-2'];
const all = (options: MemberOptions) => Object.fromEntries(names.map((name) => [name, options]));
const two = [
  { prefix: '/a/', size: '1k' },
  { prefix: '/b/', size: '1k' },
];

/** Members that have the declared quotas. The ConfigMap is left to simulation.seeds.test.ts. */
class Counting extends Passes {
  constructor(spec: object = {}, member: MemberOptions = {}) {
    super({ quotas: two, ...spec }, all(member));
    this.count(() => ({}));
  }

  count(
    of: (prefix: string, member: string) => Partial<PrefixUsage>,
    last: Partial<MemberQuotas> = {},
  ): this {
    const members = names.map((name) => {
      const usages = inBytes(this.cluster.spec.quotas).map((one) => ({
        ...one,
        usedBytes: 0,
        historyBytes: 0,
        ...of(one.prefix, name),
      }));
      return { name, usages, fileError: '', ...(name === 'main-2' && last) };
    });
    this.more = { ...this.more, quotas: { configMap: 'read', members } };
    return this;
  }
}

const ofA = (usage: Partial<PrefixUsage>) => (prefix: string) => (prefix === '/a/' ? usage : {});
const warned = ({ status }: ReconcileResult) =>
  (status.warningDetails ?? []).map(({ reason, message }) => `${reason}: ${message}`).join('\n');
const readyOf = ({ status }: ReconcileResult) => conditionIn(status, 'Ready')?.status;
const compactions = ({ actions }: ReconcileResult) =>
  actions.flatMap((one) => (one.kind === 'compact' ? one.revision : []));

const sizes = (...given: readonly string[]) => ({
  quotas: given.map((size, at) => ({ prefix: `/${at}/`, size })),
});

for (const [claim, passes, expected] of [
  ['a prefix below 80% is quiet', new Counting().count(ofA({ usedBytes: 799 })), /^$/],
  [
    'history does not count against the size',
    new Counting().count(ofA({ historyBytes: 9e6 })),
    /^$/,
  ],
  [
    'a prefix that is not counted is quiet',
    new Counting().count(ofA({ usedBytes: undefined })),
    /^$/,
  ],
  [
    'a prefix at 80% is nearly full',
    new Counting().count(ofA({ usedBytes: 800 })),
    /^PrefixNearlyFull: prefix "\/a\/" has reached 80% [^\n]*$/,
  ],
  [
    'a full prefix is named, and its neighbor is not',
    new Counting().count(ofA({ usedBytes: 1_000 })),
    /^PrefixFull: prefix "\/a\/" has reached the size in spec.quotas, so new keys are refused there$/,
  ],
  [
    'a full prefix in the mode Warn is not said to refuse',
    new Counting({ quotas: [{ ...two[0], mode: 'Warn' }] }).count(ofA({ usedBytes: 5_000 })),
    /^PrefixFull: .*the mode Warn refuses nothing$/,
  ],
  [
    'a prefix cannot forge a line',
    new Counting({ quotas: [{ prefix: '/a\n\u202e', size: 1 }] }).count(() => ({ usedBytes: 1 })),
    /^PrefixFull: prefix "\/a\\n\\u202e" has/,
  ],
  ['sizes of half the backend quota are quiet', new Counting(sizes('512Mi', '512Mi')), /^$/],
  [
    'larger sizes are reported',
    new Counting(sizes('512Mi', '1Gi')),
    /^QuotasOvercommitted: .* 1\.5 GiB, more than half of the backend quota of 2 GiB/,
  ],
  [
    'a store without a quota has room for any size',
    new Counting(sizes('9Ti'), { report: { dbSizeQuota: -1 } }),
    /^$/,
  ],
  [
    'a refused file is reported with its member',
    new Counting().count(() => ({}), { fileError: 'line 1\nis bad' }),
    /^QuotaFileRefused: main-2 refuses its quota file.*: line 1\\nis bad$/,
  ],
  [
    'an image without quotas is reported',
    new Counting().count(() => ({}), { usages: undefined }),
    /^QuotasNotApplied: spec.quotas has no effect on main-2, whose image/,
  ],
] as const) {
  test(`${claim}, and the cluster stays ready`, () => {
    passes.after(0);
    const result = passes.after(300);
    assert.match(warned(result), expected);
    assert.deepEqual([readyOf(result), result.status.phase], ['True', 'Healthy']);
  });
}

const manifestOf = (spec: object) => ({
  apiVersion,
  kind: clusterKind,
  spec,
  ...formed,
  metadata: { name: 'main', namespace: 'db', uid: 'uid-main' },
});
const nested = { quotas: [...two, { prefix: '/a/x/', size: 1 }] };

test('a file is refused for a broken rule, with the field', () => {
  const said = (spec: object) => {
    const parsed = parseEtcdCluster(manifestOf(spec));
    return parsed.kind === 'refused' ? parsed.problems.join() : '';
  };
  assert.match(said(nested), /^spec\.quotas\[2\]\.prefix "\/a\/x\/" lies inside "\/a\/"/);
  assert.match(said(sizes('200MB')), /^spec\.quotas\[0\]\.size is not a Kubernetes quantity/);
  assert.match(said(sizes('200m')), /^spec\.quotas\[0\]\.size must be from 1 byte/);
  assert.match(said(sizes(...Array<string>(1_001).fill('1'))), /has more than 1000 items/);
  assert.equal(said(sizes('0.5Gi')), '');
});

for (const [added, expected] of [
  ['/a/x/', ['/a/', '/b/']],
  ['/', ['/a/', '/b/']],
] as const) {
  test(`a stored quota for ${added} is left out with a warning, and the others are written`, () => {
    const quotas = [...two, { prefix: added, size: 1 }];
    const parsed = parseEtcdCluster(manifestOf({ quotas }), 'stored');
    assert.ok(parsed.kind === 'cluster');
    const { spec, warnings } = parsed.cluster;
    const plain = clusterOf({}, formed);
    const cluster = { ...plain, warnings, spec: { ...plain.spec, quotas: spec.quotas ?? [] } };
    const result = run(cluster, all({}), new Counting().more);
    assert.match(warned(result), new RegExp(`lies inside.*no quota for "${added}"\\. All`, 's'));
    const written = JSON.stringify(result.actions.filter(({ kind }) => kind === 'apply-object'));
    assert.deepEqual(written.match(/(?<=prefix\\": \\")[^\\]+/g), expected);
    assert.equal(readyOf(result), 'True');
  });
}

for (const [prefixes, reason] of [
  [['/t/blue/', '/t/blueberry/', '/t/red/'], undefined],
  [['/t/red/', '/t/red/events/'], undefined],
  [['/t/red'], undefined],
  [['/t/blue'], 'RoleCoversTenants'],
  [['/'], 'RoleCoversTenants'],
  [['/t/', '/t/blue/', '/t/blueberry/'], 'RoleCoversTenants'],
  [[''], 'EmptyRolePrefix'],
] as const) {
  test(`roles for [${prefixes.join(' ')}] give ${reason ?? 'no warning'}`, () => {
    const declared = ['/t/blue/', '/t/blueberry/', '/t/red/data/', '/t/red/events/'];
    const passes = new Counting({ quotas: declared.map((prefix) => ({ prefix, size: '1k' })) });
    const roles = prefixes.map((prefix, at) => {
      const spec = { clusterRef: 'main', permissions: [{ prefix, access: 'Read' }] };
      const stored = { metadata: { namespace: 'db', name: `r${at}`, uid: `r${at}` }, spec };
      return readEtcdRole(stored);
    });
    const access = { roles, users: [], hasAllUsers: true, passwords: new Map(), refusals: [] };
    passes.more = { ...passes.more, access: access as unknown as ObservedAccess };
    const reasons = passes.after(0).status.warningDetails?.map((one) => one.reason);
    assert.deepEqual(reasons, reason && [reason]);
  });
}

test("another's ConfigMap is reported and not written", () => {
  const passes = new Counting();
  passes.more = { quotas: { configMap: 'foreign', members: [] } };
  const result = passes.after(0);
  assert.match(warned(result), /^QuotasNotApplied: ConfigMap main-quotas does not belong/);
  assert.ok(!result.actions.some(({ kind }) => kind === 'apply-object'));
});

test('a member that lacks the quotas is reported only after a kubelet has had its time', () => {
  const passes = new Counting().count(() => ({}), { usages: [] });
  assert.deepEqual(passes.after(0).status.quotas?.pending?.members, ['main-2']);
  assert.equal(warned(passes.after(119)), '');
  assert.match(passes.after(1).status.warnings.join(), /not reached main-2 .*restarted-at=/);
  assert.equal(passes.count(() => ({})).after(1).status.quotas?.pending, undefined);
});

test('a member is pending for another prefix, size or mode, and not for another order', () => {
  const pendingIn = (passes: Passes) => passes.after(0).status.quotas?.pending?.members;
  for (const other of [{ prefix: '/c/' }, { sizeBytes: 999 }, { mode: 'Warn' }] as const)
    assert.deepEqual(pendingIn(new Counting().count(ofA(other))), names);
  const swapped = (prefix: string) => ({ prefix: prefix === '/a/' ? '/b/' : '/a/' });
  assert.equal(pendingIn(new Counting().count(swapped)), undefined);
});

test('of 1,000 long prefixes the status lists the fullest hundred, and one warning covers all', () => {
  const quotas = Array.from({ length: 1_000 }, (_, at) => ({
    prefix: `${1_000 + at}`.padEnd(256, 'x'),
    size: 1_000,
  }));
  const passes = new Counting({ quotas });
  const { status } = passes
    .count((prefix) => ({ usedBytes: Number.parseInt(prefix, 10) }))
    .after(0);
  const used = status.quotas?.prefixes.map(({ usedBytes }) => usedBytes);
  assert.deepEqual([used?.length, used?.[0], used?.at(-1)], [100, 1_900, 1_999]);
  assert.match(status.warnings.join('\n'), /^prefixes [^\n]* and 995 more have reached[^\n]*$/);
  assert.ok(JSON.stringify(status).length < 50_000);
});

test('puts cause neither a status write nor an event, but a crossed threshold does', () => {
  const passes = new Counting();
  const at = (usedBytes: number) => passes.count(ofA({ usedBytes })).after(1);
  const [first, grown, full] = [at(810), at(990), at(1_000)];
  const told = ({ actions }: ReconcileResult) =>
    actions.some((one) => one.kind === 'emit-event' && one.reason.startsWith('Prefix'));
  assert.deepEqual([first, grown, full].map(told), [true, false, true]);
  assert.equal(isWorthWriting(first.status, grown.status, 1_000), false);
  assert.equal(isWorthWriting(first.status, grown.status, 10_000), true);
  assert.equal(isWorthWriting(grown.status, full.status, 1_000), true);
});

const limitedOnOne = (prefix: string, member: string) =>
  prefix === '/a/' && member === 'main-1' ? { isHistoryLimited: true } : {};
const atRevision = (revision: number) => all({ report: { revision } });

test('limited history names one compaction while others write, and nothing compacts unasked', () => {
  const passes = new Counting().count(limitedOnOne);
  const results = [passes.after(0), passes.after(300, atRevision(90))];
  for (const result of results) {
    assert.match(result.status.warnings.join(), /^prefix "\/a\/" has filled .* -- compact 50$/);
    assert.deepEqual([compactions(result), readyOf(result)], [[], 'True']);
  }
  assert.match(passes.after(300).status.warnings.join(), /compact 90$/);
  assert.equal(warned(passes.count(() => ({})).after(1)), '');
});

test('Remediate compacts limited history once watchers have passed it, at most once a minute', () => {
  const passes = new Counting({ maintenance: { nospace: 'Remediate' } });
  assert.deepEqual(compactions(passes.count(ofA({ usedBytes: 2_000 })).after(0)), []);
  passes.count(limitedOnOne);
  const results = [0, 4, 1, 30, 25, 5].map((seconds, at) =>
    passes.after(seconds, atRevision(60 + at)),
  );
  assert.deepEqual(results.map(compactions), [[], [], [60], [], [], [64]]);
  assert.deepEqual(new Set(results.map(readyOf)), new Set(['True']));
});

function fullStoreAdvice(storeContents: StoreContents | undefined, hasQuotas: boolean): string {
  const report = { dbSizeInUse: 9_900, dbSizeQuota: 10_000, errors: ['memberID:1 alarm:NOSPACE'] };
  const passes = hasQuotas
    ? new Counting({}, { report }).count((prefix) => ({ usedBytes: prefix === '/b/' ? 9_000 : 20 }))
    : new Passes({}, all({ report }));
  passes.more = { ...passes.more, storeContents };
  return conditionIn(passes.after(0).status, 'Available')?.message ?? '';
}

test('a full store names its largest declared prefixes, and suggests top also without any', () => {
  assert.match(
    fullStoreAdvice(undefined, true),
    /prefixes: "\/b\/" \(8\.8 KiB live, 0 B of history\), "\/a\/"/,
  );
  assert.doesNotMatch(fullStoreAdvice(undefined, false), /prefixes/);
  for (const hasQuotas of [true, false])
    assert.match(fullStoreAdvice(undefined, hasQuotas), /kubectl etcd top -n db main/);
});

test('a full store suggests a compaction only if that may make room', () => {
  const suggests = (contents: StoreContents | undefined) =>
    fullStoreAdvice(contents, false).includes('-- compact 50');
  assert.equal(suggests({ kind: 'scanned', liveShare: 0.9 }), false);
  assert.equal(suggests({ kind: 'scanning' }), false);
  assert.equal(suggests({ kind: 'scanned', liveShare: 0.7 }), true);
  assert.equal(suggests(undefined), true);
});
