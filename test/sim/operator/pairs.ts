/**
 * The enumeration: every operation, at each of its phases, meets every other request and every kind
 * of fault. The person acts only on a Stalled cluster, so a wait without an end fails its case.
 */

import { seededRandom } from '../../../src/base/random.ts';
import { replaceAnnotation } from '../../../src/operator/core/operations/remedy.ts';
import { clusterSelector } from '../../../src/operator/resources/labels.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import { World } from './cluster-model.ts';
import { hostLabel } from './nodes.ts';
import type { Listed } from './objects.ts';
import { Operator } from './operator.ts';
import { Person } from './person.ts';
import { upgradeEvent, upgradeOperator } from './released-status.ts';
import { comeToRest, traceOf } from './rest.ts';
import { canLose, strike, troubles } from './troubles.ts';
import { windows } from './updates.ts';

/** Returns false if it cannot happen now. */
type Incident = (world: World, victim: Listed, operator: Operator) => unknown;

const destination = { pvc: { claimName: 'backups' } };
const set =
  (path: string, value: unknown): Incident =>
  (world) =>
    world.set(path, value);
const onDisks =
  (event: Incident): Incident =>
  (world, ...rest) =>
    !world.isMemory() && event(world, ...rest);
const nodeOf = (world: World, { name }: Listed) =>
  world.nodes.all.get(world.pods.get(name)?.nodeName ?? '');

const requests = {
  'scale out': set('size', 5),
  'scale in': set('size', 1),
  update: set('etcdOptions', ['--snapshot-count=7']),
  'bad update': (world) =>
    world.cluster.status?.lastGoodTemplate !== undefined &&
    world.set('etcdOptions', ['--host-whitelist=crashes']),
  tls: set('tls', { peer: {}, client: {} }),
  authentication: set('auth', { enabled: true }),
  replace: (world, { id }) => world.annotate(replaceAnnotation, id.toString(16)),
  move: onDisks(set('storageSpec.storageClassName', 'network')),
  grow: onDisks(set('storageSpec.volumeSizeRequest', '20Gi')),
  hibernate: onDisks(set('hibernate', true)),
  fence: onDisks((world, { name }) => world.set('fencedMembers', [name || 'main-0'])),
  defragment: (world) => [
    world.store.compact(),
    world.set('maintenance.defrag.freeSpaceAbove', '1'),
  ],
  restore: (world) => {
    const replaces = world.cluster.status?.clusterID;
    return Boolean(replaces) && world.set('restore', { replaces, name: 'good', destination });
  },
} satisfies Record<string, Incident>;

/** Longer than a deadline. */
export const faultMs = 700_000;

const faults = {
  ...Object.fromEntries(
    Object.keys(troubles).map((name): [string, Incident] => [
      name,
      (world, victim) => strike(world, name, victim, faultMs),
    ]),
  ),
  'the operator is killed': (_, __, operator) => operator.kill(),
  [upgradeEvent]: (world, _, operator) => upgradeOperator(world, operator),
  'the status is lost': (world, _, operator) => {
    world.cluster = { ...world.cluster, status: undefined };
    operator.kill();
  },
  'a workload is deleted': onDisks(
    (world, { name }) => world.hasLastingVolumes && world.hasSettled && world.deleteWorkload(name),
  ),
  'a node dies': (world, victim) => {
    const node = nodeOf(world, victim);
    if (
      node === undefined ||
      !canLose(world, ...world.members.filter((one) => nodeOf(world, one) === node))
    )
      return false;
    world.nodes.order(node, faultMs);
    return world.nodes.powerOff(node, Infinity);
  },
  'a node is drained': (world, victim) =>
    world.hasLastingVolumes &&
    Object.assign(nodeOf(world, victim) ?? {}, {
      cordon: { isDrain: true, untilMs: world.clock.wallMs() + faultMs },
    }),
  'the quorum is lost': onDisks((world) => {
    const lost = world.voters().slice(1);
    if (lost.length === 0 || !canLose(world, ...lost)) return false;
    return lost.map(({ name }) => world.loseVolume(name));
  }),
  'a member finds damage': ({ findings }, victim) => findings.strike(victim),
  'all members find damage': ({ findings, members }) => findings.strike(...members),
  'pods are refused': ({ admission }) => (admission.quota.pods = 0),
  'claims are refused': ({ admission }) => (admission.quota.claims = 0),
} satisfies Record<string, Incident>;

export const events: Readonly<Record<string, Incident>> = { ...requests, ...faults };

type Story = {
  /** Without it, the story is the bootstrap. */
  readonly begin?: Incident;
  readonly spec?: object;
  readonly nodes?: number;
};

const apart = {
  topologyKey: hostLabel,
  labelSelector: { matchLabels: clusterSelector(clusterOf({})) },
};
const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } };
const threeNodes = { nodes: 3, spec: { podTemplate: { spec: { affinity } } } };
const { authentication: _, grow: __, ...operations } = requests;

export const stories: Readonly<Record<string, Story>> = {
  bootstrap: {},
  ...Object.fromEntries(Object.entries(operations).map(([name, begin]) => [name, { begin }])),
  rebuild: { begin: (world, { name }) => world.loseVolume(name) },
  'damaged member': { begin: faults['a member finds damage'] },
  'two damaged members': { begin: ({ findings, members }) => findings.strike(...members.slice(1)) },
  'dead node': { begin: faults['a node dies'] },
  recover: { begin: faults['the quorum is lost'] },
  'full store': {
    spec: { maintenance: { windows }, etcdOptions: ['--quota-backend-bytes=2000000000'] },
    begin: ({ store }) => (store.isOutgrown = true),
  },
  rebalance: { nodes: 2, begin: ({ nodes }) => nodes.add({}) },
  'cordoned node': {
    spec: { placement: { moveOffCordonedNodes: true } },
    begin: faults['a node is drained'],
  },
  'update in memory': { spec: { storageSpec: { medium: 'Memory' } }, begin: requests.update },
  'replace on three nodes': { ...threeNodes, begin: requests.replace },
  'move on three nodes': { ...threeNodes, begin: requests.move },
};

export type Catalog = { readonly stories: typeof stories; readonly events: typeof events };
const ordinary: Catalog = { stories, events };

/** A phase is met both as it acts and as it waits. */
export type Pair = { readonly story: string; readonly point?: string; readonly event?: string };

export async function pairsOf(story: string, catalog = ordinary): Promise<readonly Pair[]> {
  const { points } = await runPair({ story }, catalog);
  const names = Object.keys(catalog.events);
  return points.flatMap((point) => names.map((event) => ({ story, point, event })));
}

export function nameOfPair({ story, point, event }: Pair): string {
  return [story, point, event].filter(Boolean).join(' / ');
}

/** Throws with the trace. `hasMet` is false if the event cannot happen at that point. */
export async function runPair(pair: Pair, { stories, events } = ordinary) {
  const { begin, spec, nodes = 5 } = stories[pair.story] ?? {};
  const world = new World(clusterOf({}), seededRandom(1));
  while (world.nodes.all.size < nodes) world.nodes.add({});
  world.change({
    storageSpec: { storageClassName: 'local' },
    maintenance: { nospace: 'Remediate' },
    ...spec,
  });
  const [operator, person] = [new Operator(world), new Person(world, 'when stalled')];
  const points = new Set<string>();
  let hasMet = false;
  const afterPass = (): void => {
    const { operation } = world.cluster.status ?? {};
    const point = `${operation?.kind} ${operation?.phase} ${operator.result?.outcome.then}`;
    if (operation === undefined || points.has(point)) return;
    points.add(point);
    if (point !== pair.point) return;
    world.trace.push(`now: ${pair.event}`);
    hasMet =
      events[pair.event ?? '']?.(world, victimOf(world, nameOfPair(pair)), operator) !== false;
  };
  try {
    if (begin !== undefined) await operator.settle();
    begin?.(world, world.members[1] as Listed, operator);
    await comeToRest(world, operator, person, {
      restores: [pair.story, pair.event].filter((one) => one === 'restore').length,
      afterPass,
    });
  } catch (cause) {
    throw new Error(`pair ${nameOfPair(pair)}: ${(cause as Error).message}\n${traceOf(world)}`, {
      cause,
    });
  }
  return { points: [...points], hasMet, happened: [...world.events, ...person.typed], world };
}

export const unborn = { id: 0n, name: 'main-0', peerUrl: '', isLearner: false, hasServed: false };

/** The victim varies with the case: the operation's own member, its successor, or a bystander. */
function victimOf({ members }: World, name: string): Listed {
  return members[name.length % members.length] ?? unborn;
}
