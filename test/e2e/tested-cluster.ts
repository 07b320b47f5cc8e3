/** An EtcdCluster as the stories see it: what a user applies, and what the status and pods show. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';
import type { V1Pod, V1Secret } from '@kubernetes/client-node';
import type {
  Condition,
  EtcdClusterStatus,
  FailoverStatus,
} from '../../src/operator/api/etcd-cluster.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { patienceMs } from '../support/until.ts';
import type { ContinuousWriter } from './continuous-writer.ts';
import {
  api,
  applyManifest,
  clientEndpointAt,
  command,
  kubectl,
  podsOf,
  testProcess,
  until,
} from './kubernetes.ts';

type ClusterObject = {
  readonly metadata?: { readonly generation?: number; readonly uid?: string };
  readonly status?: EtcdClusterStatus;
};

/** A change of TLS takes six restarts in a row, possibly on a busy machine. */
export const longPatienceMs = 4 * patienceMs;

/** For `failoverAfter`: neither the members' own evidence nor their timeout comes before the operator. */
export const operatorFailsOver = {
  etcdOptions: ['--fast-failover=false', '--election-timeout=3000'],
};

/** The server ends at every start, because these keys do not exist. */
export const crashingOption =
  '--auth-token=jwt,pub-key=/nowhere/a,priv-key=/nowhere/b,sign-method=RS256';

export class TestedCluster {
  readonly namespace: string;
  readonly name: string;
  #openedUid: string | undefined;

  constructor(namespace: string, name = 'main') {
    this.namespace = namespace;
    this.name = name;
  }

  apply(spec: object): Promise<void> {
    return this.#apply('EtcdCluster', this.name, spec);
  }

  /** Applies a user, role, backup or schedule of this cluster. */
  declare(kind: string, name: string, spec: object = {}): Promise<void> {
    return this.#apply(kind, name, { clusterRef: this.name, ...spec });
  }

  async patch(spec: object): Promise<void> {
    const merge = ['--type=merge', '-p', JSON.stringify({ spec })];
    await kubectl('patch', 'etcdcluster', '-n', this.namespace, this.name, ...merge);
  }

  async delete(): Promise<void> {
    await kubectl('delete', 'etcdcluster', '-n', this.namespace, this.name);
  }

  async status(): Promise<EtcdClusterStatus | undefined> {
    return (await this.#object())?.status;
  }

  async condition(type: string): Promise<Condition | undefined> {
    return (await this.status())?.conditions.find((one) => one.type === type);
  }

  /** Waits until the conditions, as JSON, match. */
  async says(words: RegExp): Promise<void> {
    await until(`the conditions of ${this.name} match ${words}`, async () => {
      assert.match(JSON.stringify((await this.status())?.conditions), words);
      return true;
    });
  }

  /** Waits for a matching status of the newest generation. */
  statusWith(
    what: string,
    isWanted: (status: EtcdClusterStatus) => boolean | Promise<boolean>,
    limitMs?: number,
  ): Promise<EtcdClusterStatus> {
    const ask = async (): Promise<EtcdClusterStatus> => {
      const { metadata, status } = (await this.#object()) ?? {};
      const isNow = status !== undefined && status.observedGeneration === metadata?.generation;
      if (isNow && (await isWanted(status))) return status;
      throw new Error(`${status?.phase} ${status?.ready}: ${JSON.stringify(status?.conditions)}`);
    };
    return until(`${this.name} has ${what}`, ask, limitMs);
  }

  /** Waits for a failed update, and for as many voters as `before` with the last good template. */
  rolledBack(before: readonly { readonly templateHash: string }[]) {
    return this.statusWith(
      'its last good template back',
      ({ update, members, lastGoodTemplate }) => {
        // An earlier release gave the same template another hash.
        const good = [lastGoodTemplate?.hash, ...before.map(({ templateHash }) => templateHash)];
        const isBack = members.every(
          (one) => one.phase === 'Ready' && good.includes(one.templateHash),
        );
        return update?.phase === 'RolledBack' && members.length === before.length && isBack;
      },
    );
  }

  /** Waits until the cluster is Healthy at that size, with TLS and users as its manifest says. */
  settled(size: number): Promise<EtcdClusterStatus> {
    const isBehind = ({ type, status }: Condition): boolean =>
      ['TLSReady', 'AuthReady'].includes(type) && status === 'False';
    const isSettled = async (status: EtcdClusterStatus): Promise<boolean> => {
      // The pods count too, because the status may not yet show one that was just deleted.
      const pods = await this.pods();
      return (
        status.phase === 'Healthy' &&
        status.ready === `${size}/${size}` &&
        [status.memberCount, status.updatedMembers, pods.length].every((n) => n === size) &&
        !status.conditions.some(isBehind) &&
        pods.every(isReady)
      );
    };
    return this.statusWith(`${size} healthy members`, isSettled, longPatienceMs);
  }

  /** Waits until the status no longer has the member of that id. */
  without(id: string): Promise<EtcdClusterStatus> {
    return this.statusWith(`no member ${id}`, ({ members }) => members.every((m) => m.id !== id));
  }

  /** Runs the command that the status gives for a lost quorum. */
  async confirmRecovery(): Promise<void> {
    // A command holds for the facts that it was printed with, and those may still be settling.
    await until('the recovery begins', async () => {
      const { recovery } = (await this.status()) ?? {};
      const phase = recovery?.quorumLoss?.phase;
      if (phase === undefined) return recovery?.dataLoss !== undefined;
      if (phase !== 'WaitingForConfirmation') return true;
      const typed = /kubectl annotate .*$/.exec(
        (await this.condition('QuorumLost'))?.message ?? '',
      );
      if (typed !== null) await command('sh', '-c', typed[0]);
      return false;
    });
  }

  /** Waits for the status to report a failover newer than `before`. */
  failoverAfter(before: EtcdClusterStatus): Promise<FailoverStatus> {
    return until('a failover in the status', async () => {
      const failover = (await this.status())?.failover;
      return failover !== undefined && failover.count > (before.failover?.count ?? 0) && failover;
    });
  }

  /** The leader of three settled members. They are asked themselves, because the status lags. */
  leader(connect?: (pod: V1Pod) => Promise<EtcdClient>) {
    return until('a leader in the status', async () => {
      const status = await this.settled(3);
      const ids = await this.ask(async (one) => (await one.status()).leader.toString(16), connect);
      const member = status.members.find(({ id }) => id === status.leaderID);
      const pod = (await this.pods()).find((one) => one.metadata?.name === `${member?.name}-0`);
      if (member === undefined || pod === undefined) return undefined;
      return ids.every((id) => id === member.id) && { status, member, pod };
    });
  }

  pods(): Promise<readonly V1Pod[]> {
    return podsOf(this);
  }

  async podUids(): Promise<ReadonlySet<string>> {
    return new Set((await this.pods()).map(({ metadata }) => metadata?.uid ?? ''));
  }

  async assertNoRestarts(): Promise<void> {
    for (const { status } of await this.pods()) {
      assert.equal(status?.containerStatuses?.[0]?.restartCount, 0);
    }
  }

  /** One file of a Secret in the cluster's namespace; '' if either is not there. */
  async secret(name: string, file: string): Promise<string> {
    const secret = await api.get<V1Secret>(resources.secret, { namespace: this.namespace, name });
    return Buffer.from(secret?.data?.[file] ?? '', 'base64').toString();
  }

  /** Plain connections if the member accepts them, otherwise the certificate in that Secret. */
  async security(pod: V1Pod, name = `${this.name}-client-tls`): Promise<ChannelCredentials> {
    const stage = pod.metadata?.annotations?.['etcd-ts.dev/tls'] ?? '';
    if (!stage.includes('client=tls')) return credentials.createInsecure();
    const secret = await api.get<V1Secret>(resources.secret, { namespace: this.namespace, name });
    const bytes = (file: string): Buffer => Buffer.from(secret?.data?.[file] ?? '', 'base64');
    return credentials.createSsl(bytes('ca.crt'), bytes('tls.key'), bytes('tls.crt'));
  }

  async client(pod: V1Pod, timeoutMs = 20_000, secret?: string): Promise<EtcdClient> {
    return new EtcdClient(
      clientEndpointAt(pod.status?.podIP),
      timeoutMs,
      await this.security(pod, secret),
    );
  }

  /** A client that has logged in as root. */
  readonly rootClient = async (pod: V1Pod): Promise<EtcdClient> => {
    const client = await this.client(pod, 30_000);
    await client.login('root', await this.secret(`${this.name}-root`, 'password'));
    return client;
  };

  /** Asks every member in turn. */
  async ask<T>(
    body: (client: EtcdClient) => Promise<T>,
    connect = (pod: V1Pod) => this.client(pod),
  ): Promise<readonly T[]> {
    const answers: T[] = [];
    for (const pod of await this.pods()) answers.push(await using(await connect(pod), body));
    return answers;
  }

  async askOne<T>(
    body: (client: EtcdClient) => Promise<T>,
    connect = (pod: V1Pod) => this.client(pod),
  ): Promise<T> {
    const [pod] = await this.pods();
    assert.ok(pod !== undefined, `${this.name} has a pod`);
    return await using(await connect(pod), body);
  }

  /** Stops the writer, and asserts that each of three members has all that it acknowledged. */
  async assertKept(
    t: TestContext,
    writer: ContinuousWriter,
    connect?: (pod: V1Pod) => Promise<EtcdClient>,
  ): Promise<void> {
    const { ledger } = writer;
    await until('more than 100 writes', () => ledger.acknowledgedCount > 100);
    await writer.stop();
    t.diagnostic(`${ledger.acknowledgedCount} of ${ledger.issuedCount} writes acknowledged`);
    t.diagnostic(`not acknowledged: ${writer.refusals()}`);
    assert.deepEqual(await this.ask((client) => ledger.complaints(client), connect), [[], [], []]);
  }

  async #object(): Promise<ClusterObject | undefined> {
    const { namespace, name } = this;
    const found: ClusterObject | undefined = await api.get(resources.etcdCluster, {
      namespace,
      name,
    });
    if (found?.status?.network?.defaultPolicy) await this.#admitTests(found.metadata?.uid ?? '');
    return found;
  }

  /**
   * The default policy keeps this process out. One more adds it, as a user's would, and leaves the
   * default in force. It goes with the cluster, so that a successor does not find it there first.
   */
  async #admitTests(uid: string): Promise<void> {
    if (this.#openedUid === uid) return;
    const { namespace, name } = this;
    const owner = { apiVersion: 'etcd-ts.dev/v1alpha1', kind: 'EtcdCluster', name, uid };
    // Through a Service it has a node's address.
    const from = ['0.0.0.0/0', '::/0'].map((cidr) => ({ ipBlock: { cidr } }));
    await api.apply(resources.networkPolicy, {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { namespace, name: `tests-${uid}`, ownerReferences: [owner] },
      spec: {
        podSelector: { matchLabels: { 'etcd-ts.dev/cluster': name } },
        ingress: [
          { from, ports: [{ port: 2379 }] },
          { from: testProcess, ports: [{ port: 2380 }] },
        ],
      },
    });
    this.#openedUid = uid;
  }

  #apply(kind: string, name: string, spec: object): Promise<void> {
    const metadata = { namespace: this.namespace, name };
    return applyManifest({ apiVersion: 'etcd-ts.dev/v1alpha1', kind, metadata, spec });
  }
}

function using<T>(client: EtcdClient, body: (client: EtcdClient) => Promise<T>): Promise<T> {
  return body(client).finally(() => client.close());
}

export function isReady({ metadata, status }: V1Pod): boolean {
  const ready = status?.conditions?.find(({ type }) => type === 'Ready');
  return metadata?.deletionTimestamp === undefined && ready?.status === 'True';
}
