/**
 * docs/guides/standby.md with two sites. Each is a namespace with default-deny, TLS and users, and
 * reaches the other at a node port. An application and a Kubernetes control plane are outside,
 * behind one address.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext } from 'node:test';
import { missingKubeApiserver } from '../../bench/load/kube-apiserver.ts';
import { Journal } from '../../clients/application/journal.ts';
import { openFrontDoor } from '../../integration/replica/front-door.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { kubectlEtcd, patientMembers } from '../application.ts';
import { command, installOperator, kubectl, until } from '../kubernetes.ts';
import { type ControlPlane, startControlPlane } from '../lone-control-plane.ts';
import { story } from '../story.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';
import {
  followerPods,
  following,
  makeClosedNamespace,
  networkPolicy,
  nodeAddress,
  putSecret,
  saying,
  typeRemedy,
} from './sites.ts';

class Site extends TestedCluster {
  readonly host = nodeAddress;
  readonly port: number;

  constructor(namespace: string, port: number) {
    super(namespace);
    this.port = port;
  }

  get spec() {
    const client = {
      clientCertAuth: true,
      extraNames: [nodeAddress, '127.0.0.1'],
      auto: { authoritySecret: 'client-authority' },
    };
    return {
      size: 3,
      ...patientMembers,
      networkPolicy,
      auth: { enabled: true },
      service: { type: 'NodePort', nodePort: this.port },
      tls: { peer: {}, client },
    };
  }
}

const [first, second] = [new Site('e2e-standby-a', 32_379), new Site('e2e-standby-b', 32_380)];
const step = story();
const skip = missingPeers('client-application') || missingKubeApiserver();
const folder = mkdtempSync(join(tmpdir(), 'standby-'));
const door = await openFrontDoor({ after }, first);
let journal: Journal;
let controlPlane: ControlPlane;
after(async () => {
  journal?.[Symbol.dispose]();
  await controlPlane?.[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

step(
  'an application holds a lock and watches a busy key at the first site',
  async () => {
    await installOperator();
    await command(
      'openssl',
      'req',
      '-x509',
      '-newkey',
      'rsa:2048',
      '-nodes',
      '-days',
      '365',
      '-subj',
      '/CN=clients',
      '-keyout',
      join(folder, 'authority.key'),
      '-out',
      join(folder, 'authority.crt'),
    );
    await prepare(first);
    await first.apply(first.spec);
    await first.settled(3);
    await kubectl('wait', '-n', first.namespace, 'etcduser', '--all', '--for=condition=Ready');
    for (const file of ['ca.crt', 'tls.crt', 'tls.key', 'username', 'password'])
      writeFileSync(join(folder, file), await first.secret('main-app-connection', file));
    writeFileSync(join(folder, 'endpoints'), `https://${door.endpoint}`);
    const flags = [`-secret=${folder}`, '-pause=20ms', '-timeout=20s', '-lease-seconds=30'];
    journal = new Journal('app', peerProgram('client-application'), flags);
    await journal.works();
  },
  skip,
);

step(
  'a kube-controller-manager leads on a kube-apiserver that uses the first site',
  async () => {
    const own = join(folder, 'apiserver');
    mkdirSync(own);
    for (const file of ['ca.crt', 'tls.crt', 'tls.key'])
      writeFileSync(join(own, file), await first.secret('main-apiserver-connection', file));
    controlPlane = await startControlPlane(`https://${door.endpoint}`, own);
    await controlPlane.stillLeads();
  },
  skip,
);

step(
  'a standby in the second site follows, and its lag causes few status writes',
  async (t) => {
    await prepare(second);
    await second.apply({ ...second.spec, replica: { source: await sourceAt(second, first) } });
    await following(second, 3);
    await saying(second, 'HashesEqual');
    assert.match(await kubectlEtcd(second, 'status'), /Role +Replica.*Lag +\d+ s.*Verified/s);
    await assert.rejects(kubectlEtcd(second, 'ctl', 'put', 'a', 'b'), /this cluster is a replica/);
    const versions = new Set<string>();
    const { revision = 0 } = (await second.status())?.replica ?? {};
    await until('new figures', async () => {
      const version = '-o=jsonpath={.metadata.resourceVersion}';
      versions.add(await kubectl('get', '-n', second.namespace, 'etcdcluster/main', version));
      return ((await second.status())?.replica?.revision ?? 0) > revision + 500;
    });
    t.diagnostic(`${versions.size} versions of the object`);
    assert.ok(versions.size <= 3);
    assert.equal((await second.status())?.replica?.lagSeconds, 0);
  },
  skip,
);

step(
  'a promotion is refused while the application writes, also by force, and harms nothing',
  async () => {
    await assert.rejects(kubectlEtcd(second, 'promote'), /\(SourceWrites\)/);
    await assert.rejects(kubectlEtcd(second, 'promote', '--force'), /\(SourceAhead\)/);
    await following(second, 3);
  },
  skip,
);

step(
  'a switchover loses no write, and keeps the lock, the watch and the leader',
  (t) => switchTo(t, second),
  skip,
);

step(
  'the old site refuses spec.replica, and by the command in its status becomes the standby',
  async () => {
    const { clusterID } = await first.settled(3);
    await first.patch({ replica: { source: await sourceAt(first, second) } });
    await typeRemedy(await saying(first, 'NotAReplica'), /new copy/);
    assert.notEqual((await following(first, 3)).clusterID, clusterID);
    await second.statusWith('no warning', ({ warnings }) => warnings.length === 0);
    await second.patch({ replica: null });
    await until('its follower is gone', async () => (await followerPods(second)) === '');
  },
  skip,
);

step(
  'so does the way back',
  async (t) => {
    await switchTo(t, first);
    await controlPlane[Symbol.asyncDispose]();
  },
  skip,
);

step(
  'the site that was promoted first becomes the standby again',
  async () => {
    const { clusterID } = await second.settled(3);
    await second.patch({ replica: { source: await sourceAt(second, first) } });
    await typeRemedy(await saying(second, 'PromotionNotInSpec'), /new copy/);
    await second.statusWith('a new cluster', (now) => now.clusterID !== clusterID, longPatienceMs);
    await following(second, 3);
    await first.patch({ replica: null });
  },
  skip,
);

step(
  'the primary is cut off, and a forced promotion serves within 30 s',
  async (t) => {
    door.cut();
    // Open connections outlast a new policy, so the members restart too.
    await first.patch({ networkPolicy: { clients: [{ podSelector: {} }] } });
    await first.settled(3);
    await kubectl('delete', 'pods', '-n', first.namespace, '-l=etcd-ts.dev/member');
    await saying(second, 'FollowerFailing', /cannot read the source/);
    const acknowledged = journal.timesOf('wrote', 0).length;
    const fromMs = Date.now();
    await kubectlEtcd(second, 'promote', '--force');
    door.pointAt(second);
    await journal.shows(['wrote'], fromMs);
    const tookMs = (journal.timesOf('wrote', fromMs)[0] ?? Infinity) - fromMs;
    t.diagnostic(`the application wrote after ${tookMs} ms`);
    assert.ok(tookMs <= 30_000);
    await journal.works();
    assert.match(journal.harm(fromMs).watchEnds.join(), /compacted/);
    assert.ok((await versionAt(second)) > acknowledged);
  },
  skip,
);

step(
  'when the lost site returns and takes a put, the promoted one says so',
  async () => {
    await first.patch({ networkPolicy });
    await first.settled(3);
    await kubectlEtcd(first, 'ctl', 'put', '/app/late', '1');
    await saying(second, 'SourceTakesPuts');
  },
  skip,
);

step(
  'rebuilt from its manifest, the promoted cluster waits and copies nothing',
  async () => {
    const here = ['-n', second.namespace];
    const spec = JSON.parse(
      await kubectl('get', ...here, 'etcdcluster/main', '-o=jsonpath={.spec}'),
    );
    await kubectl('delete', 'namespace', second.namespace);
    await prepare(second);
    await sourceAt(second, first);
    await second.apply(spec as object);
    await saying(second, 'SourceIsStale');
    assert.equal(await kubectl('get', ...here, 'pods,pvc', '-o=name'), '');
  },
  skip,
);

/** The guide's steps. kube-controller-manager gives up after ten seconds without a renewal. */
async function switchTo(t: TestContext, site: Site): Promise<void> {
  await kubectlEtcd(site, 'promote', '--check');
  const fromMs = Date.now();
  door.cut();
  await kubectlEtcd(site, 'promote');
  door.pointAt(site);
  t.diagnostic(`clients were cut off for ${Date.now() - fromMs} ms`);
  await journal.works();
  // Go's client pauses ever longer between its attempts to connect.
  const pauseMs = journal.longestStallMs(fromMs - 1_000, Date.now());
  t.diagnostic(`the application's writes paused for ${pauseMs} ms`);
  assert.ok(pauseMs <= 10_000);
  await controlPlane.stillLeads();
  const { locksLost, watchEnds, eventsOutOfStep, failedCalls } = journal.harm();
  t.diagnostic(`failed calls: ${JSON.stringify(failedCalls)}`);
  assert.deepEqual([locksLost, watchEnds, eventsOutOfStep], [0, [], 0]);
  const acknowledged = journal.timesOf('wrote', 0).length;
  assert.ok((await versionAt(site)) >= acknowledged);
  await saying(site, 'SourceStillRuns');
}

/** What both sites have alike: the clients' CA, and the users with their passwords. */
async function prepare(site: Site): Promise<void> {
  const file = (name: string) => readFileSync(join(folder, name), 'utf8');
  await makeClosedNamespace(site);
  const authority = { 'tls.crt': file('authority.crt'), 'tls.key': file('authority.key') };
  await putSecret(site, 'client-authority', authority);
  await putSecret(site, 'app-login', { password: 'two words' });
  const permissions = [{ prefix: '/app/', access: 'ReadWrite' }];
  await site.declare('EtcdRole', 'app', { permissions });
  await site.declare('EtcdUser', 'apiserver', { roles: ['root'] });
  await site.declare('EtcdUser', 'app', {
    roles: ['app'],
    passwordSecretRef: { name: 'app-login' },
  });
}

/** Copies the credentials of `source` to `site`, and returns `spec.replica.source`. */
async function sourceAt(site: Site, source: Site): Promise<object> {
  const files: Record<string, string> = {};
  for (const file of ['ca.crt', 'tls.crt', 'tls.key'])
    files[file] = await source.secret('main-client-tls', file);
  await putSecret(site, 'source-tls', files);
  await putSecret(site, 'source-root', { password: await source.secret('main-root', 'password') });
  return {
    endpoints: [`https://${source.host}:${source.port}`],
    clientSecretRef: { name: 'source-tls' },
    rootPasswordSecretRef: { name: 'source-root' },
  };
}

/** How often the application's key has been written. */
async function versionAt(site: Site): Promise<number> {
  const answer = await kubectlEtcd(site, 'ctl', 'get', '/app/data/app', '-w=json');
  return (JSON.parse(answer) as { kvs: { version: number }[] }).kvs[0]?.version ?? 0;
}
