/** The fleet's Nodes and its network. The pods of a zone have the addresses of one 127.N.0.0/16. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { V1Node } from '@kubernetes/client-node';
import { resources } from '../../src/operator/kubernetes-client/resources.ts';
import { prepareNetwork } from '../bench/failover/cut.ts';
import type { ControlPlane } from './control-plane.ts';

/** A thousand clusters put a hundred members on each. */
export const NODES_PER_ZONE = 10;

/** `silent`: it has lost power, whether or not Kubernetes has noticed. */
type NodeState = 'ready' | 'silent';

export const nodeName = (zone: number, at: number): string => `node-${zone}-${at}`;
export const zoneName = (zone: number): string => `zone-${zone}`;
export const zoneOf = (node: string): number => Number(node.split('-')[1]);

/** Brings loopback up and gives this process's mount namespace a pod's view of names. */
export function prepareMachine(folder: string): void {
  if (process.env['FLEET_OWN_MACHINE'] === undefined || process.pid !== 1) {
    throw new Error('a fleet changes routes and mounts: run it through test/fleet/own-machine.sh');
  }
  // The first process of a namespace gets no signal that it has no handler for.
  for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => process.exit(1));
  prepareNetwork();
  const files = {
    hosts: '127.0.0.1 localhost\n',
    'resolv.conf': 'search svc.cluster.local\nnameserver 127.0.0.1\n',
  };
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(folder, name), text);
    execFileSync('mount', ['--bind', join(folder, name), `/etc/${name}`]);
  }
}

export class Nodes {
  readonly #plane: ControlPlane;
  readonly #hostsFile: string;
  readonly #states = new Map<string, NodeState>();
  #addresses = 0;

  constructor(plane: ControlPlane, folder: string) {
    this.#plane = plane;
    this.#hostsFile = join(folder, 'hosts');
  }

  /** Undefined once the Node is deleted. */
  stateOf(node: string): NodeState | undefined {
    return this.#states.get(node);
  }

  get ready(): readonly string[] {
    return [...this.#states.keys()].filter((node) => this.stateOf(node) === 'ready');
  }

  newAddress(zone: number): string {
    const at = this.#addresses++;
    return `127.${zone}.${Math.floor(at / 250)}.${(at % 250) + 1}`;
  }

  /** Only real members resolve each other's names. */
  publish(address: string, host: string): void {
    appendFileSync(this.#hostsFile, `${address} ${host} ${host}.cluster.local\n`);
  }

  async addZone(zone: number): Promise<void> {
    for (const name of nodesOf(zone)) {
      const labels = {
        'kubernetes.io/hostname': name,
        'topology.kubernetes.io/zone': zoneName(zone),
      };
      const node = { apiVersion: 'v1', kind: 'Node', metadata: { name, labels } };
      await this.#plane.client.create<V1Node>(resources.node, { ...node, ...readiness('True') });
      this.#states.set(name, 'ready');
    }
  }

  /** From now on nothing leaves the zone, not even a reset: connections hang, as in a power loss. */
  silence(zone: number): void {
    execFileSync('ip', ['rule', 'add', 'pref', '2', 'from', `127.${zone}.0.0/16`, 'blackhole']);
    for (const name of nodesOf(zone)) this.#states.set(name, 'silent');
  }

  /** What the node controller writes when its grace period is over. */
  async markUnreachable(zone: number): Promise<void> {
    const { client } = this.#plane;
    const taints = ['NoSchedule', 'NoExecute'].map((effect) => ({
      key: 'node.kubernetes.io/unreachable',
      effect,
    }));
    for (const name of nodesOf(zone)) {
      const node = { namespace: '', name };
      await client.mergePatch(resources.node, node, readiness('Unknown'), 'status');
      await client.mergePatch(resources.node, node, { spec: { taints } });
    }
  }

  async deleteZone(zone: number): Promise<void> {
    for (const name of nodesOf(zone)) {
      const { code, text } = await this.#plane.server.send('DELETE', `/api/v1/nodes/${name}`);
      if (code !== 200) throw new Error(text);
      this.#states.delete(name);
    }
  }
}

function nodesOf(zone: number): readonly string[] {
  return Array.from({ length: NODES_PER_ZONE }, (_, at) => nodeName(zone, at));
}

function readiness(status: 'True' | 'Unknown'): Pick<V1Node, 'status'> {
  return { status: { conditions: [{ type: 'Ready', status, lastTransitionTime: new Date() }] } };
}
