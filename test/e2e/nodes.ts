/**
 * What a test can do to the machines under Kubernetes. run.sh names the script that does it:
 * lab/node.sh for the lab, kind-node.sh for kind.
 */
import type { V1Node, V1NodeList, V1Pod, V1PodList } from '@kubernetes/client-node';
import { quantityValue } from '../../src/base/text/quantity.ts';
import { command, kubectl } from './kubernetes.ts';

const words = (text = ''): readonly string[] => text.split(' ').filter((word) => word !== '');
const script = process.env['E2E_NODE_SCRIPT'] ?? '';
/** For a cluster that was given: a command prefix that runs on its node. */
const nodeShell = words(process.env['E2E_NODE_SHELL']);
const ctr = words(process.env['E2E_CTR'] ?? 'ctr -n k8s.io');
const zoneLabel = 'topology.kubernetes.io/zone';

export const isLabOrKind = script !== '';

/** For a step's `skip`. */
export const missingNodeShell =
  !isLabOrKind && nodeShell.length === 0 && 'E2E_NODE_SHELL does not say how to reach the node';

/** For a step's `skip`: false if there are that many workers in three zones, which can be made to fail. */
export async function missingWorkers(count = 4): Promise<string | false> {
  if (!isLabOrKind) return 'only the nodes of the lab and of kind can be made to fail';
  if ((await workers()).length < count) return `needs ${count} workers: K8S_NODES=${count}`;
  const zones = (await workerNodes()).flatMap(
    ({ metadata }) => metadata?.labels?.[zoneLabel] ?? [],
  );
  return new Set(zones).size < 3 && `needs workers in three zones: label them with ${zoneLabel}`;
}

/** For a step's `skip`. On kind's only node, the pods of kube-system request nearly one core. */
export async function missingCpu(cores: number): Promise<string | false> {
  const system = await kubectl('get', 'pods', '-n', 'kube-system', '-o=json');
  const { items } = JSON.parse(system) as V1PodList;
  let free = 0;
  for (const { metadata, status } of await workerNodes()) {
    free += quantityValue(status?.allocatable?.['cpu'] ?? '0') ?? 0;
    const pods = items.filter(({ spec }) => spec?.nodeName === metadata?.name);
    for (const { resources } of pods.flatMap(({ spec }) => spec?.containers ?? []))
      free -= quantityValue(resources?.requests?.['cpu'] ?? '0') ?? 0;
  }
  return free < cores && `needs ${cores} cores for its pods' requests: add workers, K8S_NODES=3`;
}

export async function workers(): Promise<readonly ClusterNode[]> {
  return (await workerNodes()).map(({ metadata }) => new ClusterNode(metadata?.name ?? ''));
}

async function workerNodes(): Promise<readonly V1Node[]> {
  const { items } = JSON.parse(await kubectl('get', 'nodes', '-o=json')) as V1NodeList;
  return items.filter(
    ({ spec }) => !spec?.taints?.some(({ key }) => key.endsWith('/control-plane')),
  );
}

export class ClusterNode {
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }

  /** No FIN or RST leaves, and every process ends. The disk stays. */
  async losePower(): Promise<void> {
    await command(script, this.name, 'kill');
  }

  async start(): Promise<void> {
    await command(script, this.name, 'start');
  }

  /** All of its packets are dropped, in both directions, until `reconnect`. */
  async cutOff(): Promise<void> {
    await command(script, this.name, 'cut');
  }

  async reconnect(): Promise<void> {
    await command(script, this.name, 'heal');
  }

  /** The machine is gone with its disk; `start` then makes a new one under its name. */
  async destroy(): Promise<void> {
    await command(script, this.name, 'destroy');
  }
}

/** Signals a container from its node, because process 1 cannot be killed or stopped from inside. */
export async function signalContainer(pod: V1Pod, signal: 'KILL' | 'STOP' | 'CONT'): Promise<void> {
  const id = pod.status?.containerStatuses?.[0]?.containerID?.replace(/^.*:\/\//, '');
  if (id === undefined) throw new Error(`${pod.metadata?.name} has no container`);
  await onNodeOf(pod, ...ctr, 'tasks', 'kill', `--signal=SIG${signal}`, id);
}

export async function onNodeOf(pod: V1Pod, ...args: readonly string[]): Promise<void> {
  const [program = '', ...shell] = script ? [script, pod.spec?.nodeName ?? '', 'exec'] : nodeShell;
  await command(program, ...shell, ...args);
}
