/**
 * The operator's controller with a formed cluster of three: a Kubernetes API server in memory, and
 * members that answer. Time passes only when a test says so.
 */
import type { KubernetesObject, V1StatefulSet } from '@kubernetes/client-node';
import { silentLog } from '../../../src/base/log.ts';
import {
  apiVersion,
  clusterKind,
  type EtcdClusterStatus,
} from '../../../src/operator/api/etcd-cluster.ts';
import { Controller } from '../../../src/operator/kubernetes/controller.ts';
import { EventRecorder } from '../../../src/operator/kubernetes-client/event-recorder.ts';
import { objectPath, resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { OperatorMetrics } from '../../../src/operator/metrics.ts';
import { podAddresses } from '../../../src/operator/resources/pod-settings.ts';
import { ManualClock, turns } from '../manual-clock.ts';
import { until } from '../until.ts';
import { FakeApiServer } from './fake-api-server.ts';
import { loopbackPod } from './loopback-pod.ts';
import { ObservedMembers } from './observed-members.ts';
import { clusterOf, podSettings } from './operator-fixtures.ts';

const names = ['main-0', 'main-1', 'main-2'];
const cluster = { namespace: 'db', name: 'main' };

export class FormedCluster implements AsyncDisposable {
  readonly server = new FakeApiServer();
  readonly clock = new ManualClock();
  readonly etcd: ObservedMembers;
  readonly #abort = new AbortController();
  readonly #running: Promise<void>;

  private constructor(etcd: ObservedMembers, spec: object) {
    this.etcd = etcd;
    const metadata = { ...cluster, uid: 'uid-main', generation: 1 };
    // The members of this fixture have http peer URLs.
    const plain = { tls: { peer: { enabled: false } }, ...spec };
    const manifest = { apiVersion, kind: clusterKind, metadata, spec: plain };
    this.server.store(resources.etcdCluster, manifest as KubernetesObject);
    const metrics: OperatorMetrics = new OperatorMetrics({
      queueDepth: () => 0,
      isLeading: () => true,
    });
    const controller = new Controller({
      client: this.server,
      namespaces: [],
      settings: podSettings,
      clock: this.clock,
      log: silentLog,
      metrics,
      events: new EventRecorder(this.server, 'test', this.clock, silentLog),
      mayAct: () => true,
    });
    this.#running = controller.run(this.#abort.signal);
  }

  static async start(spec: object): Promise<FormedCluster> {
    const members = names.map((name) => ({
      name,
      peerUrl: podAddresses.of(clusterOf({}), name).peerUrl,
    }));
    const etcd = await ObservedMembers.start(members);
    const formed = new FormedCluster(etcd, spec);
    await formed.passUntil('three workloads', () => names.every((name) => formed.workload(name)));
    formed.runPods();
    await formed.passUntil('a leader in the status', () => formed.status?.leaderID === '1');
    // A stream that opens later misses what a test says, and begins with term 1.
    await formed.passUntil('a stream to every member', () => etcd.streamCount === names.length);
    return formed;
  }

  /** Advances time until `isSo` holds. Long steps look like silence, so disable fast failover. */
  passUntil(what: string, isSo: () => unknown, stepMs = 50): Promise<true> {
    return until(what, async () => {
      this.etcd.speak(1);
      this.clock.advance(stepMs);
      await turns(6);
      return Boolean(isSo());
    });
  }

  /** Stands in for Kubernetes by giving each workload a ready pod. */
  runPods(): void {
    for (const [at, name] of names.entries()) {
      const workload = this.workload(name);
      if (workload === undefined) continue;
      this.server.store(resources.pod, loopbackPod(workload, this.etcd.ports[at] ?? 0));
    }
  }

  /** Changes the spec as a user would. */
  change(spec: object): void {
    const object = this.server.objects.get(objectPath(resources.etcdCluster, cluster));
    const generation = (object?.metadata?.generation ?? 0) + 1;
    const before = (object as { readonly spec?: object } | undefined)?.spec;
    this.server.store(resources.etcdCluster, {
      ...object,
      metadata: { ...object?.metadata, generation },
      spec: { ...before, ...spec },
    });
  }

  workload(name: string): V1StatefulSet | undefined {
    return this.server.objects.get(objectPath(resources.statefulSet, { ...cluster, name }));
  }

  get status(): EtcdClusterStatus | undefined {
    const found = this.server.objects.get(objectPath(resources.etcdCluster, cluster));
    return (found as { readonly status?: EtcdClusterStatus } | undefined)?.status;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#abort.abort();
    await this.#running;
    await this.etcd[Symbol.asyncDispose]();
  }
}
