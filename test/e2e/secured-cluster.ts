/** A cluster with TLS and users from its first manifest, and an application that writes to it. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelCredentials } from '@grpc/grpc-js';
import type { V1Pod } from '@kubernetes/client-node';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { readEtcdBackup } from '../../src/operator/api/backup/etcd-backup.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { ContinuousWriter } from './continuous-writer.ts';
import {
  api,
  clientEndpointAt,
  command,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  until,
} from './kubernetes.ts';
import { TestedCluster } from './tested-cluster.ts';

export const password = 'two words';
/**
 * The certificates name a user without rights, so a test fails if the operator or the writer is
 * mistaken for that user.
 */
export const tls = { peer: {}, client: { clientCertAuth: true, commonName: 'guest' } };
export const security = { tls, auth: { enabled: true } };

/** Declares the user `writer`, which may use the keys that a ContinuousWriter writes. */
export async function declareWriter(cluster: TestedCluster): Promise<void> {
  const literal = `--from-literal=password=${password}`;
  await kubectl('create', 'secret', 'generic', '-n', cluster.namespace, 'writer-login', literal);
  const permissions = [{ prefix: 'e2e/', access: 'ReadWrite' }];
  await cluster.declare('EtcdRole', 'writer', { permissions });
  const user = { roles: ['writer'], passwordSecretRef: { name: 'writer-login' } };
  await cluster.declare('EtcdUser', 'writer', user);
}

/** Makes clients for `writer` that share one login. They dial their pod, or else `address`. */
export function applicationOf(cluster: TestedCluster, address?: () => Promise<string>) {
  const login: Login = { token: undefined, pending: undefined };
  return async (pod: V1Pod, timeoutMs = 60_000): Promise<EtcdClient> =>
    new Application(
      clientEndpointAt((await address?.()) ?? pod.status?.podIP),
      timeoutMs,
      await cluster.security(pod),
      login,
    );
}

/** What openssl prints of a handshake with that port, whether or not it succeeds. */
export function greeting(pod: V1Pod | undefined, port: number): Promise<string> {
  const shell = `openssl s_client -connect ${pod?.status?.podIP}:${port} </dev/null 2>&1 || true`;
  return command('timeout', '10', 'sh', '-c', shell);
}

export class SecuredCluster extends TestedCluster {
  readonly application = applicationOf(this);
  readonly writer = new ContinuousWriter(this, this.application);
  /** A snapshot has every change up to its backup's revision, and may have some later ones. */
  readonly #saved = { fromRevision: 0, toRevision: 0 };
  #isWatching = true;
  #watching = Promise.resolve();
  #lostQuorum: string | undefined;

  constructor(namespace: string) {
    super(namespace);
    after(() => Promise.all([this.#stopWatching(), this.writer.stop()]));
  }

  /** Installs the operator, forms three members and starts the writer. */
  async begin(spec: object = {}): Promise<void> {
    await installOperator();
    await makeNamespace(this.namespace);
    await declareWriter(this);
    await this.declare('EtcdUser', 'guest');
    await this.apply({ size: 3, ...security, ...spec });
    await this.settled(3);
    await this.assertNoRestarts();
    await this.writer.start();
    this.#watching = this.#watchStatus();
  }

  /** Makes a verified backup, and waits for writes that it does not have. */
  async backUpUnderLoad(): Promise<void> {
    const { namespace, writer, application } = this;
    await makeClaim(namespace, 'backups');
    await this.declare('EtcdBackup', 'good', { destination: { pvc: { claimName: 'backups' } } });
    const saved = await until('the end of the backup', async () => {
      const found = await api.get(resources.etcdBackup, { namespace, name: 'good' });
      const status = found && readEtcdBackup(found).status;
      if (status?.phase === 'Completed' || status?.phase === 'Failed') return status;
      throw new Error(JSON.stringify(status));
    });
    assert.deepEqual([saved.phase, saved.verified], ['Completed', true], JSON.stringify(saved));
    this.#saved.fromRevision = saved.revision ?? 0;
    this.#saved.toRevision = await this.askOne(newestWrite, application);
    await until('later writes', () => writer.ledger.lostAfter(this.#saved.toRevision).length > 0);
  }

  /** Asserts that the members then have every write before that backup, and none after it. */
  async restoreBackup(): Promise<void> {
    const { writer, application } = this;
    const { clusterID: replaces } = await this.settled(3);
    await this.patch({ restore: { backupRef: { name: 'good' }, replaces } });
    await this.statusWith('another id', ({ clusterID }) => clusterID !== replaces);
    await this.settled(3);
    const reached = await this.askOne(newestWrite, application);
    assert.ok(
      this.#saved.fromRevision <= reached && reached <= this.#saved.toRevision,
      `${reached}`,
    );
    const later = writer.ledger.lostAfter(reached);
    const lost = await this.ask((client) => writer.ledger.complaints(client), application);
    assert.deepEqual(lost, [later, later, later]);
    await this.askOne((client) => assert.rejects(client.get('e2e/x'), /permission denied/));
  }

  async assertQuorumWasNeverLost(): Promise<void> {
    await this.#stopWatching();
    assert.equal(this.#lostQuorum, undefined);
  }

  #stopWatching(): Promise<void> {
    this.#isWatching = false;
    return this.#watching;
  }

  /** Sees every status that lasts long enough for a user to see it. */
  async #watchStatus(): Promise<void> {
    while (this.#isWatching) {
      const status = await this.status().catch(() => undefined);
      const isLost =
        status?.phase === 'QuorumLost' ||
        status?.conditions.some(({ reason }) => reason === 'QuorumLost') === true;
      if (isLost) this.#lostQuorum ??= JSON.stringify(status);
      await sleep(100);
    }
  }
}

async function newestWrite(client: EtcdClient): Promise<number> {
  const written = { key: utf8Bytes('e2e/'), rangeEnd: utf8Bytes('e2e0'), keysOnly: true };
  const { kvs } = await client.range(written);
  return kvs.reduce((newest, { modRevision }) => Math.max(newest, modRevision), 0);
}

type Login = { token: string | undefined; pending: Promise<void> | undefined };

/**
 * Behaves like etcd's own clients: it logs in on demand, shares one token between all members and
 * retries calls that were refused for lack of a token.
 */
class Application extends EtcdClient {
  readonly #endpoint: string;
  readonly #security: ChannelCredentials;
  readonly #login: Login;

  constructor(endpoint: string, timeoutMs: number, security: ChannelCredentials, login: Login) {
    super(endpoint, timeoutMs, security);
    this.#endpoint = endpoint;
    this.#security = security;
    this.#login = login;
  }

  override async call<T>(
    path: string,
    request: Uint8Array,
    decode: (bytes: Uint8Array) => T,
  ): Promise<T> {
    const login = this.#login;
    const used = login.token;
    this.token = used;
    try {
      return await super.call(path, request, decode);
    } catch (error) {
      const wants =
        used === undefined ? /user name is empty|permission denied/ : /invalid auth token/;
      if (!wants.test(String(error))) throw error;
      if (login.token === used) await (login.pending ??= this.#logIn());
      this.token = login.token;
      return await super.call(path, request, decode);
    }
  }

  /** Uses a long timeout, because a login is slow by design and a retry only adds load. */
  async #logIn(): Promise<void> {
    const client = new EtcdClient(this.#endpoint, 20_000, this.#security);
    try {
      this.#login.token = await client.login('writer', password);
    } finally {
      client.close();
      this.#login.pending = undefined;
    }
  }
}
