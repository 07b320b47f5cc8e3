/** A Kubernetes with the operator and its clusters. Each cluster has a namespace of its own. */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KubernetesObject } from '@kubernetes/client-node';
import { quantityValue } from '../../src/base/text/quantity.ts';
import { apiVersion, type EtcdClusterStatus } from '../../src/operator/api/etcd-cluster.ts';
import type { Lease } from '../../src/operator/kubernetes/leader-election.ts';
import type { ObjectCache } from '../../src/operator/kubernetes-client/object-cache.ts';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { repositoryRoot } from '../support/processes/peers.ts';
import type { Container, ContainerStart } from './container.ts';
import {
  ControlPlane,
  changesIn,
  nameOf,
  namespaces,
  operatorName,
  summaryOf,
} from './control-plane.ts';
import { stampClusters } from './copied-clusters.ts';
import { Kubelets } from './kubelets.ts';
import { Nodes, prepareMachine } from './nodes.ts';
import { OperatorPod } from './operator-pod.ts';
import { RealMember } from './real-member.ts';
import { StandIns } from './stand-ins.ts';
import { Workloads } from './workloads.ts';

export type StoredCluster = KubernetesObject & { readonly status?: EtcdClusterStatus };

const spec = {
  size: 3,
  auth: { enabled: true },
  tls: { client: { provider: 'auto' }, peer: { provider: 'auto' } },
};

/** Only a hang reaches it, also with a thousand clusters on a crowded machine. */
const PATIENCE_MS = 600_000;
/** The operator is at rest once it has changed nothing for longer than it polls a stable cluster. */
const CALM_MS = 20_000;

export const realName = (at: number): string => `real-${at}`;
export const standInName = (at: number): string => `stand-in-${String(at).padStart(4, '0')}`;
export const isReal = (namespace: string): boolean => namespace.startsWith('real-');

export function holds({ status }: StoredCluster, type: string): boolean {
  // Until the operator's first write, a status has only the CRD's defaults.
  return status?.conditions?.some((one) => one.type === type && one.status === 'True') === true;
}

export function say(text: string): void {
  console.log(`${(performance.now() / 1_000).toFixed(0).padStart(5)} s  ${text}`);
}

export class Fleet implements AsyncDisposable {
  readonly folder: string;
  readonly plane: ControlPlane;
  readonly nodes: Nodes;
  readonly standIns = new StandIns();
  readonly kubelets: Kubelets;
  readonly workloads: Workloads;
  readonly clusters: ObjectCache<StoredCluster>;
  readonly chart: Awaited<ReturnType<ControlPlane['operator']>>;
  /** The leader first. */
  operators: OperatorPod[] = [];

  private constructor(folder: string, plane: ControlPlane, chart: Fleet['chart']) {
    this.folder = folder;
    this.plane = plane;
    this.chart = chart;
    this.nodes = new Nodes(plane, folder);
    this.kubelets = new Kubelets(
      plane,
      this.nodes,
      (start) => this.#startContainer(start),
      (pod) => this.workloads.podChanged(pod),
    );
    this.workloads = new Workloads(plane, this.nodes, this.kubelets.pods);
    this.clusters = plane.follow(resources.etcdCluster, () => {});
  }

  /** Logs and data stay in `.cache/fleet/NAME` until the next run. */
  static async start(name: string): Promise<Fleet> {
    const folder = join(repositoryRoot, '.cache/fleet', name);
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    prepareMachine(folder);
    const plane = await ControlPlane.start(folder);
    const fleet = new Fleet(folder, plane, await plane.operator());
    for (const zone of [1, 2, 3]) await fleet.nodes.addZone(zone);
    return fleet;
  }

  get all(): readonly StoredCluster[] {
    return [...this.clusters.values()];
  }

  get chartLimitMib(): number {
    return (quantityValue(this.chart.container.resources?.limits?.['memory'] ?? '') ?? 0) / 2 ** 20;
  }

  /** Starts both operator pods, the second once the first has the lease. */
  async startOperator(name: string, limitMib: number, flags: readonly string[] = []) {
    const start = async (role: string): Promise<void> => {
      const folder = join(this.folder, `${name}-${role}`);
      this.operators.push(await OperatorPod.start({ ...this.chart, folder, limitMib, flags }));
    };
    await start('leader');
    await this.until('the operator has the lease', async () => {
      const lease = await this.plane.client.get<Lease>(resources.lease, operatorName);
      return Boolean(lease?.spec?.holderIdentity);
    });
    await start('passive');
  }

  /** The passive pod goes first, so that it does not take over. */
  async stopOperator(): Promise<void> {
    for (const operator of this.operators.splice(0).reverse()) await operator.stop();
  }

  /** Has the running operator form these clusters. */
  async form(names: readonly string[]): Promise<void> {
    const { client } = this.plane;
    const count = this.all.length + names.length;
    for (const name of names) {
      await client.create(namespaces, { apiVersion: 'v1', kind: 'Namespace', metadata: { name } });
      const metadata = { namespace: name, name: 'main' };
      const cluster = { apiVersion, kind: 'EtcdCluster', metadata, spec };
      await client.create(resources.etcdCluster, cluster);
    }
    await this.until('the clusters are listed', () => this.all.length === count);
    await this.untilCalm();
  }

  /** Adds copies of the first cluster of stand-ins, while no operator runs. */
  async growTo(count: number): Promise<void> {
    const first = this.standIns.clusters.size;
    const numbers = Array.from({ length: count - this.all.length }, (_, at) => first + at);
    const { started } = this.kubelets.counts;
    this.workloads.isPaused = true;
    await stampClusters(this, standInName(0), new Map(numbers.map((at) => [standInName(at), at])));
    await this.until('the copies run', () => {
      const areStarted = this.kubelets.counts.started === started + 3 * numbers.length;
      return areStarted && this.all.length === count && this.workloads.count === 3 * count;
    });
    this.workloads.isPaused = false;
    this.kubelets.knownSecrets.clear();
  }

  /** Waits until every cluster is ready and the operator has stopped changing objects. */
  async untilCalm(): Promise<void> {
    const requests = this.plane.record();
    let [writes, sinceMs] = [0, performance.now()];
    await this.until('the operator is at rest', () => {
      const late = this.all.find((one) => !holds(one, 'Ready') || !holds(one, 'AuthReady'));
      const written = changesIn(requests());
      if (late || written.length > writes) [writes, sinceMs] = [written.length, performance.now()];
      if (late) return `${nameOf(late).namespace} has ${JSON.stringify(late.status?.conditions)}`;
      return performance.now() - sinceMs >= CALM_MS || `it has written ${summaryOf(written)}`;
    });
  }

  /** `ask` returns true, or else what is missing. An operator that ends fails the wait at once. */
  async until(what: string, ask: () => Promise<boolean | string> | boolean | string) {
    const startMs = performance.now();
    for (let toldMs = startMs; ; await sleep(250)) {
      this.checkReplicas();
      const answer = await ask();
      if (answer === true) return;
      const text = `${what}${answer === false ? '' : `: ${answer}`}`;
      if (performance.now() - startMs > PATIENCE_MS) throw new Error(`not in time: ${text}`);
      if (performance.now() - toldMs < 45_000) continue;
      toldMs = performance.now();
      say(`still waiting until ${text}`);
    }
  }

  checkReplicas(): void {
    for (const operator of this.operators) operator.check();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopOperator();
    await this.plane[Symbol.asyncDispose]();
    this.kubelets.kill();
  }

  async #startContainer(start: ContainerStart): Promise<Container> {
    const { namespace, name } = nameOf(start.pod);
    if (!isReal(namespace)) return await this.standIns.start(start);
    const member = await RealMember.start(start, this.folder);
    this.nodes.publish(start.address, `${name}.${start.pod.spec?.subdomain}.${namespace}.svc`);
    return member;
  }
}
