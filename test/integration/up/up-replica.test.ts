/** `etcd-ts up` with `spec.replica`: the reconcile with real members and a real follower. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { ownUserAgent } from '../../../src/base/reports/client-summary.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { freePort } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { UpCluster, withClient } from '../../support/processes/up-cluster.ts';
import { until } from '../../support/until.ts';
import { openFrontDoor } from '../replica/front-door.ts';
import { startRecordingProxy } from '../replica/recording-proxy.ts';
import { outputOf, type Site, startSource } from '../replica/sites.ts';

const skip =
  process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingPeers('etcd', 'etcdctl');
const limit = { skip, timeout: 600_000 };

class Standby {
  readonly up: UpCluster;
  size: number;
  spec: object;

  static async start(t: TestContext, size: number, spec: object): Promise<Standby> {
    const up = await UpCluster.start({ size, spec: linesOf(spec) });
    t.after(async () => {
      const log = join(up.folder, 'data', 'follower.log');
      if (!t.passed) t.diagnostic(up.outputTail(40) + (existsSync(log) ? readFileSync(log) : ''));
      await up.close();
    });
    return new Standby(up, size, spec);
  }

  private constructor(up: UpCluster, size: number, spec: object) {
    this.up = up;
    this.size = size;
    this.spec = spec;
  }

  get status(): EtcdClusterStatus {
    const text = readFileSync(join(this.up.folder, 'data', 'up-state.json'), 'utf8');
    return (JSON.parse(text) as { status: EtcdClusterStatus }).status;
  }

  edit(fields: object): void {
    this.spec = { ...this.spec, ...fields };
    this.up.writeManifest(this.size, linesOf(this.spec));
  }

  /** Waits until a condition or a warning has this reason, and returns its message. */
  says(reason: string): Promise<string> {
    return until(`the status says ${reason}`, () => {
      const { conditions, warningDetails = [] } = this.status;
      const all = [...conditions, ...warningDetails].filter(({ message }) => message !== '');
      const found = all.find((one) => one.reason === reason);
      return found?.message ?? assert.fail(JSON.stringify(all));
    });
  }

  async hasRole(role: string): Promise<void> {
    await until(`the role ${role}`, () => {
      const { replica, conditions } = this.status;
      return replica?.role === role || assert.fail(JSON.stringify([replica, conditions]));
    });
  }

  async isRefused(reason: string): Promise<void> {
    await until(`the refusal ${reason}`, () => {
      const { replica } = this.status;
      return replica?.promotion?.reason === reason || assert.fail(JSON.stringify(replica));
    });
  }

  async has(key: string, serializable = true): Promise<void> {
    await withClient(this.up, async (client) => {
      assert.equal((await client.range({ key: utf8Bytes(key), serializable })).count, 1);
    });
  }
}

function linesOf(spec: object): readonly string[] {
  return Object.entries(spec).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}: ${JSON.stringify(value)}`,
  );
}

const sourceOf = (site: Site) => ({ endpoints: site.distantUrls.split(',') });
const isPlain = 'the manifest names no credentials, and one test below has them';
const without = { tls: isPlain, users: isPlain };

test('a replica of Go etcd is promoted only by a request that finds it equal', limit, async (t) => {
  const site = await startSource(t, { kind: 'etcd', without });
  await site.etcdctl('put', 'seeded', '1');
  const source = sourceOf(site);
  const standby = await Standby.start(t, 3, { replica: { source } });
  await standby.says('Following');
  await site.etcdctl('put', 'followed', '2');
  await standby.has('followed');
  assert.match(standby.up.outputTail(100), /replica: cluster \w+ follows cluster/);
  const { clusterID } = standby.status;

  standby.edit({ replica: undefined });
  await standby.says('SourceRemoved');
  await standby.hasRole('Replica');

  let isWriting = true;
  const writing = (async () => {
    while (isWriting) await site.client().put('busy', 'x');
  })();
  standby.edit({ replica: { source, promote: { clusterID } } });
  try {
    await standby.isRefused('SourceWrites');
    standby.edit({ replica: { source, promote: { clusterID, force: true } } });
    await standby.isRefused('SourceAhead');
  } finally {
    isWriting = false;
    await writing;
  }

  // The source is quiet now, and neither a new operator nor a new follower tries again.
  await standby.up.stop();
  await standby.up.run([]);
  await site.etcdctl('put', 'last', '3');
  await standby.has('last');
  await until('the follower has had time for an attempt', () => {
    const log = readFileSync(join(standby.up.folder, 'data', 'follower.log'), 'utf8');
    assert.equal(log.match(/a planned promotion is requested/g)?.length, 1);
    assert.equal(log.match(/a forced promotion is requested/g)?.length, 1);
    return standby.status.conditions.some(({ reason }) => reason === 'Following');
  });
  await standby.hasRole('Replica');

  standby.edit({ replica: { source, promote: { clusterID, attempt: 1 } } });
  await standby.hasRole('Promoted');
  assert.equal(standby.status.replica?.promotion?.revision, await site.revision());
  await standby.has('last', false);
  await standby.says('SourceStillRuns');
  await site.etcdctl('put', 'late', '4');
  assert.match(
    await standby.says('SourceTakesPuts'),
    new RegExp(`revision ${await site.revision()} on`),
  );

  // These are the values of the manifest's past.
  standby.edit({ replica: { source, reseeds: clusterID } });
  await standby.says('PromotionNotInSpec');
  standby.edit({ replica: undefined });
  await until('no warning', () => standby.status.warnings.length === 0);
  assert.deepEqual(
    [standby.status.clusterID, standby.status.replica?.role],
    [clusterID, 'Promoted'],
  );
});

test(
  'a cluster with data becomes a replica only on request, and again after a gap',
  limit,
  async (t) => {
    const site = await startSource(t, { without });
    const source = sourceOf(site);
    const standby = await Standby.start(t, 1, {});
    await withClient(standby.up, (client) => client.put('own', '1'));
    standby.edit({ replica: { source } });
    await standby.says('NotAReplica');
    const first = standby.status.clusterID;

    standby.edit({
      replica: {
        source: { endpoints: standby.up.status().endpoints },
        reseeds: `${first}-primary`,
      },
    });
    await until('the trial fails', () =>
      /which this seed replaces/.test(standby.status.warnings.join()),
    );
    await standby.has('own', false);

    standby.edit({ replica: { source, reseeds: `${first}-primary` } });
    await standby.says('Following');
    const second = standby.status.clusterID;
    assert.notEqual(second, first);
    assert.equal(standby.status.restored, undefined);

    await standby.up.stop();
    for (const value of ['1', '2', '3']) await site.etcdctl('put', 'missed', value);
    await site.etcdctl('compact', String(await site.revision()));
    await standby.up.run([]);
    assert.match(await standby.says('ReplicaStopped'), /Gap/);
    standby.edit({ replica: { source, promote: { clusterID: second, force: true } } });
    await standby.isRefused('SourceAhead');
    standby.edit({ replica: { source, reseeds: second } });
    await standby.says('Following');
    await standby.has('missed');

    const revision = await site.revision();
    await site.cluster.member(0).kill('SIGKILL');
    standby.edit({
      replica: { source, promote: { clusterID: standby.status.clusterID, force: true } },
    });
    await standby.hasRole('Promoted');
    const { header } = await withClient(standby.up, (client) => client.put('own', '2'));
    assert.ok((header?.revision ?? 0) > revision + 1_000_000_000);
  },
);

test(
  'both sides may have TLS and users, and the follower reads a new password',
  limit,
  async (t) => {
    const site = await startSource(t);
    const { caFile = '', client } = site.tls ?? {};
    const clientFolder = join(site.cluster.folder, 'credentials');
    const rootPasswordFile = join(clientFolder, 'password');
    mkdirSync(clientFolder);
    const files = { 'ca.crt': caFile, 'tls.crt': client?.cert ?? '', 'tls.key': client?.key ?? '' };
    for (const [name, path] of Object.entries(files)) copyFileSync(path, join(clientFolder, name));
    writeFileSync(rootPasswordFile, 'root-secret\n');
    const source = { ...sourceOf(site), clientFolder, rootPasswordFile };
    const standby = await Standby.start(t, 1, {
      replica: { source },
      auth: { enabled: true },
      tls: { peer: {}, client: { clientCertAuth: true } },
    });
    await standby.says('UsersUnchanged');
    const [check = ''] = /etcd-ts replica check .*/.exec(standby.up.outputTail(100)) ?? [];
    const { stdout } = await promisify(execFile)('sh', ['-c', `${dirname(etcdTs)}/${check}`]);
    assert.match(stdout, /equals its source/);

    await site.client().ask(methods.Auth.UserChangePassword, { name: 'root', password: 'renewed' });
    writeFileSync(rootPasswordFile, 'renewed\n');
    const flags = site.flags({ login: 'root:renewed' });
    outputOf(await site.cluster.run('etcdctl', [...flags, 'put', 'later', '1']));
    const { clusterID } = standby.status;
    standby.edit({ replica: { source, promote: { clusterID } } });
    const [, acknowledgeUsers] =
      /--acknowledge-users=(\w+)/.exec(await standby.says('PromotionRefused')) ?? [];
    standby.edit({ replica: { source, promote: { clusterID, acknowledgeUsers } } });
    await standby.hasRole('Promoted');
    assert.equal(standby.status.replica?.promotion?.revision, 2);
  },
);

test('one balanced address is enough, also when its connections end', limit, async (t) => {
  // In another site, the URLs in the source's member list lead nowhere.
  const flags = [`--advertise-client-urls=http://127.0.0.1:${await freePort()}`];
  const site = await startSource(t, {
    kind: 'etcd',
    size: 3,
    flags,
    without: { ...without, link: 'the members advertise a dead address' },
  });
  const door = await openFrontDoor(t, site);
  const source = { endpoints: [`http://${door.endpoint}`] };
  const standby = await Standby.start(t, 1, { replica: { source } });
  for (const key of ['first', 'second', 'third']) {
    door.cut();
    await site.etcdctl('put', key, '1');
    door.pointAt(site);
    await standby.has(key);
  }
  standby.edit({ replica: { source, promote: { clusterID: standby.status.clusterID } } });
  await standby.hasRole('Promoted');
});

test(
  'the source takes the follower for a client, and another cluster there needs a new seed',
  limit,
  async (t) => {
    const start = () =>
      startSource(t, { without: { ...without, link: 'a proxy reads each call' } });
    const [site, restored, port] = [await start(), await start(), await freePort()];
    const calls = await startRecordingProxy(t, port, site.urls);
    const door = await openFrontDoor(t, { host: '127.0.0.1', port });
    const source = { endpoints: [`http://${door.endpoint}`] };
    const standby = await Standby.start(t, 1, { replica: { source } });
    await standby.says('Following');
    assert.ok(calls.length > 0 && !calls.some(({ userAgent }) => userAgent.includes(ownUserAgent)));

    await restored.etcdctl('put', 'restored', '1');
    door.cut();
    door.pointAt(restored);
    const [, reseeds] = /"reseeds":"(\w+)"/.exec(await standby.says('SourceReplaced')) ?? [];
    standby.edit({ replica: { source, reseeds } });
    await standby.says('Following');
    await standby.has('restored');
  },
);
