/**
 * `kubectl etcd rewind` with a real member, real backups and a real export. The API server is in
 * memory, and a script stands in for `kubectl exec`, with only the variables of the Job's pod.
 */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import type { KubernetesObject, V1Job, V1PodStatus, V1Secret } from '@kubernetes/client-node';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { textOf } from '../../../src/base/text/go-text.ts';
import { Connection } from '../../../src/client/connection.ts';
import { execStream } from '../../../src/kubectl/kubectl-process.ts';
import { networkPolicy } from '../../../src/operator/features/network/network-policy.ts';
import { type Resource, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { memberLabels, selects } from '../../../src/operator/resources/labels.ts';
import type { TxnRequestInit } from '../../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import { destination, main, refuse, world } from '../../support/operator/plugin-world.ts';
import { scheduleWith } from '../../support/operator/stored-backups.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { patience } from './backup-commands.ts';
import { compact, txn } from './streamed-writes.ts';

const rewind = 'rewind --quiet-period=0 --timeout=1000h';
const inContainer = (state: object) =>
  ({ containerStatuses: [{ name: 'backup', state }] }) as V1PodStatus;

async function start(t: TestContext) {
  const db = new DbWorld(t);
  const member = await db.member('etcd-ts', 'data');
  await db.start(member);
  const client = new EtcdClient(member.endpoint);
  const before = process.cwd();
  fs.mkdirSync(db.path('home'));
  process.chdir(db.path('home'));
  t.after(() => {
    client.close();
    process.chdir(before);
  });
  const write = (values: Record<string, string>) =>
    txn(
      client,
      Object.entries(values).map(([key, value]) => ({
        requestPut: { key: Buffer.from(key), value: Buffer.from(value) },
      })),
    );
  const read = async (): Promise<string> => {
    const { kvs } = await client.range({ key: Buffer.from('/'), rangeEnd: Buffer.from('0') });
    return kvs.map(({ key, value }) => `${textOf(key)}=${textOf(value)}`).join(' ');
  };
  const revision = await write({ '/a/1': 'old-a', '/b/1': 'old-b' });
  const kubernetes = kubernetesWith(t, db, member.endpoint);
  const save = async (...flags: readonly string[]): Promise<string> => {
    const to = [`--endpoints=${member.endpoint}`, ...patience];
    await db.run('etcd-ts', 'backup', 'save', ...to, ...flags, db.path('backups/'));
    const file = fs.readdirSync(db.path('backups')).find((one) => one.includes('.snapshot'));
    return file?.replace(/\.snapshot.*/, '') ?? '';
  };
  const spoil = () => write({ '/a/1': 'new-a', '/a/2': 'new-a', '/b/1': 'new-b' });
  return { ...kubernetes, db, client, revision, read, write, save, spoil };
}

/** Gives each Job a pod with the status `node.pod`, and runs what is executed in it. */
function kubernetesWith(t: TestContext, db: DbWorld, endpoint: string) {
  const kubernetes = world();
  const { api, put, pods, hooks } = kubernetes;
  const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
  const spec = { containers: [{ name: 'etcd', image: 'image' }] };
  put('pod', 'main-0-0', { spec, status }, { labels: memberLabels(clusterOf({}), 'main-0') });
  const node = { pod: inContainer({ running: {} }), jobs: [] as V1Job[], received: '' };
  const create = api.create.bind(api);
  t.mock.method(api, 'create', async (resource: Resource, object: KubernetesObject) => {
    if (resource !== resources.job) return await create(resource, object);
    node.jobs.push(object);
    return await create(resource, { ...object, metadata: { ...object.metadata, name: 'job' } });
  });
  hooks.onWait = async () => {
    const { spec } = node.jobs.at(-1)?.spec?.template ?? {};
    put('pod', 'run', { spec, status: node.pod }, { labels: { 'job-name': 'job' } });
    await setTimeout(1);
  };
  const program = db.path('kubectl');
  fs.writeFileSync(program, '#!/bin/sh\nshift; exec "$@"\n', { mode: 0o700 });
  const exec: typeof pods.execStream = async function* (_pod, command, options) {
    const environment: Record<string, string> = { PATH: `${dirname(etcdTs)}:/usr/bin:/bin` };
    const [container] = node.jobs.at(-1)?.spec?.template.spec?.containers ?? [];
    for (const { name, value = '', valueFrom } of container?.env ?? []) {
      const { name: secret = '', key = '' } = valueFrom?.secretKeyRef ?? {};
      const { data } = (api.objects.get(`/api/v1/namespaces/db/secrets/${secret}`) ??
        {}) as V1Secret;
      environment[name] = valueFrom ? atob(data?.[key] ?? '') : value;
    }
    const words = command.map((word) => word.replace('=/backups/', `=${db.path('backups/')}`));
    const kubectl = { program, flags: [], environment, isInteractive: false };
    for await (const chunk of execStream(kubectl, words, options)) {
      node.received += Buffer.from(chunk).toString();
      yield chunk;
    }
  };
  Object.assign(pods, { forward: async () => endpoint.replace('http://', ''), execStream: exec });
  const job = () => api.get<V1Job>(resources.job, { ...main, name: 'job' });
  return { ...kubernetes, node, job };
}

const spoiled = '/a/1=new-a /a/2=new-a /b/1=new-b';
const rewound = '/a/1=old-a /b/1=new-b';

/** The arguments of the command that the output offers. */
function undoIn(output: string): string {
  const [, words] = /To undo it: kubectl etcd (rewind main -n db .*)/.exec(output) ?? [];
  return `${words ?? assert.fail(output)} --quiet-period=0 --yes`;
}

test('a revision comes from the cluster, and the printed command undoes the rewind', async (t) => {
  const { plugin, api, revision, read, spoil } = await start(t);
  await spoil();
  const line = `${rewind} --prefix=/a/ --to-revision=${revision}`;
  assert.match(await plugin(`${line} --dry-run`), /^0 Rewinding "\/a\/"/);
  assert.match(await plugin(line), /^1 .*give --yes/s);
  assert.deepEqual([await read(), fs.readdirSync('.')], [spoiled, []]);

  const output = await plugin(`${line} --yes`);
  assert.equal(await read(), rewound, output);
  const [file = '', ...more] = fs.readdirSync('.');
  assert.match(file, /^undo-main-a-[\da-f]{6}-1\.jsonl$/);
  assert.deepEqual([more, fs.statSync(file).mode & 0o777], [[], 0o600]);
  assert.match(await plugin(undoIn(output)), /^0 /);
  assert.equal(await read(), spoiled);

  assert.match(await plugin(`${line} --yes`), /^0 .*--file=\S+-2\.jsonl /s);
  assert.deepEqual(api.writes, []);
});

test('from encrypted backups only the prefix arrives, and undoing needs no key of theirs', async (t) => {
  const { plugin, api, put, node, job, client, revision, read, save, spoil } = await start(t);
  const identity = await generateIdentity();
  const recipient = await identityToRecipient(identity);
  const encryption = { recipients: [recipient] };
  const name = await save(`--encrypt-to=${recipient}`);
  const spec = { clusterRef: 'main', destination, encryption, serviceAccountName: 'saver' };
  put('etcdBackup', 'good', { spec, status: { phase: 'Completed', name, encrypted: true } });
  put('secret', 'age', { data: { identity: btoa(identity) } });
  await compact(client, await spoil());
  const secretsRead = new Set<string>();
  api.refuseGet = (kind, one) => void (kind === resources.secret && secretsRead.add(one.name));
  const line = `${rewind} --prefix=/a/ --yes`;
  assert.match(await plugin(`${line} --backup=good --dry-run`), /^1 .*give --identity-secret/);
  assert.deepEqual(
    [...api.objects.keys()].filter((key) => /undo|jobs/.test(key)),
    [],
  );

  // A key of the user's, or none, needs no Secret.
  for (const flag of ['--unencrypted', `--encrypt-to=${recipient}`])
    assert.match(await plugin(`${line} --to-revision=3 ${flag}`), /^0 .*nothing to change/s);
  assert.deepEqual([...secretsRead], []);

  const output = await plugin(`${line} --backup=good --identity-secret=age`);
  assert.equal(await read(), rewound, output);
  assert.match(node.received, /old-a/);
  assert.doesNotMatch(node.received + output, /\/b\/|AGE-SECRET/);
  assert.doesNotMatch(JSON.stringify([node.jobs, [...api.objects.values()]]), /old-a|new-a/);
  assert.deepEqual([...secretsRead], ['main-undo-key']);
  assert.equal(await job(), undefined);
  const { metadata, spec: pod } = node.jobs[0]?.spec?.template ?? {};
  assert.deepEqual([pod?.serviceAccountName, pod?.containers[0]?.command?.[0]], ['saver', 'sleep']);
  const isSelected = (pods: 'backups' | 'members') =>
    selects(
      networkPolicy(clusterOf({}), 'ops', pods).spec?.podSelector?.matchLabels,
      metadata?.labels,
    );
  assert.deepEqual([isSelected('backups'), isSelected('members')], [true, false]);

  const [file = ''] = fs.readdirSync('.');
  assert.match(fs.readFileSync(file, 'latin1'), /^age-encryption/);
  assert.match(await plugin(undoIn(output)), /^0 /);
  assert.deepEqual([await read(), node.jobs.length], [spoiled, 1]);

  const { header } = await client.range({ key: Buffer.from('/') });
  const cluster = `--cluster-id=${header?.clusterId.toString(16)}`;
  put('etcdBackupSchedule', 'nightly', {
    spec: scheduleWith([], { template: { encryption } }).spec,
  });
  const compacted = `${line} --to-revision=${revision} --identity-secret=age`;
  // The status has another cluster ID than the member.
  assert.match(
    await plugin(compacted),
    /^1 Revision 2 is compacted.*Job job: Error: .*c1.*failed/s,
  );
  assert.deepEqual([await read(), await job()], [spoiled, undefined]);
  assert.match(await plugin(`${compacted} ${cluster}`), /^0 /);
  assert.equal(await read(), rewound);
});

test('the same command finishes an interrupted rewind, with its undo file and no Job', async (t) => {
  const { plugin, put, node, read, save, spoil } = await start(t);
  const spec = { clusterRef: 'main', destination };
  put('etcdBackup', 'good', { spec, status: { phase: 'Completed', name: await save() } });
  await spoil();
  const { call } = Connection.prototype;
  const failingPuts = function (this: Connection, ...args: Parameters<typeof call>) {
    const isPut = (args[1] as TxnRequestInit).success?.some(({ requestPut }) => requestPut);
    return isPut ? Promise.reject(new Error('the tunnel is gone')) : call.apply(this, args);
  };
  const losing = t.mock.method(Connection.prototype, 'call', failingPuts);
  const line = `${rewind} --prefix=/a/ --backup=good --yes`;
  assert.match(await plugin(line), /^1 .*not finished.*the tunnel is gone/s);
  assert.equal(await read(), '/a/1=new-a /b/1=new-b');
  losing.mock.restore();
  const output = await plugin(line);
  assert.deepEqual([await read(), node.jobs.length, fs.readdirSync('.').length], [rewound, 1, 1]);
  assert.match(await plugin(undoIn(output)), /^0 /);
  assert.equal(await read(), spoiled);
});

test('a Job that waits or fails says why, stays ahead of its deadline, and is deleted', async (t) => {
  const { plugin, api, put, node, job, hooks, pods, read, spoil } = await start(t);
  await spoil();
  const line = `${rewind} --prefix=/a/ --backup=good --yes --timeout=5m`;
  assert.match(await plugin(line), /^1 .*does not know the name of its file/);
  const spec = { clusterRef: 'main', destination, resources: { limits: { memory: '9Mi' } } };
  put('etcdBackup', 'good', { spec, status: { phase: 'Completed', name: 'x' } });
  assert.match(await plugin(`${line} --prefix=/\udcff/`), /^1 .*must be UTF-8/);
  const fails = async (cause: RegExp, shown = /^/): Promise<void> => {
    api.remove(resources.pod, { ...main, name: 'run' });
    const output = await plugin(line);
    assert.match(output, new RegExp(`^1 .*nothing was written: .*${cause.source}`, 's'));
    assert.match(output, shown);
    assert.deepEqual([await read(), await job(), fs.readdirSync('.')], [spoiled, undefined, []]);
  };

  const { onWait } = hooks;
  const ahead: number[] = [];
  hooks.onWait = async (ms) => {
    ahead.push(((await job())?.spec?.activeDeadlineSeconds ?? 0) - ahead.length);
    await onWait(ms);
  };
  node.pod = inContainer({ waiting: { reason: 'ErrImagePull', message: 'no such image' } });
  await fails(/not done within --timeout .*no such image/, / 281s {2}waiting for its pod: no such/);
  assert.deepEqual([ahead.length, Math.min(...ahead), Math.max(...ahead)], [300, 101, 120]);
  assert.equal(node.jobs[0]?.spec?.ttlSecondsAfterFinished, 60);
  // Only the command's own handler gets the Ctrl-C, because the fixture's would end this process.
  hooks.onWait = async () => process.listeners('SIGINT').at(-1)?.('SIGINT');
  assert.match(await plugin(line), /^1 .*Error: stopped$/s);
  assert.equal(await job(), undefined);
  hooks.onWait = onWait;

  node.pod = { phase: 'Failed', reason: 'Evicted', message: 'the disk is full' };
  await fails(/Evicted: the disk is full/);

  node.pod = inContainer({ running: {} });
  // The pod's status comes after the end of `exec`.
  const killed = async function* (): AsyncGenerator<Uint8Array> {
    yield Buffer.from('{');
    node.pod = inContainer({ terminated: { exitCode: 137, reason: 'OOMKilled' } });
    throw new Error('exit code 137');
  };
  Object.assign(pods, { execStream: killed });
  await fails(/OOMKilled.*memory limit is 9Mi/);

  api.refuse = (write) => void (write === 'patch Job job' && refuse(403)());
  await fails(/answer 403/);
});
