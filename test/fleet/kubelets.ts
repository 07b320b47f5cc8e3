/** Stands in for the kubelets of all nodes: it runs each pod's container and reports its state. */
import type { V1Pod, V1PodStatus, V1Secret } from '@kubernetes/client-node';
import type { ObjectCache } from '../../src/operator/kubernetes-client/object-cache.ts';
import { isPodReady } from '../../src/operator/kubernetes-client/read-objects.ts';
import { type ObjectName, resources } from '../../src/operator/kubernetes-client/resources.ts';
import { type Container, type ContainerStart, commandOf } from './container.ts';
import { type ControlPlane, nameOf } from './control-plane.ts';
import { type Nodes, zoneOf } from './nodes.ts';

type Running = {
  readonly pod: V1Pod;
  readonly address: string;
  readonly container: Container;
  readonly startedAt: Date;
};

export class Kubelets {
  readonly pods: ObjectCache<V1Pod>;
  /** How many containers were started and stopped. */
  readonly counts = { started: 0, stopped: 0 };
  /** Stamps hand their Secrets over, which spares the API server a read for each member. */
  readonly knownSecrets = new Map<string, V1Secret>();
  readonly #failingProbes = new Set<string>();
  readonly #plane: ControlPlane;
  readonly #nodes: Nodes;
  readonly #start: (start: ContainerStart) => Promise<Container>;
  readonly #running = new Map<string, Running>();
  readonly #enqueue: ReturnType<ControlPlane['queue']>;

  constructor(
    plane: ControlPlane,
    nodes: Nodes,
    start: (start: ContainerStart) => Promise<Container>,
    onPod: (pod: V1Pod) => void,
  ) {
    this.#plane = plane;
    this.#nodes = nodes;
    this.#start = start;
    this.#enqueue = plane.queue((name) => this.#sync(name));
    this.pods = plane.follow<V1Pod>(resources.pod, (pod) => {
      this.#enqueue(pod);
      onPod(pod);
    });
  }

  get restarts(): number {
    return [...this.#running.values()].reduce((sum, one) => sum + one.container.restarts, 0);
  }

  podsIn(zone: number): readonly V1Pod[] {
    return [...this.pods.values()].filter(({ spec }) => zoneOf(spec?.nodeName ?? '') === zone);
  }

  /** Makes the readiness probes of these pods fail, and of no others. */
  failProbes(pods: readonly V1Pod[]): void {
    this.#failingProbes.clear();
    for (const { metadata } of pods) this.#failingProbes.add(metadata?.uid ?? '');
    for (const pod of this.pods.values()) this.#enqueue(pod);
  }

  /** Ends the containers of a zone, or all, and reports nothing. */
  kill(zone?: number): void {
    for (const [key, { pod, container }] of this.#running) {
      if (zone !== undefined && zoneOf(pod.spec?.nodeName ?? '') !== zone) continue;
      container.kill();
      this.#running.delete(key);
    }
  }

  async #sync({ namespace, name }: ObjectName): Promise<void> {
    const key = `${namespace}/${name}`;
    const pod = this.pods.get(namespace, name);
    const isLeaving = pod?.metadata?.deletionTimestamp !== undefined;
    let running = this.#running.get(key);
    if (running && (isLeaving || running.pod.metadata?.uid !== pod?.metadata?.uid)) {
      this.counts.stopped += 1;
      await running.container.stop();
      this.#running.delete(key);
      running = undefined;
    }
    if (pod === undefined || this.#nodes.stateOf(pod.spec?.nodeName ?? '') !== 'ready') return;
    if (isLeaving) return await this.#plane.removePod(pod);
    running ??= await this.#run(pod);
    this.#running.set(key, running);
    const status = statusOf(running, this.#failingProbes.has(pod.metadata?.uid ?? ''));
    if (gistOf({ status }) === gistOf(pod)) return;
    const patch = { metadata: { uid: pod.metadata?.uid }, status };
    this.pods.put(await this.#plane.client.mergePatch(resources.pod, nameOf(pod), patch, 'status'));
  }

  /** A stamped pod already has an address. */
  async #run(pod: V1Pod): Promise<Running> {
    const { namespace } = nameOf(pod);
    const address = pod.status?.podIP ?? this.#nodes.newAddress(zoneOf(pod.spec?.nodeName ?? ''));
    const container = await this.#start({
      pod,
      address,
      ...commandOf(pod),
      secret: (name) => this.#filesOf({ namespace, name }),
      onChange: () => this.#enqueue(pod),
    });
    this.counts.started += 1;
    return { pod, address, container, startedAt: new Date() };
  }

  async #filesOf(name: ObjectName): Promise<Readonly<Record<string, string>>> {
    const secret =
      this.knownSecrets.get(`${name.namespace}/${name.name}`) ??
      (await this.#plane.client.get<V1Secret>(resources.secret, name));
    if (secret === undefined) throw new Error(`Secret ${name.name} cannot be mounted yet`);
    return textsIn(secret);
  }
}

export function textsIn({ data = {} }: V1Secret): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(data).map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]),
  );
}

function gistOf(pod: V1Pod): string {
  const { restartCount, started } = pod.status?.containerStatuses?.[0] ?? {};
  return [pod.status?.podIP, isPodReady(pod), restartCount, started].join();
}

/** It has the fields of a real kubelet's report, because the operator keeps pods in memory. */
function statusOf(
  { pod, address, container, startedAt }: Running,
  failsProbe: boolean,
): V1PodStatus {
  const { isRunning, restarts: restartCount } = container;
  const ready = container.isReady && !failsProbe;
  const {
    name = '',
    image = '',
    resources = {},
    volumeMounts = [],
  } = pod.spec?.containers[0] ?? {};
  const condition = (type: string, holds: boolean) => ({
    type,
    status: holds ? 'True' : 'False',
    lastTransitionTime: new Date(),
  });
  const id = (pod.metadata?.uid ?? '').replaceAll('-', '').repeat(2);
  const ended = { reason: 'Error', exitCode: 1, finishedAt: new Date() };
  return {
    phase: 'Running',
    startTime: startedAt,
    podIP: address,
    podIPs: [{ ip: address }],
    hostIP: '127.0.0.1',
    hostIPs: [{ ip: '127.0.0.1' }],
    conditions: [
      ...['PodReadyToStartContainers', 'Initialized'].map((type) => condition(type, true)),
      ...['Ready', 'ContainersReady'].map((type) => condition(type, ready)),
      condition('PodScheduled', true),
    ],
    containerStatuses: [
      {
        name,
        image,
        imageID: `${image}@sha256:${id}`,
        containerID: `containerd://${id}`,
        ready,
        restartCount,
        started: isRunning,
        resources,
        volumeMounts,
        state: isRunning ? { running: { startedAt } } : { terminated: ended },
      },
    ],
  };
}
