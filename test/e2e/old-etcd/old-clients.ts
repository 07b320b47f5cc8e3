import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { credentials } from '@grpc/grpc-js';
import { Ledger } from '../../faults/crash/ledger.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { type OldInstallation, oldPassword } from '../../support/operator/old-installations.ts';
import { applyManifest, kubectl, until } from '../kubernetes.ts';

/**
 * Clients that know only the old installation. A writer uses the Service's address, with the token
 * that it got first. In a pod, etcdctl dials the old pods by name, watches and keeps a lease alive.
 */
export class OldClients {
  readonly #ledger = new Ledger('e2e/');
  readonly #old: OldInstallation;
  readonly #namespace: string;
  #client: EtcdClient | undefined;
  #longestGapMs = 0;

  constructor(old: OldInstallation) {
    this.#old = old;
    this.#namespace = old.statefulSet.metadata?.namespace ?? '';
  }

  /** Runs a shell command in the clients' pod. */
  run(script: string): Promise<string> {
    return kubectl('exec', '-n', this.#namespace, 'client', '--', 'sh', '-ec', script);
  }

  async start(): Promise<void> {
    const { old: password, 'old-keys': keys, 'old-root-client-certs': root } = this.#old.secrets;
    await this.#startPod({
      ENDPOINTS: this.#old.urls(2379).join(),
      ...(password && { USER: `root:${oldPassword}` }),
      ...(root && { CACERT: '/keys/ca.crt', CERT: '/keys/tls.crt', KEY: '/keys/tls.key' }),
    });
    await this.#answers('etcdctl endpoint health');
    if (password ?? root) {
      const user = root ? 'root --no-password' : `root:${oldPassword}`;
      await this.run(`etcdctl user get root || { etcdctl user add ${user}; etcdctl auth enable; }`);
    }
    await this.run(`
      lease=$(etcdctl lease grant 60 | cut -d' ' -f2); etcdctl put leased yes --lease $lease
      etcdctl lease keep-alive $lease >/tmp/lease 2>&1 &
      etcdctl watch --prefix e2e/ --rev 1 >/tmp/watch 2>/tmp/watch-errors &`);
    const address = await kubectl(
      'get',
      'svc',
      '-n',
      this.#namespace,
      'old',
      '-o=jsonpath={.spec.clusterIP}',
    );
    const [ca, key, certificate] = [keys?.['ca.crt'], root?.['tls.key'], root?.['tls.crt']].map(
      (pem = '') => Buffer.from(pem),
    );
    const client = new EtcdClient(
      `${address}:2379`,
      2_000,
      root && credentials.createSsl(ca, key, certificate),
    );
    this.#client = client;
    if (password)
      await until('a login', () => client.login('root', oldPassword).catch(() => false));
    void this.#write(client);
    await this.check();
  }

  /** Asserts that no client has lost anything. Resolves to the longest pause since the last call. */
  async check(): Promise<string> {
    const ledger = this.#ledger;
    const { acknowledgedCount } = ledger;
    await until('more writes', () => ledger.acknowledgedCount > acknowledgedCount + 20);
    const keys = ledger.acknowledged().map((one) => one.split('@')[0] ?? '');
    const complaints = await ledger.complaints(this.#client ?? assert.fail('it has stopped'));
    // Later writes may be acknowledged while the store is read.
    assert.deepEqual(
      complaints.filter((one) => keys.includes(one.split(':')[0] ?? '')),
      [],
    );
    await this.#answers('etcdctl endpoint health');
    assert.match(await this.run('etcdctl get leased'), /yes/);
    await until('the watch to have every write', async () => {
      const events = (await this.run('cat /tmp/watch')).match(/^e2e\/\d{9}$/gm) ?? [];
      const seen = new Set(events);
      assert.equal(seen.size, events.length, 'the watch has repeated an event');
      return keys.every((key) => seen.has(key));
    });
    const gapMs = Math.round(this.#longestGapMs);
    this.#longestGapMs = 0;
    return `${keys.length} writes, longest pause ${gapMs} ms`;
  }

  stop(): void {
    this.#client?.close();
    this.#client = undefined;
  }

  #answers(script: string): Promise<boolean> {
    return until(script, () =>
      this.run(script).then(
        () => true,
        () => false,
      ),
    );
  }

  async #write(client: EtcdClient): Promise<void> {
    let lastMs = performance.now();
    const acknowledged = (): void => {
      this.#longestGapMs = Math.max(this.#longestGapMs, performance.now() - lastMs);
      lastMs = performance.now();
    };
    while (this.#client !== undefined) {
      this.#ledger.writeNext(client, 20).then(acknowledged, () => {});
      await sleep(50);
    }
  }

  async #startPod(settings: Readonly<Record<string, string>>): Promise<void> {
    const { image, securityContext } = this.#old.container;
    const sources = ['old-keys', 'old-root-client-certs'].map((name) => ({
      secret: { name, optional: true },
    }));
    const env = Object.entries(settings).map(([name, value]) => ({
      name: `ETCDCTL_${name}`,
      value,
    }));
    const volumeMounts = ['keys', 'tmp'].map((name) => ({ name, mountPath: `/${name}` }));
    await applyManifest({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { namespace: this.#namespace, name: 'client' },
      spec: {
        securityContext: this.#old.statefulSet.spec?.template.spec?.securityContext,
        terminationGracePeriodSeconds: 0,
        containers: [
          { name: 'client', image, command: ['sleep', '7200'], env, volumeMounts, securityContext },
        ],
        volumes: [
          { name: 'keys', projected: { sources } },
          { name: 'tmp', emptyDir: {} },
        ],
      },
    });
    await kubectl(
      'wait',
      '-n',
      this.#namespace,
      'pod',
      '--all',
      '--for=condition=Ready',
      '--timeout=5m',
    );
  }
}
