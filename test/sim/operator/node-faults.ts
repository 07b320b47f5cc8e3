/** Draws a seed's nodes, and what happens to them. */
import { clusterSelector } from '../../../src/operator/resources/labels.ts';
import type { World } from './cluster-model.ts';
import { chance, pick } from './draw.ts';
import { hostLabel, type Node, zoneLabel } from './nodes.ts';
import { quorum } from './objects.ts';

/** Creates the nodes, and returns scheduling rules for the manifest that they can satisfy. */
export function drawNodes({ nodes, random, cluster, admission }: World): object {
  const [count, zones] = [pick(random, [1, 2, 3, 3, 4, 4, 5, 7]), pick(random, [0, 1, 2, 3, 3])];
  const zone = (at: number) => (zones === 0 ? {} : { [zoneLabel]: `zone-${at % zones}` });
  const isDedicated = chance(random, 25);
  if (isDedicated && chance(random, 50)) admission.toleratedTaint = 'dedicated';
  nodes.all.clear();
  for (let at = 0; at < count; at += 1) {
    nodes.add({ ...zone(at), pool: 'db' }, isDedicated ? 'dedicated' : undefined);
  }
  if (chance(random, 50)) nodes.add(zone(count), isDedicated ? undefined : 'control-plane');
  const apart = {
    topologyKey: hostLabel,
    labelSelector: { matchLabels: clusterSelector(cluster) },
  };
  const podAntiAffinity = { requiredDuringSchedulingIgnoredDuringExecution: [apart] };
  return {
    ...(count === 7 && chance(random, 50) && { affinity: { podAntiAffinity } }),
    ...(isDedicated && {
      nodeSelector: { pool: 'db' },
      ...(!admission.toleratedTaint && { tolerations: [{ key: 'dedicated', operator: 'Exists' }] }),
    }),
  };
}

/** Faults that destroy data need a cluster that `isWhole`. The others come at any time. */
export function nodeFault(world: World, isWhole: boolean): void {
  const { nodes, random, clock } = world;
  const running = [...nodes.all.values()].filter(({ off }) => off === undefined);
  // A deleted claim lasts only as long as its pod.
  if (running.length === 0 || !world.hasLastingVolumes) return;
  const node = pick(random, running);
  const zone = running.filter(({ labels }) => labels[zoneLabel] === node.labels[zoneLabel]);
  const many = running.filter((one) => one === node || chance(random, 40));
  const ms = pick(random, [10_000, 60_000, 200_000, 900_000]);
  const cordon = (isDrain: boolean) => () => {
    node.cordon = { isDrain, untilMs: clock.wallMs() + ms };
  };
  const off = (one: Node): void => nodes.powerOff(one, ms);
  const die = (one: Node): void => nodes.powerOff(one, Infinity);
  const remove = (one: Node): void => nodes.delete(one);
  const [kind, victims, loss, strike] = pick(random, [
    ['cordon', [node], 'none', cordon(false)],
    ['drain', [node], 'none', cordon(true)],
    ['drain', [node], 'none', cordon(true)],
    ['power loss', [node], 'memory', off],
    ['power loss of many', many, 'memory', off],
    ['power loss of a zone', zone, 'memory', off],
    ['dead node', [node], 'machine', die],
    ['dead node', [node], 'machine', die],
    ['deleted node', [node], 'machine', remove],
    ['zone without nodes', zone, 'machine', remove],
  ] as const);
  const isFinal = loss === 'machine' || (loss === 'memory' && world.isMemory());
  if (isFinal && !(isWhole && canSpare(world, victims))) return;
  world.trace.push(`fault: ${kind} ${victims.map(({ name }) => name).join()} (${ms / 1_000} s)`);
  world.events.push(kind);
  for (const one of victims) {
    strike(one);
    if (loss === 'machine') nodes.order(one, ms);
  }
}

/** Whether enough data is elsewhere: one disk to recover from, or a quorum in memory. */
function canSpare(world: World, victims: readonly Node[]): boolean {
  const left = world.voters().filter(({ name }) => {
    const home = world.isMemory()
      ? world.pods.get(name)?.nodeName
      : world.volumes.get(name)?.affinity?.value;
    return !victims.some((one) => one.name === home);
  });
  return left.length >= (world.isMemory() ? quorum(world.voters().length) : 1);
}
