import assert from 'node:assert/strict';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import type { V1Secret } from '@kubernetes/client-node';
import { clusterOf, startMs } from '../../test/support/operator/operator-fixtures.ts';
import {
  destination,
  healthy,
  main,
  quorumLoss,
  refuse,
  stalled,
  world,
} from '../../test/support/operator/plugin-world.ts';
import { backupOf, historyOf, scheduleWith } from '../../test/support/operator/stored-backups.ts';
import { readFlags } from '../command-line/read-flags.ts';
import { acceptLossAnnotation } from '../operator/api/cluster/recovery.ts';
import { resources } from '../operator/kubernetes-client/resources.ts';
import { founderHash } from '../operator/resources/founder-restore.ts';
import { memberLabels } from '../operator/resources/labels.ts';
import { type StoredObject, clusterOf as storedCluster } from './cluster.ts';
import { withArgumentSeparator } from './passed-arguments.ts';
import { readKubeconfig } from './without-kubectl.ts';

test('what loses data needs the typed name or --yes', async () => {
  for (const [line, name] of [
    ['restore --backup good', 'main'],
    ['recover', 'main'],
    ['replace main-1-0', 'main-1'],
  ]) {
    const { api, plugin } = world({}, { recovery: { quorumLoss } });
    assert.match(await plugin(`${line}`), /^1 In namespace db of lab.*confirm with --yes/s);
    assert.match(await plugin(`${line}`, 'y'), /^1 .*nothing was changed/s);
    assert.equal(api.writes.length, 0);
    assert.match(await plugin(`${line} --wait=false`, name), /^0 /);
    assert.match(await plugin(`${line} --wait=false --yes`), /^0 /);
    assert.equal(api.writes.length, 2);
  }
});

test('give-up runs a Job, and restarts only a pod whose restore has refused', async () => {
  const { api, put, plugin } = world();
  put('etcdBackupSchedule', 'nightly', { spec: scheduleWith([]).spec });
  const cluster = storedCluster((await api.get<StoredObject>(resources.etcdCluster, main)) ?? {});
  const member = (state: object) => {
    const status = { initContainerStatuses: [{ name: 'restore', state }] };
    put('pod', 'main-0-0', { status }, { labels: memberLabels(cluster, 'main-0') });
  };
  const job = (type: string, exitCode: number, message = '') => {
    const containerStatuses = [{ name: 'backup', state: { terminated: { exitCode, message } } }];
    put('pod', 'run', { status: { containerStatuses } }, { labels: { 'job-name': 'job' } });
    return put('job', 'job', { status: { conditions: [{ type, status: 'True' }] } });
  };
  const hasMember = async () =>
    (await api.get(resources.pod, { ...main, name: 'main-0-0' })) !== undefined;
  const create = mock.method(api, 'create', async () => job('Failed', 128, 'Error: no history'));
  assert.match(await plugin('give-up --history=2'), /^1 .*such as 0002ab3f/);
  assert.equal(create.mock.callCount(), 0);
  member({ terminated: { exitCode: 1, message: '{"refusal":"a fork","choices":[]}' } });
  assert.match(await plugin('give-up --history=0002ab3f'), /^1 Error: no history$/);
  assert.ok(await hasMember());
  create.mock.mockImplementation(async () => job('Complete', 0));
  assert.match(await plugin('give-up --history=0002AB3F --undo'), /^0 .*restore of main starts/s);
  assert.match(JSON.stringify(create.mock.calls[1]?.arguments), /"--history=0002ab3f","--undo"/);
  assert.ok(!(await hasMember()));
  member({ running: {} });
  assert.match(await plugin('give-up --history=0002ab3f'), /^0 $/);
  assert.ok(await hasMember());
});

test('reset-root stores the password first, tries each member, and can be repeated', async () => {
  const { api, put, plugin, exec } = world({ auth: { enabled: true } });
  assert.match(await plugin('reset-root'), /^1 .*nothing was changed: no member of main runs/);
  assert.equal(api.writes.length, 0);
  const cluster = storedCluster((await api.get<StoredObject>(resources.etcdCluster, main)) ?? {});
  for (const name of ['main-0', 'main-1'])
    put(
      'pod',
      `${name}-0`,
      { status: { phase: 'Running' } },
      { labels: memberLabels(cluster, name) },
    );
  for (const call of [0, 1, 2]) exec.mock.mockImplementationOnce(refuse(403), call);
  assert.match(await plugin('reset-root'), /^1 Created.*main-0-0: .*main-1-0: .*right to exec/s);
  assert.match(await plugin('reset-root'), /^0 root's password is now the one in Secret main-root/);
  const secret = await api.get<V1Secret>(resources.secret, { ...main, name: 'main-root' });
  const password = atob(secret?.data?.['password'] ?? '');
  assert.deepEqual(
    exec.mock.calls.map(({ arguments: [, words, input] }) => [words.join().includes(input), input]),
    Array(4).fill([false, password]),
  );
  put('secret', 'main-root', { data: { password: btoa('typed\n') } });
  assert.match(await plugin('reset-root'), /^1 .*has a line end/);
});

test('a request that cannot be met names the cause and writes nothing', async () => {
  const two = world();
  two.put('etcdCluster', 'other', {});
  for (const [line, cause, { api, plugin } = world()] of [
    ['hibernate', /several EtcdClusters; name one of main, other/, two],
    ['hibernate mian', /no EtcdCluster "mian", only main/],
    ['restart main-1', /names a cluster, not a member/],
    ['ctl gte a', /no EtcdCluster "gte", only main. Nor is it a command/],
    ['hibernate ', /no EtcdCluster ""/],
    ['hibernate main other', /usage: kubectl etcd hibernate/],
    ['stauts', /Did you mean this\?\s+status/],
    ['replace', /usage: .* MEMBER/],
    ['replace main -y', /no member "main", only main-0/],
    ['replace main-1 -y', /is fenced/, world({ fencedMembers: ['main-1'] })],
    ['replace main-1 -y', /without a quorum/, world({}, { leaderID: '' })],
    [
      'replace main-1 -y',
      /main-0 is still being/,
      world({}, {}, { 'etcd-ts.dev/replace-member': '1' }),
    ],
    ['replace-ca -y', /has no CA to replace/],
    ['replace-ca --peer -y', /spec.tls.peer is not set/, world({ tls: { client: {} } })],
    ['replace-ca -y', /none is issued yet/, world({ tls: {} })],
    ['move-leader main-1', /its pod is not ready/],
    ['restart', /is paused/, world({}, {}, { 'etcd-ts.dev/reconcile': 'disabled' })],
    [
      'ctl get a --context x',
      /kubectl etcd wake main -n db --context=x/,
      world({ hibernate: true }),
    ],
    ['recover -y', /offers no recovery/],
    ['restore -y', /give one of --backup/],
    ['restore -y --backup good --latest', /give one of --backup/],
    ['restore -y --backup=', /no EtcdBackup "", only good/],
    ['restore -y --latest', /has no EtcdBackupSchedule.* with --backup NAME/],
    ['rewind -y --prefix=/a/', /give one of --to-revision/],
    ['rewind -y --prefix=/a/ --latest --file=f', /give one of --to-revision/],
    ['rewind -y --backup good', /give --prefix/],
    ['rewind -y --prefix= --file=f', /give --prefix/],
    ['rewind -y --prefix=/a/ --to-revision=0', /revisions begin with 1/],
    ['rewind -y --file=f --history=0001abcd', /does not go with --file/],
    ['rewind -y --file=f', /no member of main is ready/],
    ['backup --to /tmp', /--to must be pvc/],
    ['backup --to azblob://backups', /needs --azure-account/],
    ['backup --to gs://backups --s3-secret keys', /--s3-secret needs --to s3:/],
  ] as const) {
    assert.match(await plugin(line), new RegExp(`^1 .*${cause.source}`, 's'));
    assert.deepEqual(api.writes, []);
  }
});

test('replace-ca names the CAs, waits for their removal and lists the Secrets to reload', async () => {
  const record = (id: string) => ({ version: 1, trusted: [id], withdrawn: [] });
  const status = {
    tlsAuthorities: { peer: record('p'), client: record('c') },
    conditions: [{ type: 'TLSReady', status: 'True', reason: 'Secured' }],
  };
  const { api, plugin, put } = world({ tls: {} }, status);
  const asked = async () =>
    (await api.get<StoredObject>(resources.etcdCluster, main))?.metadata?.annotations?.[
      'etcd-ts.dev/replace-ca'
    ];
  const user = { observedGeneration: 1, conditions: [], connectionSecret: 'main-app-connection' };
  put('etcdUser', 'app', { spec: { clusterRef: 'main' }, status: user });
  assert.match(await plugin('replace-ca'), /^1 .*confirm with --yes/s);
  assert.match(await plugin('replace-ca --peer -y --timeout=3s'), /^1 .*not done within/s);
  assert.equal(await asked(), 'p');
  assert.match(
    await plugin('replace-ca --client -y --wait=false'),
    /^0 .* main-client-tls\s+main-app-connection$/s,
  );
  assert.equal(await asked(), 'p,c');
});

test("status shows each prefix's usage, and no section without quotas", async () => {
  const prefixes = [
    {
      prefix: '/a/',
      mode: 'Enforce',
      sizeBytes: 2e8,
      usedBytes: 1.7e8,
      historyBytes: 5e8,
      isHistoryLimited: true,
    },
    { prefix: '/b\n', mode: 'Warn', sizeBytes: 1e6 },
  ];
  const shown = await world({}, { quotas: { prefixes } }).plugin('status');
  assert.match(shown, /\/a\/ +Enforce +191 MiB +162 MiB \(85%\) +477 MiB, refusing writes\n/);
  assert.match(shown, /\/b\\n +Warn +977 KiB +counting +-\n.*as the operator last saw/);
  assert.doesNotMatch(await world().plugin('status'), /Prefix quotas/);
});

test('status says that a rollback is coming', async () => {
  const update = { specHash: 'a', phase: 'Canary', members: [], message: 'it is rolled back by 9' };
  assert.match(await world({}, { update }).plugin('status'), /In progress\n.*rolled back by 9/);
});

test('a CA rotation needs attention only while applications must restart', async () => {
  const screenWith = (reason: string) => {
    const conditions = [{ type: 'TLSReady', status: 'True', reason, message: 'by noon' }];
    return world({ tls: {} }, { conditions }).plugin('status');
  };
  assert.match(await screenWith('RestartClients'), /Needs attention\n( .*\n)* +- by noon\n/);
  assert.doesNotMatch(await screenWith('AuthorityChanging'), /by noon/);
});

test('status names a move and a user that is not ready, and a planned wait only once', async () => {
  const storage = { storageClassName: 'fast', volumeSizeRequest: '8Gi', tooLarge: ['a'] };
  const { plugin, put } = world(
    {},
    {
      storage: { ...storage, otherClass: ['a', 'b'] },
      warnings: ['it waits'],
      conditions: [
        { type: 'Available', status: 'True' },
        { type: 'Progressing', status: 'False', reason: 'WaitingForWindow', message: 'it waits' },
      ],
    },
  );
  const conditions = [
    { ...healthy.conditions[0], type: 'Ready', status: 'False', message: 'its Secret is missing' },
  ];
  put('etcdUser', 'bob', {
    spec: { clusterRef: 'main' },
    status: { observedGeneration: 1, conditions },
  });
  const screen = await plugin('status');
  assert.match(screen, /Move to volumes of 8Gi in class fast: 2 of 3 to go/);
  assert.match(screen, /Needs attention.*EtcdUser bob: its Secret is missing/s);
  assert.equal(screen.match(/it waits/g)?.length, 1);
});

test('a cluster that forms needs attention only after a minute', async () => {
  for (const [ageMs, isListed] of [
    [59_000, false],
    [60_000, true],
  ] as const) {
    const lastTransitionTime = new Date(startMs - ageMs).toISOString();
    const forming = {
      type: 'Available',
      status: 'False',
      reason: 'NotFormed',
      message: 'it forms',
    };
    const { plugin } = world({}, { conditions: [{ ...forming, lastTransitionTime }] });
    assert.equal((await plugin('status')).includes('- it forms'), isListed);
  }
});

test('a status from before the request is not taken for its success', async () => {
  for (const line of [
    'restart',
    'hibernate',
    'replace main-1 -y',
    'restore --backup good -y',
    'backup',
  ]) {
    assert.match(
      await world().plugin(`${line} --timeout 3s`),
      /^1 .*not done within --timeout \(waiting for the operator/s,
    );
  }
});

test('a wait ends at a stall or a refusal, and outlasts a busy API server', async () => {
  const { api, plugin } = world({}, stalled('WriteRefused'));
  assert.match(await plugin('restart'), /^1 .*is stalled: it is broken/s);
  api.refuseGet = refuse(403);
  assert.equal(await plugin('wake'), '1 Error: answer 403');
  api.refuseGet = () => {
    api.refuseGet = undefined;
    refuse(503)();
  };
  assert.match(await plugin('wake'), /^0 .*answer 503\nmain is awake/);
});

test('members that wake are not reported as a lost quorum', async () => {
  const conditions = [
    { type: 'Progressing', status: 'True', reason: 'WaitingForQuorum', message: 'no quorum' },
    { type: 'Hibernated', status: 'False', reason: 'Waking', message: 'they are starting' },
  ];
  const { plugin } = world({}, { phase: 'Progressing', conditions, leaderID: '' });
  assert.match(await plugin('wake --timeout 2s'), /^1 +0s .* Waking: they are starting\n/);
});

test('a failed update ends only the waits that it holds up', async () => {
  for (const [reason, line, end] of [
    ['RolledBack', 'wake', /--timeout/],
    ['BackupFailed', 'restart', /--timeout/],
    ['RollbackBlocked', 'restore --backup good -y', /--timeout/],
    ['RollbackBlocked', 'restart', /is stalled/],
  ] as const) {
    const update = { phase: 'RolledBack', reason };
    const { plugin } = world({}, { ...stalled(reason), update, leaderID: '' });
    assert.match(await plugin(`${line} --timeout 15s`), end);
  }
});

test('a possible loss is shown and acknowledged during a hibernation', async () => {
  const conditions = [
    { type: 'DataLossPossible', status: 'True', reason: 'QuorumRecovered', message: 'lost' },
  ];
  const command = `kubectl annotate etcdcluster main ${acceptLossAnnotation}=code`;
  const remedies = [{ problem: 'lost', action: 'To acknowledge this', command }];
  const { api, plugin } = world(
    { hibernate: true },
    { phase: 'Hibernated', conditions, remedies, recovery: { dataLoss: quorumLoss } },
  );
  assert.match(await plugin('status'), /recover main --acknowledge.*etcd wake/s);
  assert.match(await plugin('recover --acknowledge --wait=false'), /^0 /);
  assert.equal(api.writes.length, 1);
});

test('recover lists the copies, and needs a flag for one that is older than a backup', async () => {
  const [time, restore] = ['2026-11-01T03:00:00Z', 'kubectl etcd restore -n db main --latest'];
  const copies = [
    { name: 'EtcdBackupSchedule nightly', revision: 27, time, restore },
    { name: 'main-1', revision: 7, time },
  ];
  const { api, plugin } = world({}, { recovery: { quorumLoss: { ...quorumLoss, copies } } });
  const refusal = await plugin('recover -y');
  assert.match(refusal, /^1 COPY .*\nEtcdBackupSchedule nightly +27 .* the newest\nmain-1 +7 /);
  assert.match(refusal, /To restore it: kubectl etcd restore .*--latest\n.* --from-older-copy /);
  assert.equal(api.writes.length, 0);
  assert.match(await plugin('recover -y --from-older-copy --wait=false'), /^0 /);
  const stored = await api.get<StoredObject>(resources.etcdCluster, main);
  assert.deepEqual(Object.values(stored?.metadata?.annotations ?? {}), ['abc-older']);
});

test('a restore keeps no field of an earlier one, and a failed trial withdraws it', async () => {
  const { plugin, put, specOf } = world(
    { restore: { replaces: 'a', backupRef: { name: 'old' } } },
    stalled('Restoring'),
  );
  put('etcdBackupSchedule', 'nightly', { spec: { clusterRef: 'main', template: { destination } } });
  assert.match(await plugin('restore --to-time noon -y'), /^1 .*a time with a zone/);
  await plugin('restore --to-revision 7 -y --wait=false');
  assert.deepEqual(await specOf(), { restore: { destination, toRevision: 7, replaces: 'c1' } });
  assert.match(
    await plugin('restore --backup good -y'),
    /^1 .*it is broken\nThe request is withdrawn/s,
  );
  assert.deepEqual(await specOf(), {});
});

test('restore --latest does not choose an empty successor over the earlier cluster', async () => {
  const { plugin, put, specOf } = world();
  const { spec, status } = scheduleWith([historyOf(1, 'c0', 90), historyOf(2, 'c1', 1)]);
  put('etcdBackupSchedule', 'nightly', { spec, status });
  assert.match(
    await plugin('restore --latest -y'),
    /^1 .*running cluster c1 began empty.*--history 0002abcd .*; --history 0001abcd for cluster c0 .*90/,
  );
  assert.deepEqual(await specOf(), {});
  for (const [flag, field] of [
    ['--history 0001ABCD', { history: '0001abcd' }],
    ['--cluster-id 00C0', { clusterID: 'c0' }],
  ] as const) {
    const said = await plugin(`restore --latest ${flag} -y --wait=false`);
    assert.match(said, /^0 .*go back to .* cluster c0 .*revision 90 of 2026-11-01T01:00:00Z/);
    const restore = { destination, latest: true, replaces: 'c1', ...field };
    assert.deepEqual(await specOf(), { restore });
  }
  assert.match(
    await plugin('restore --latest --cluster-id c1 -y --wait=false'),
    /^0 .*cluster c1 .*revision 1 of .*also have cluster c0 .*--latest --history 0001abcd/,
  );
});

test('status says whose range is restorable, and that there are others', async () => {
  const { plugin, put } = world();
  const earlier = historyOf(1, 'c0', 90);
  for (const [histories, told] of [
    [[earlier], /Restorable +only cluster c0, at any time/],
    [[earlier, historyOf(2, 'c1', 5)], /Restorable +any time .*T02:00:00Z, and 1 other range/],
  ] as const) {
    const { spec, status } = scheduleWith(histories);
    put('etcdBackupSchedule', 'nightly', { spec, status });
    assert.match(await plugin('status'), told);
  }
});

test('restore says what it takes, and what goes further, before it asks', async () => {
  const { plugin, put } = world();
  const own = historyOf(2, 'c1', 90);
  const { spec, status } = scheduleWith([historyOf(1, 'c0', 50, { isGivenUp: true }), own]);
  put('etcdBackupSchedule', 'nightly', { spec, status });
  const snapshot = backupOf('first', { ...own, revision: 60, time: '2026-11-01T01:30:00Z' });
  put('etcdBackup', 'first', { spec: snapshot.spec, status: snapshot.status });
  for (const [flags, told] of [
    [
      '--backup first',
      /cluster c1, revision 60 of 2026-11-01T01:30:00Z.*also have cluster c1 .*90/,
    ],
    ['--to-revision 70', /revision 70 \(between 2026-11-01T00:00:00Z and .*\) of cluster c1/],
    ['--to-time 2026-11-01T01:30:00Z', /01:30:00Z \(between revisions 1 and 90\) of cluster c1/],
    ['--to-time 2026-11-01T02:30+01', /02:30:00\+01:00 \(between revisions 1 and 90\)/],
    ['--latest', /cluster c1 .*revision 90 of 2026-11-01T02:00:00Z(?!.*also have)/],
  ] as const) {
    const said = await plugin(`restore ${flags}`, 'no');
    assert.match(said.split('Type "main"')[0] ?? '', told);
    assert.match(said, /nothing was changed/);
  }
  assert.match(await plugin('restore --backup first --history 0002abcd'), /^1 .*go with --latest/);
});

test('restore names the earlier cluster whose backups have the point', async () => {
  const { plugin, put } = world();
  const { spec, status } = scheduleWith([historyOf(1, 'c0', 90), historyOf(2, 'c1', 50)]);
  put('etcdBackupSchedule', 'nightly', { spec, status });
  const said = await plugin('restore --to-revision 70', 'no');
  assert.match(said, /only for cluster c0: add --cluster-id c0 /);
  assert.doesNotMatch(said, /--latest/);
  for (const flags of ['--to-revision 70 --cluster-id c0', '--to-revision 40', '--to-revision 99'])
    assert.doesNotMatch(await plugin(`restore ${flags}`, 'no'), /add --cluster-id/);
});

test('a restore is not over before its first member has had its last restart', async () => {
  for (const [isFounder, end] of [
    [true, /not done within/],
    [false, /main is restored/],
  ] as const) {
    const { plugin, api } = world();
    const { restore } = clusterOf({ restore: { replaces: 'c1', destination, name: 'a' } }).spec;
    const templateHash = founderHash('hash', isFounder ? restore : undefined);
    const members = healthy.members.map((member) => ({ ...member, templateHash }));
    const patch = api.mergePatch.bind(api);
    api.mergePatch = (resource, name) =>
      patch(resource, name, { status: { clusterID: 'c2', members } }, 'status');
    assert.match(await plugin('restore --backup good -y --timeout 2s'), end);
  }
});

test("a backup has its schedule's encryption, but not its retention", async () => {
  const { plugin, put, specOf } = world();
  const kept = { destination, encryption: { recipients: ['age1x'] } };
  put('etcdBackupSchedule', 'nightly', {
    spec: { clusterRef: 'main', template: { ...kept, retention: { keep: 1 } } },
  });
  await plugin('backup --name now --wait=false');
  assert.deepEqual(await specOf('etcdBackup', 'now'), { ...kept, clusterRef: 'main' });
});

test('a backup goes to the cloud that --to names', async () => {
  const { plugin, specOf } = world();
  const places = {
    's3://bbb/main --s3-secret keys --s3-region eu': { s3: { bucket: 'bbb', region: 'eu' } },
    'gs://bbb/main --gcs-secret keys': { gcs: { bucket: 'bbb' } },
    'azblob://bbb/main --azure-secret keys --azure-account etcd': {
      azure: { container: 'bbb', account: 'etcd' },
    },
  };
  for (const [at, [words, place]] of Object.entries(places).entries()) {
    await plugin(`backup --name b${at} --wait=false --to ${words}`);
    const destination = { ...place, prefix: 'main', secretRef: { name: 'keys' } };
    assert.deepEqual(await specOf('etcdBackup', `b${at}`), { destination, clusterRef: 'main' });
  }
});

test('status works without Secrets, doubts a status that the pods contradict, and escapes text', async () => {
  const members = healthy.members.map((one, at) => ({
    ...one,
    zone: 'west',
    raftIndex: 90,
    raftAppliedIndex: 90 - at * 7,
  }));
  const warningDetails = [{ reason: 'PassedOver', message: '\x1b[2J' }];
  const { plugin, api } = world({ auth: { enabled: true } }, { members, warningDetails });
  api.refuseGet = refuse(403);
  const screen = await plugin('status');
  assert.match(screen, /main-2\* +follower +Unhealthy +\S+ +west +\S+ +14 /);
  assert.match(
    screen,
    /^0 .*is stale.*main-2 have no ready pod.*\\u001b\[2J.*Not read\n {2}answer 403/s,
  );
});

test('a report holds no planted secret, wherever it is repeated', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'report-'));
  const env = [
    { name: 'A', value: 'PLANTED "env"' },
    { name: 'B', valueFrom: { secretKeyRef: { name: 'token', key: 'k' } } },
  ];
  const annotations = { 'example.com/note': 'PLANTED-note' };
  const etcdOptions = ['--discovery-password=PLANTED-option', '--snapshot-count=5000'];
  const spec = { etcdOptions, podTemplate: { metadata: { annotations }, spec: { env } } };
  const echo = JSON.stringify([
    'PLANTED "env"',
    'PLANTED-note PLANTED-token PLANTED-root',
    btoa('PLANTED-root'),
    'http://a:PLANTED@proxy',
  ]);
  const template = JSON.stringify({ env: [{ name: 'OLD', value: 'PLANTED-old' }] });
  const applied = {
    'kubectl.kubernetes.io/last-applied-configuration': '{"spec":"PLANTED"}',
    'etcd-ts.dev/template': template,
  };
  const { api, put, plugin } = world(
    spec,
    { lastGoodTemplate: { template }, warnings: [echo] },
    applied,
  );
  const httpGet = { httpHeaders: [{ name: 'Authorization', value: 'PLANTED-header' }] };
  const containers = [
    { name: 'etcd', env, args: etcdOptions },
    { name: 'side', args: ['PLANTED-arg'], livenessProbe: { httpGet } },
  ];
  const containerStatuses = containers.map(({ name }) => ({
    name,
    restartCount: 1,
    lastState: { terminated: { message: 'PLANTED-end' } },
  }));
  put(
    'pod',
    'main-0-0',
    { spec: { containers }, status: { containerStatuses } },
    { annotations, labels: { 'etcd-ts.dev/cluster': 'main' } },
  );
  put('secret', 'token', { data: { k: btoa('PLANTED-token\n') } });
  put('secret', 'main-root', { data: { password: btoa('PLANTED-root') } });
  put('event', 'ours', {
    involvedObject: { kind: 'Pod', name: 'main-0-0' },
    message: `happened ${echo}`,
  });
  put('event', 'foreign', {
    involvedObject: { kind: 'Pod', name: 'app' },
    message: 'PLANTED-foreign',
  });
  const audit = JSON.stringify({ logger: 'audit', keys: [{ key: '/sessions/PLANTED' }] });
  api.log = async (_, { container }) =>
    container === 'etcd' ? `${audit}\nlogged ${echo}` : 'PLANTED-side';
  const archive = async (name: string): Promise<string> => {
    assert.match(await plugin(`report -f ${folder.path}/${name}`), /^0 /);
    return gunzipSync(readFileSync(join(folder.path, name))).toString();
  };
  const text = await archive('a');
  assert.deepEqual(text.match(new RegExp(`.*(PLANTED|${btoa('PLANTE')}).*`, 'g')), null);
  for (const kept of [
    'logged',
    'happened',
    'etcd-previous.log',
    '--snapshot-count=5000',
    'Healthy, 3/3 members ready',
  ])
    assert.ok(text.includes(kept), kept);
  assert.match(await plugin(`report -f ${folder.path}/a`), /^1 .*already exists/s);
  api.refuseGet = refuse(403);
  assert.deepEqual((await archive('b')).match(/logged|Left out the logs/g), ['Left out the logs']);
});

test("etcdctl's words need no dashes", () => {
  for (const [typed, sorted] of [
    ['ctl get a --prefix -n db', 'ctl -n db -- get a --prefix'],
    ['-ndb ctl main -w json get a', 'ctl main -ndb -- -w json get a'],
    ['ctl put -- -n 1', 'ctl -- put -- -n 1'],
    ['ctl user del a', 'ctl -- user del a'],
    ['ctl user --namespace=db -- del a', 'ctl user --namespace=db -- del a'],
    ['top auth --once', 'top auth -- --once'],
  ] as const) {
    assert.equal(
      withArgumentSeparator(
        [{ name: 'namespace', short: 'n', type: 'text' }],
        typed.split(' '),
      ).join(' '),
      sorted,
    );
  }
});

test('without kubectl too, the first kubeconfig wins', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'kubeconfig-'));
  for (const file of ['a', 'b']) {
    const contexts = [file, 'both'].map((name) => ({
      name,
      context: { cluster: 'c', namespace: file },
    }));
    writeFileSync(join(folder.path, file), JSON.stringify({ 'current-context': file, contexts }));
  }
  const KUBECONFIG = ['missing', 'a', 'b'].map((name) => join(folder.path, name)).join(':');
  const known = ['namespace', 'context', 'kubeconfig', 'as'].map(
    (name) => ({ name, type: 'text' }) as const,
  );
  const namespace = (...argv: string[]) =>
    readKubeconfig(readFlags(known, argv).flags, { KUBECONFIG }).namespace;
  assert.deepEqual(
    [namespace(), namespace('--context=both'), namespace('--context=b')],
    ['a', 'a', 'b'],
  );
  assert.throws(() => namespace('--context=x'), /no context "x"/);
});

test('adopt asks for a plan, and confirms it only in the manifest that it prints', async () => {
  const { put, plugin, specOf } = world();
  assert.match(await plugin('adopt old'), /^1 .*no StatefulSet "old"/);
  put('statefulSet', 'old', { spec: { replicas: 5 } });
  put('deployment', 'kube-dns', { spec: { replicas: 2 } }, { namespace: 'kube-system' });
  assert.match(await plugin('adopt main old'), /^1 .*does not take old over/);
  assert.match(await plugin('adopt sts/old --wait=false'), /^0 /);
  const spec = { size: 5, bootstrap: { adopt: { statefulSetRef: { name: 'old' } } } };
  for (const [obstacles, answer] of [
    [['a learner'], /^1 Obstacles:\n {2}a learner\nWarning.*\nError/],
    [[], /^0 .*runs kube-dns.*confirm: "1e5".*volumeSizeRequest: 14Gi/s],
  ] as const) {
    assert.deepEqual(await specOf('etcdCluster', 'old-ts'), spec);
    const lists = { found: [], carriedOver: [], dropped: [], steps: [], whatNext: [], obstacles };
    const takeover = {
      phase: 'Planned',
      clusterID: '1e5',
      carriedSpec: { storageSpec: { volumeSizeRequest: '14Gi' } },
      ...lists,
    };
    put('etcdCluster', 'old-ts', { spec, status: { observedGeneration: 1, takeover } });
    assert.match(await plugin('adopt old'), answer);
  }
  assert.deepEqual(await specOf('etcdCluster', 'old-ts'), spec);
});

test('status says that a held takeover waits, with its commands', async () => {
  const lists = { found: [], carriedOver: [], dropped: [], steps: [], obstacles: [] };
  const takeover = { ...lists, phase: 'Held', whatNext: ['# To stay:', 'kubectl patch'] };
  const { plugin, api } = world({ auth: { enabled: true } }, { takeover });
  api.refuseGet = refuse(403);
  assert.match(
    await plugin('status'),
    /finish it or roll it back\n +# To stay:\n +kubectl patch\n/,
  );
});

test('status --watch shows each change of the operation and its queue once, and outlasts an outage', async () => {
  const { api, put, plugin } = world();
  const deadline = new Date(startMs + 600_000).toISOString();
  const operation = {
    kind: 'Replace',
    cause: 'Requested',
    member: 'main-1',
    successor: 'main-3',
    phase: 'Joining',
    deadline,
  };
  const queuedOperations = [{ kind: 'Move', cause: 'Storage', phase: 'Waiting' }];
  const { metadata } = (await api.get(resources.etcdCluster, main)) ?? {};
  const change = () =>
    put('etcdCluster', 'main', { status: { ...healthy, operation, queuedOperations } }, metadata);
  const finish = () => put('etcdCluster', 'main', { status: healthy }, metadata);
  const steps = [() => {}, () => {}, refuse(503), change, change, finish, refuse(403)];
  const get = api.get.bind(api);
  api.get = (resource, name) => {
    if (resource === resources.etcdCluster) steps.shift()?.();
    return get(resource, name);
  };
  const [first = '', second = '', third = '', fourth] = (await plugin('status main -w')).split(
    '\n--- ',
  );
  assert.doesNotMatch(first, /Operations/);
  assert.match(
    second,
    /now +Replace +Requested +main-1 +main-3 +Joining +\S+ \(in .*\n +queued +Move/,
  );
  assert.match(first, /Certificates/);
  assert.doesNotMatch(second, /Certificates/);
  assert.match(third, /: Healthy.*\n\nOperations\n {2}none\n/);
  assert.equal(fourth, undefined);
});

test('status names only a pod that exists', async () => {
  const members = healthy.members.map((one) => ({ ...one, phase: 'Pending', reason: 'refused' }));
  const { put, plugin } = world({}, { members });
  put(
    'pod',
    'main-1-0',
    {},
    { labels: { 'etcd-ts.dev/cluster': 'main', 'etcd-ts.dev/member': 'main-1' } },
  );
  assert.deepEqual((await plugin('status')).match(/describe pod \S+/g), ['describe pod main-1-0']);
});

test('status says to delete a dead node, and names members of an earlier release', async () => {
  const dead = {
    phase: 'Unhealthy',
    reason: 'its node is silent',
    node: 'b1',
    strandedSince: new Date(0).toISOString(),
  };
  const members = healthy.members.map((one, at) => (at === 1 ? { ...one, ...dead } : one));
  const withRelease = (release: string) => ({ ...healthy.lastGoodTemplate, release });
  const said = await world({}, { members, lastGoodTemplate: withRelease('0.9') }).plugin('status');
  assert.match(said, /permanently lost: kubectl delete node b1.*run a release before/s);
  const current = await world({}, { lastGoodTemplate: withRelease('0.10.0') }).plugin('status');
  assert.doesNotMatch(current, /delete node|a release before/);
});

test('wake tells of a rollback', async () => {
  assert.match(
    await world({}, stalled('RolledBack')).plugin('wake'),
    /is awake.*RolledBack.*it is broken/,
  );
});

test('a pending backup whose schedule was corrected says that it keeps the old settings', async () => {
  const { put, plugin } = world();
  const labels = { 'etcd-ts.dev/backup-schedule': 'nightly' };
  put('etcdBackup', 'nightly-first', { spec: { clusterRef: 'main', destination } }, { labels });
  const statusWith = (template: object) => {
    put('etcdBackupSchedule', 'nightly', {
      spec: { clusterRef: 'main', schedule: '0 3 * * *', template },
    });
    return plugin('status');
  };
  assert.match(await statusWith({ destination }), /nightly-first is Pending/);
  assert.match(
    await statusWith({ destination, resources: { limits: { memory: '1Gi' } } }),
    /nightly-first keeps the old settings.*kubectl delete etcdbackup nightly-first/,
  );
});

test("ctl names root's missing Secret, unless the command has a login of its own", async () => {
  const { put, plugin } = world({ auth: { enabled: true } });
  const warning = /Secret main-root is missing.*kubectl etcd reset-root main/;
  assert.match(await plugin('ctl user list'), warning);
  assert.doesNotMatch(await plugin('ctl user list --user=ann:secret'), warning);
  put('secret', 'main-root', { data: { password: btoa('secret') } });
  assert.doesNotMatch(await plugin('ctl user list'), warning);
});
