/** User management, tested with an operator process, a fake API server and a real member. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import type { KubernetesObject, V1Secret, V1StatefulSet } from '@kubernetes/client-node';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import type { DeclaredStatus } from '../../../src/operator/api/users/declared-access.ts';
import {
  type ObjectName,
  objectPath,
  type Resource,
  resources,
} from '../../../src/operator/kubernetes-client/resources.ts';
import { freePort } from '../../support/network/ports.ts';
import { type ServedApi, serveApi } from '../../support/operator/fake-api-http.ts';
import { FakeApiServer } from '../../support/operator/fake-api-server.ts';
import { loopbackPod } from '../../support/operator/loopback-pod.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';

const limit = { skip: missingPeers('etcd', 'etcdctl'), timeout: 600_000 };
const run = promisify(execFile);
const cluster = { namespace: 'db', name: 'main' };
const peerUrl = 'http://main-0-0.main-peer.db.svc:2380';

/** The fixture for one test: a one-member cluster on loopback ports of its own. */
class Bench implements AsyncDisposable {
  readonly api = new FakeApiServer();
  readonly #folder = mkdtempSync(join(tmpdir(), 'etcd-ts-users-'));
  readonly #kind: 'etcd' | 'etcd-ts';
  #served: ServedApi | undefined;
  #operator: RunningCommand | undefined;
  #member: RunningCommand | undefined;
  #clientUrl = '';

  constructor(kind: 'etcd' | 'etcd-ts') {
    this.#kind = kind;
  }

  async start(spec: object): Promise<void> {
    const [clientPort, peerPort] = [await freePort(), await freePort()];
    this.#clientUrl = `http://127.0.0.1:${clientPort}`;
    this.#served = await serveApi(this.api);
    writeFileSync(join(this.#folder, 'kubeconfig'), this.#served.kubeconfig);
    this.specify(1, spec);
    this.startOperator();
    const workload = await until('a workload', () => {
      const found = this.#get<V1StatefulSet>(resources.statefulSet, { ...cluster, name: 'main-0' });
      if (found === undefined) throw new Error(this.#operator?.output);
      return found;
    });
    const flags = [
      '--name=main-0',
      `--data-dir=${join(this.#folder, 'data')}`,
      `--listen-client-urls=${this.#clientUrl}`,
      `--advertise-client-urls=${this.#clientUrl}`,
      `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster=main-0=${peerUrl}`,
    ];
    this.#member =
      this.#kind === 'etcd'
        ? new RunningCommand(peerProgram('etcd'), flags)
        : new RunningCommand(etcdTs, ['server', ...flags]);
    await this.#member.waitFor('ready to serve client requests');
    this.api.store(resources.pod, loopbackPod(workload, clientPort));
  }

  /** Updates the spec and its generation, as the API server does. */
  specify(generation: number, given: object): void {
    // The member that `start` runs has no certificates, whatever its workload says.
    const spec = { tls: { client: { enabled: false } }, ...given };
    const before = this.#get(resources.etcdCluster, cluster) ?? {};
    const metadata = { ...cluster, generation };
    this.api.store(resources.etcdCluster, { ...before, metadata, spec });
  }

  declare(resource: Resource, name: string, spec: object, more: object = {}): void {
    const before = this.#get(resource, { ...cluster, name });
    const metadata = { ...before?.metadata, namespace: 'db', name, generation: 1, ...more };
    this.api.store(resource, { ...before, metadata, spec: { clusterRef: 'main', ...spec } });
  }

  giveSecret(name: string, password: string): void {
    const data = { password: Buffer.from(password).toString('base64') };
    this.api.store(resources.secret, { metadata: { namespace: 'db', name }, data });
  }

  passwordIn(name: string): string {
    const secret = this.#get<V1Secret>(resources.secret, { namespace: 'db', name });
    return Buffer.from(secret?.data?.['password'] ?? '', 'base64').toString();
  }

  startOperator(): void {
    const file = join(this.#folder, 'kubeconfig');
    const flags = ['--default-image=example.invalid/etcd-ts:1', `--kubeconfig=${file}`];
    const silent = ['--metrics-address=0', '--health-address=0'];
    this.#operator = new RunningCommand(etcdTs, ['operator', ...flags, ...silent], { env: {} });
  }

  async killOperator(): Promise<void> {
    await this.#operator?.[Symbol.asyncDispose]();
  }

  condition(type: string): string {
    const { status } = (this.#get(resources.etcdCluster, cluster) ?? {}) as {
      status?: EtcdClusterStatus;
    };
    const found = status?.conditions.find((one) => one.type === type);
    return `${found?.status} ${found?.reason} ${found?.message}`;
  }

  async settled(type: string, expected: RegExp): Promise<void> {
    await until(`${type} is ${expected}`, () => {
      const now = this.condition(type);
      if (expected.test(now)) return true;
      throw new Error(`${now}\n${this.#operator?.output.slice(-3_000)}`);
    });
  }

  declared(resource: Resource, name: string): DeclaredStatus | undefined {
    const found = this.#get(resource, { namespace: 'db', name });
    return (found as { status?: DeclaredStatus } | undefined)?.status;
  }

  async isReady(resource: Resource, name: string, reason = 'AsDeclared'): Promise<void> {
    await until(`${resource.kind} ${name} is ${reason}`, () => {
      const [condition] = this.declared(resource, name)?.conditions ?? [];
      if (condition?.reason === reason) return true;
      throw new Error(JSON.stringify(condition));
    });
  }

  finalizersOf(resource: Resource, name: string): readonly string[] {
    return this.#get(resource, { namespace: 'db', name })?.metadata?.finalizers ?? [];
  }

  /** Returns etcdctl's output or its error message. */
  async etcdctl(user: string, ...args: readonly string[]): Promise<string> {
    const as = user === '' ? [] : [`--user=${user}`];
    const to = `--endpoints=${this.#clientUrl}`;
    try {
      const running = run(peerProgram('etcdctl'), [to, ...as, ...args]);
      // Answer a possible password prompt.
      running.child.stdin?.end('stolen\n');
      return (await running).stdout.trim();
    } catch (error) {
      return String((error as { stderr?: string }).stderr);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.killOperator();
    await this.#member?.[Symbol.asyncDispose]();
    await this.#served?.[Symbol.asyncDispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #get<T extends KubernetesObject>(resource: Resource, name: ObjectName): T | undefined {
    return this.api.objects.get(objectPath(resource, name)) as T | undefined;
  }
}

for (const kind of ['etcd-ts', 'etcd'] as const) {
  test(
    `${kind}: an operator that dies after every step turns authentication on`,
    limit,
    async () => {
      await using bench = new Bench(kind);
      const { api } = bench;
      bench.giveSecret('app-login', 'pass word');
      bench.declare(resources.etcdRole, 'app', {
        permissions: [{ prefix: '/app/', access: 'ReadWrite' }],
      });
      const login = { roles: ['app'], passwordSecretRef: { name: 'app-login' } };
      bench.declare(resources.etcdUser, 'app', login);
      await bench.start({ size: 1, auth: { enabled: true } });
      const steps = (): number =>
        api.notes.filter(({ reason }) => reason === 'AccessChanged').length;
      const isOn = (): boolean => bench.condition('AuthReady').startsWith('True Enabled');
      let lives = 0;
      while (!isOn()) {
        const before = steps();
        await until('another step', () => steps() > before || isOn());
        await bench.killOperator();
        bench.startOperator();
        lives += 1;
      }
      assert.ok(lives > 4, `it died ${lives} times`);
      await bench.settled('Available', /^True/);
      await bench.isReady(resources.etcdUser, 'app');
      await bench.isReady(resources.etcdRole, 'app');

      assert.match(await bench.etcdctl('', 'get', '/app/x'), /user name is empty/);
      assert.equal(await bench.etcdctl('app:pass word', 'put', '/app/x', '1'), 'OK');
      assert.match(await bench.etcdctl('app:pass word', 'put', '/other', '1'), /permission denied/);
      const root = `root:${bench.passwordIn('main-root')}`;
      assert.match(await bench.etcdctl(root, 'user', 'list'), /app\netcd-ts-operator\nroot/);
    },
  );

  test(`${kind}: outside changes to declared users are reverted`, limit, async () => {
    await using bench = new Bench(kind);
    const { api } = bench;
    bench.giveSecret('app-login', 'first');
    bench.giveSecret('mine', 'root pass');
    bench.declare(resources.etcdRole, 'app', { permissions: [{ key: 'a', access: 'Read' }] });
    const login = { roles: ['app'], passwordSecretRef: { name: 'app-login' } };
    bench.declare(resources.etcdUser, 'app', login);
    const auth = { enabled: true, rootCredentialsSecretRef: { name: 'mine' } };
    await bench.start({ size: 1, auth });
    await bench.settled('AuthReady', /^True Enabled/);
    await bench.isReady(resources.etcdUser, 'app');

    const root = 'root:root pass';
    await bench.etcdctl(root, 'user', 'add', 'guest:guest');
    await bench.etcdctl(root, 'role', 'add', 'guests');
    await bench.etcdctl(root, 'role', 'grant-permission', 'app', 'readwrite', 'b');
    await bench.etcdctl(root, 'user', 'grant-role', 'app', 'guests');
    await bench.etcdctl(root, 'user', 'passwd', 'app', '--interactive=false');
    await until('the role has its one right', async () =>
      (await bench.etcdctl(root, 'role', 'get', 'app')).endsWith('KV Write:'),
    );
    await until('the user has its one role', async () =>
      (await bench.etcdctl(root, 'user', 'get', 'app')).endsWith('Roles: app'),
    );
    await until(
      'the user has its password',
      async () => (await bench.etcdctl('app:first', 'get', 'a')) === '',
    );
    assert.match(bench.declared(resources.etcdRole, 'app')?.lastDrift?.message ?? '', /key "b"/);
    assert.ok(api.notes.some(({ reason }) => reason === 'Drift'));
    assert.match(await bench.etcdctl(root, 'user', 'list'), /guest/, 'others are left alone');

    bench.giveSecret('mine', 'new pass\n');
    await bench.settled('AuthReady', /^False SecretInvalid Secret mine: .*line end/);
    assert.match(await bench.etcdctl(root, 'user', 'list'), /root/, 'nothing has changed');
    bench.giveSecret('mine', 'new pass');
    await until('root has the new password', async () =>
      (await bench.etcdctl('root:new pass', 'user', 'list')).includes('root'),
    );

    const leaving = { generation: 2, deletionTimestamp: '2026-01-01T00:00:00Z' };
    bench.declare(resources.etcdUser, 'app', login, leaving);
    await until(
      'nothing holds the object back',
      () => bench.finalizersOf(resources.etcdUser, 'app').length === 0,
    );
    assert.doesNotMatch(await bench.etcdctl('root:new pass', 'user', 'list'), /app/);

    bench.specify(2, { size: 1, auth: { enabled: false } });
    await bench.settled('AuthReady', /^True Disabled/);
    assert.equal(await bench.etcdctl('', 'put', 'b', '1'), 'OK');
  });
}

test('manually enabled authentication is reported and then adopted', limit, async () => {
  await using bench = new Bench('etcd-ts');
  await bench.start({ size: 1 });
  await bench.settled('Available', /^True/);
  assert.match(bench.condition('AuthReady'), /^undefined/);
  await bench.etcdctl('', 'user', 'add', 'root:by hand');
  await bench.etcdctl('', 'user', 'grant-role', 'root', 'root');
  await bench.etcdctl('', 'auth', 'enable');
  await bench.settled('AuthReady', /^False OperatorRefused .*Secret main-root/);
  await bench.settled('Available', /^True/);
  bench.giveSecret('main-root', 'by hand');
  bench.specify(2, { size: 1, auth: { enabled: true } });
  await bench.settled('AuthReady', /^True Enabled/);
  assert.match(await bench.etcdctl('root:by hand', 'user', 'list'), /etcd-ts-operator/);
});
