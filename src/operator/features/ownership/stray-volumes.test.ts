import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1PersistentVolume } from '@kubernetes/client-node';
import { clusterOf } from '../../../../test/support/operator/operator-fixtures.ts';
import type { MemberData } from '../../../base/reports/member-data.ts';
import { annotationKeys, labelKeys } from '../../resources/labels.ts';
import { planStrayVolumes, type StrayVolumes } from './stray-volumes.ts';

const main = clusterOf({ size: 2 });
const hours = (count: number) => new Date(count * 3_600_000);
const claim = (name: string, labels = {}) => ({ metadata: { name, labels } });
const kept = (member: string) =>
  claim(`data-${member}-0`, {
    [labelKeys.cluster]: 'main',
    [labelKeys.member]: member,
    [labelKeys.clusterUid]: 'earlier',
  });

function volume(
  name: string,
  member: string,
  { made = 1, released = 9, policy = 'Retain', uid = 'gone' } = {},
): V1PersistentVolume {
  return {
    metadata: { name, creationTimestamp: hours(made) },
    spec: { claimRef: { name: `data-${member}-0`, uid }, persistentVolumeReclaimPolicy: policy },
    status: { lastPhaseTransitionTime: hours(released) },
  };
}

function planned(found: Partial<StrayVolumes>, cluster = main): string {
  const plan = planStrayVolumes(cluster, { claims: [], volumes: [], ...found });
  return plan?.kind === 'ask'
    ? (plan.blocker.remedies?.[0]?.command ?? '')
    : (plan?.kind ?? 'start');
}

const rows: readonly (readonly [string, Partial<StrayVolumes>, RegExp])[] = [
  [
    'a claim of any ordinal holds a new cluster',
    { claims: [claim('data-main-7-0-2')] },
    /label pvc -n db data-main-7-0-2 /,
  ],
  [
    'the claims of a cluster with a longer name do not',
    { claims: [claim('data-main-1-0-0')] },
    /start/,
  ],
  [
    'a claim that was set aside does not, nor its volume',
    {
      claims: [
        { ...claim('data-main-0-0', { [labelKeys.retained]: 'true' }), spec: { volumeName: 'a' } },
      ],
      volumes: [volume('a', 'main-0')],
    },
    /start/,
  ],
  [
    'a volume that is being reclaimed does not',
    { volumes: [volume('a', 'main-0', { policy: 'Delete' })] },
    /start/,
  ],
  [
    'a new volume that is reserved by hand does not',
    { volumes: [volume('a', 'main-0', { uid: '' })] },
    /start/,
  ],
  [
    'the advice frees every volume, and renames the older of two with one claim name',
    {
      volumes: [
        volume('replaced', 'main-0'),
        volume('a', 'main-0', { made: 2 }),
        volume('earlier', 'main-1', { released: 3 }),
      ],
    },
    /pv a earlier -p '[^']*null}}}' && kubectl patch pv replaced -p .*"data-main-0-0-2"/,
  ],
  [
    'a claim that cannot bind yet gets its volume freed first',
    {
      claims: [{ ...claim('data-main-0-0'), spec: { volumeName: 'a' } }],
      volumes: [volume('a', 'main-0')],
    },
    /patch pv a /,
  ],
  [
    'some of the claims are not enough',
    { claims: [kept('main-0')], volumes: [volume('b', 'main-1')] },
    /patch pv b /,
  ],
  [
    'a full set of claims is',
    { claims: [kept('main-0'), kept('main-2')], volumes: [volume('removed', 'main-1')] },
    /start/,
  ],
];

for (const [name, found, wanted] of rows) test(name, () => assert.match(planned(found), wanted));

test('a cluster in memory does not start beside kept claims', () => {
  const cluster = clusterOf({ storageSpec: { medium: 'Memory' } });
  assert.match(planned({ claims: [kept('main-0')] }, cluster), /delete etcdcluster/);
});

test('the annotation lets only the object that it names start empty', () => {
  const annotated = (value: string) => ({
    ...main,
    metadata: { ...main.metadata, annotations: { [annotationKeys.ignoreVolumes]: value } },
  });
  const found = { volumes: [volume('a', 'main-0')] };
  assert.equal(planned(found, annotated(main.metadata.uid)), 'start');
  assert.match(planned(found, annotated('earlier')), /patch pv/);
});

/** A claim that has been read. Members are numbered, and all that it lists vote. */
function read(name: string, member: number, voters: number[], more: Partial<MemberData> = {}) {
  const ids = { clusterID: 'c1', memberID: String(member), voters: voters.map(String) };
  const log = { term: 2, index: 100, revision: 90, writtenAt: hours(5).toISOString() };
  return withContents(name, { ...ids, learners: [], ...log, ...more });
}

function withContents(name: string, contents: object) {
  const annotations = { [annotationKeys.contents]: JSON.stringify(contents) };
  return { metadata: { name, labels: { [labelKeys.cluster]: 'main' }, annotations } };
}

/**
 * Carries out the plan's writes. Returns the claims to be adopted, or the commands that are
 * offered.
 */
function outcome(found: Partial<StrayVolumes>, cluster = main): readonly string[] {
  const claims = structuredClone([...(found.claims ?? [])]);
  for (;;) {
    const plan = planStrayVolumes(cluster, { volumes: [], ...found, claims });
    if (plan?.kind === 'ask')
      return (plan.blocker.remedies ?? []).map(({ command }) => command.replace(/.*dev\//, ''));
    if (plan === undefined) break;
    assert.ok(plan.kind === 'label');
    const { name, labels } = plan.claim.metadata ?? {};
    const { metadata = {} } = claims.find((one) => one.metadata?.name === name) ?? {};
    metadata.labels = { ...metadata.labels, ...labels };
  }
  return claims.flatMap(({ metadata: { name = '', labels = {} } = {} }) => {
    assert.notEqual(labelKeys.clusterUid in labels, labels[labelKeys.retained] === 'true');
    return labelKeys.clusterUid in labels ? name : [];
  });
}

const earlier = { index: 50, revision: 40, writtenAt: hours(2).toISOString() };
const beforeRestore = read('data-main-0-0', 7, [7], { ...earlier, clusterID: 'c0', term: 9 });
const restored = read('data-main-1-0', 1, [1]);
const choice = (names: string) => `adopt-volumes=uid-main:${names}`;

const readRows: readonly (readonly [string, Partial<StrayVolumes>, readonly string[]])[] = [
  [
    'volumes of two clusters start nothing, and the last written is listed first',
    { claims: [beforeRestore, restored] },
    [choice('data-main-1-0'), choice('data-main-0-0')],
  ],
  [
    'one cluster starts by itself, without its former members and an empty volume',
    {
      claims: [
        read('data-main-0-0', 0, [0, 1, 2], earlier),
        read('data-main-1-0', 1, [1, 2, 3], earlier),
        read('data-main-2-0', 2, [2, 3]),
        read('data-main-3-0', 3, [2, 3]),
        withContents('data-main-4-0', {}),
      ],
    },
    ['data-main-2-0', 'data-main-3-0'],
  ],
  [
    'a member that missed the last change of the membership still belongs',
    { claims: [read('data-main-0-0', 0, [0, 1], earlier), read('data-main-2-0', 2, [0, 2])] },
    ['data-main-0-0', 'data-main-2-0'],
  ],
  [
    'a quorum that a recovery has left behind is a second history of the same cluster ID',
    {
      claims: [
        read('data-main-0-0', 0, [0, 1, 2], earlier),
        read('data-main-1-0', 1, [1], { term: 3 }),
        read('data-main-2-0', 2, [0, 1, 2], earlier),
      ],
    },
    [choice('data-main-1-0'), choice('data-main-0-0,data-main-2-0')],
  ],
  [
    'a volume that cannot be read may be the newest, so a person decides',
    { claims: [restored, withContents('data-main-2-0', { why: 'damaged' })] },
    [choice('data-main-1-0')],
  ],
  [
    'so may one that is still released',
    { claims: [restored], volumes: [volume('a', 'main-2')] },
    [`kubectl patch pv a -p '{"spec":{"claimRef":{"uid":null}}}'`, choice('data-main-1-0')],
  ],
  [
    'if no pod can read the volumes, a person may still start on them',
    {
      claims: [withContents('data-main-0-0', { a: 1 }), withContents('data-main-1-0', { a: 1 })],
      delays: new Map(['data-main-0-0', 'data-main-1-0'].map((name) => [name, 'no image'])),
    },
    [choice('data-main-0-0,data-main-1-0')],
  ],
];

for (const [name, found, wanted] of readRows)
  test(name, () => assert.deepEqual(outcome(found), wanted));

test('claims without their labels, or of two EtcdClusters, are read before any is adopted', () => {
  const marked = (member: string) => claim(`data-${member}-0`, { [labelKeys.cluster]: 'main' });
  const other = claim('data-main-1-0', {
    ...kept('main-1').metadata.labels,
    [labelKeys.clusterUid]: 'x',
  });
  assert.equal(planned({ claims: [marked('main-0'), marked('main-1')] }), 'read');
  assert.equal(planned({ claims: [kept('main-0'), other] }), 'read');
});

test('a choice counts only for the object that it names, and with one claim for each member', () => {
  const claims = [beforeRestore, restored, read('data-main-0-0-2', 8, [1], earlier)];
  const answered = (value: string) => {
    const annotations = { [annotationKeys.adoptVolumes]: value };
    return outcome({ claims }, { ...main, metadata: { ...main.metadata, annotations } });
  };
  assert.deepEqual(answered('uid-main:data-main-0-0'), ['data-main-0-0']);
  for (const value of [
    'other:data-main-0-0',
    'uid-main:data-main-9-0',
    'uid-main:',
    'uid-main:data-main-0-0,data-main-0-0-2',
  ])
    assert.deepEqual(answered(value), outcome({ claims }));
});
