/** Stands in for Kubernetes' controllers and kubelet, for the one member of the cluster `db/main`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type {
  V1PersistentVolumeClaim,
  V1Pod,
  V1Secret,
  V1StatefulSet,
} from '@kubernetes/client-node';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import type { ApiVerbs } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { contentHash } from '../../../src/operator/resources/content-hash.ts';
import { commandOf } from '../../fleet/container.ts';
import { textsIn } from '../../fleet/kubelets.ts';
import { RealMember } from '../../fleet/real-member.ts';
import { freePort } from '../../support/network/ports.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import type { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';

type Api = ApiVerbs<'get' | 'create' | 'mergePatch' | 'delete'>;

export const named = (name: string) => ({ namespace: 'db', name });
export const imageOf = (version: string): string => `registry.example/etcd-ts:v${version}`;
/** A pod's ports are fixed, so each process takes a loopback address of its own. */
const address = `127.1.${(process.pid >> 7) % 256}.${(process.pid % 128) + 1}`;
const podName = named('main-0-0');
const revisionLabel = 'controller-revision-hash';

export class OneNode implements AsyncDisposable {
  readonly #api: Api;
  readonly #world: DbWorld;
  readonly #program: string;
  #operator: RunningCommand | undefined;
  #member: RealMember | undefined;

  /** `program` runs the operator, and the member whatever its image is. */
  constructor(api: Api, world: DbWorld, program: string) {
    this.#api = api;
    this.#world = world;
    this.#program = program;
  }

  async startOperator(kubeconfig: string, version: string): Promise<void> {
    const [file, own] = [this.#world.path('kubeconfig'), `127.0.0.1:${await freePort()}`];
    writeFileSync(file, kubeconfig);
    this.#operator = new RunningCommand(this.#program, [
      'operator',
      `--kubeconfig=${file}`,
      `--default-image=${imageOf(version)}`,
      `--metrics-address=${own}`,
      `--health-address=${own}`,
    ]);
  }

  /** Nothing moves between two calls of this. */
  runUntil(what: string, isSo: (status: EtcdClusterStatus) => unknown): Promise<EtcdClusterStatus> {
    const step = async () => {
      await this.#sync();
      const cluster = await this.#api.get(resources.etcdCluster, named('main'));
      const { status } = cluster as { readonly status?: EtcdClusterStatus };
      if (status && (await isSo(status))) return status;
      throw new Error(`${JSON.stringify(status)}\n${this.#operator?.output.slice(-3_000)}`);
    };
    return until(what, step, { pauseMs: 200 });
  }

  /** Runs etcdctl as the user `ann`, where the cluster has TLS and users. */
  async etcdctl(...args: readonly string[]): Promise<string> {
    const files = Object.entries(await this.#secret('main-client-tls'));
    for (const [name, text] of files) writeFileSync(this.#world.path(name), text);
    const { password } = await this.#secret('ann-login');
    const login = ['--cacert=ca.crt', '--insecure-skip-tls-verify', `--user=ann:${password}`];
    const to = `--endpoints=${password ? 'https' : 'http'}://${address}:2379`;
    return await this.#world.run('etcdctl', to, ...(password ? login : []), ...args);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#operator?.[Symbol.asyncDispose]();
    await this.#member?.stop();
  }

  async #secret(name: string): Promise<Readonly<Record<string, string>>> {
    return textsIn((await this.#api.get<V1Secret>(resources.secret, named(name))) ?? {});
  }

  async #sync(): Promise<void> {
    const api = this.#api;
    const set = await api.get<V1StatefulSet>(resources.statefulSet, named('main-0'));
    if (set === undefined) return;
    const revision = contentHash(set.spec?.template);
    const pod = await api.get<V1Pod>(resources.pod, podName);
    if (pod === undefined) return await this.#startPod(set, revision);
    const isOutdated = pod.metadata?.labels?.[revisionLabel] !== revision;
    if (isOutdated && set.spec?.updateStrategy?.type !== 'OnDelete') {
      await this.#member?.stop();
      await api.delete(resources.pod, podName, { uid: pod.metadata?.uid ?? '' });
      return;
    }
    const ready = this.#member?.isReady === true;
    if (pod.status?.containerStatuses?.[0]?.ready === ready) return;
    const state = { running: { startedAt: new Date().toISOString() } };
    const status = {
      phase: 'Running',
      podIP: address,
      podIPs: [{ ip: address }],
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
      containerStatuses: [{ name: 'etcd', image: '', imageID: '', restartCount: 0, ready, state }],
    };
    await api.mergePatch(resources.pod, podName, { status }, 'status');
    const seen = { observedGeneration: set.metadata?.generation, updateRevision: revision };
    await api.mergePatch(resources.statefulSet, named('main-0'), { status: seen }, 'status');
  }

  async #startPod(set: V1StatefulSet, revision: string): Promise<void> {
    const api = this.#api;
    const claimName = named('data-main-0-0');
    const claim = await api.get<V1PersistentVolumeClaim>(resources.volumeClaim, claimName);
    const status = { phase: 'Bound', capacity: claim?.spec?.resources?.requests };
    await api.mergePatch(resources.volumeClaim, claimName, { status }, 'status');
    const { metadata, spec = { containers: [] } } = set.spec?.template ?? {};
    const owner = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'main-0', controller: true };
    const pod = await api.create<V1Pod>(resources.pod, {
      apiVersion: 'v1',
      kind: 'Pod',
      spec,
      metadata: {
        ...metadata,
        ...podName,
        labels: { ...metadata?.labels, [revisionLabel]: revision },
        ownerReferences: [{ ...owner, uid: set.metadata?.uid ?? '' }],
      },
    });
    const start = {
      pod: { ...pod, spec: { ...spec, nodeName: 'node' } },
      address,
      ...commandOf(pod),
      secret: (name: string) => this.#secret(name),
      onChange: () => {},
    };
    this.#member = await RealMember.start(start, join(this.#world.folder, 'pods'), this.#program);
  }
}
