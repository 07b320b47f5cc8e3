/**
 * Copies a cluster that the operator has formed. Forming a thousand would take the operator and the
 * API server far longer than all measurements, so the copies go straight into the API server's
 * store. Each has its own namespace, UIDs, ids, addresses and nodes, and its own CAs and
 * certificates from the operator's code. All have the same passwords.
 */
import { randomUUID } from 'node:crypto';
import type { KubernetesObject, V1Pod, V1Secret, V1Service } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../src/operator/api/etcd-cluster.ts';
import { parseEtcdCluster } from '../../src/operator/api/parse.ts';
import { lastGoodOf } from '../../src/operator/core/template/last-good.ts';
import { templateHash } from '../../src/operator/core/template/template.ts';
import { disruptionBudget } from '../../src/operator/features/membership/disruption-budget.ts';
import { clientService, peerService } from '../../src/operator/features/membership/services.ts';
import { secretOf } from '../../src/operator/features/tls/io/secret-of.ts';
import { planCertificates } from '../../src/operator/features/tls/plan-certificates.ts';
import { type Resource, resources } from '../../src/operator/kubernetes-client/resources.ts';
import { contentHash } from '../../src/operator/resources/content-hash.ts';
import { commandHash } from '../../src/operator/resources/member-stateful-set.ts';
import {
  peerSecretName,
  secretAnnotations,
  serverSecretName,
} from '../../src/operator/resources/tls-names.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { type ControlPlane, nameOf, namespaces } from './control-plane.ts';
import { type Kubelets, textsIn } from './kubelets.ts';
import { NODES_PER_ZONE, type Nodes, nodeName, zoneName, zoneOf } from './nodes.ts';
import type { StandIns } from './stand-ins.ts';

const addresses: Resource = {
  apiVersion: 'networking.k8s.io/v1',
  kind: 'IPAddress',
  plural: 'ipaddresses',
  isNamespaced: false,
};

/** The kinds of a cluster's namespace. */
const kinds = [
  resources.etcdCluster,
  resources.statefulSet,
  resources.pod,
  resources.volumeClaim,
  resources.secret,
  resources.service,
  resources.disruptionBudget,
];

/** Where the API server stores a kind, if not under its plural. */
const storeFolders: Readonly<Record<string, string>> = {
  EtcdCluster: 'etcd-ts.dev/etcdclusters',
  Service: 'services/specs',
};

type Recorded = KubernetesObject & { readonly status: { tlsAuthorities?: unknown } };

type Parts = {
  readonly plane: ControlPlane;
  readonly nodes: Nodes;
  readonly kubelets: Kubelets;
  readonly standIns: StandIns;
};

/** `names` are the new namespaces, each with a number that no other copy has. */
export async function stampClusters(
  parts: Parts,
  original: string,
  names: ReadonlyMap<string, number>,
): Promise<void> {
  const objects = await objectsOf(parts.plane, original);
  const { items } = await parts.plane.client.list(addresses, '', '');
  const free = freeServiceAddresses(new Set(items.map((one) => nameOf(one).name)));
  const store = new EtcdClient(new URL(parts.plane.server.storeUrl).host, 120_000);
  for (const [namespace, number] of names) {
    const stamped = stamp(parts, objects, { namespace, number, address: free.next().value });
    await Promise.all(stamped.map((one) => store.put(keyOf(one), JSON.stringify(one))));
  }
  store.close();
}

function* freeServiceAddresses(taken: ReadonlySet<string>): Generator<string, never> {
  for (let at = 0; ; at += 1) {
    const address = `10.0.${Math.floor(at / 250)}.${1 + (at % 250)}`;
    if (!taken.has(address)) yield address;
  }
}

async function objectsOf({ client }: ControlPlane, namespace: string) {
  const objects: KubernetesObject[] = [];
  const add = ({ apiVersion, kind }: Resource, object: KubernetesObject | undefined): void => {
    if (object === undefined) throw new Error(`a ${kind} of ${namespace} is missing`);
    delete object.metadata?.resourceVersion;
    objects.push({ ...object, apiVersion, kind });
  };
  const addNamed = async (resource: Resource, name: string) =>
    add(resource, await client.get(resource, { namespace: '', name }));
  await addNamed(namespaces, namespace);
  for (const resource of kinds) {
    for (const one of (await client.list(resource, namespace, '')).items) add(resource, one);
  }
  for (const { metadata } of ofKind(objects, 'PersistentVolumeClaim')) {
    await addNamed(resources.volume, `pvc-${metadata?.uid}`);
  }
  await addNamed(addresses, serviceAddressIn(objects));
  return objects;
}

function stamp(
  { nodes, kubelets, standIns }: Parts,
  objects: readonly KubernetesObject[],
  { namespace, number, address }: { namespace: string; number: number; address: string },
): readonly KubernetesObject[] {
  const cluster = clusterIn(objects);
  const swaps = new Map([[cluster.metadata.namespace, namespace]]);
  for (const { metadata } of objects) swaps.set(metadata?.uid ?? '', randomUUID());
  swaps.set(serviceAddressIn(objects), address);
  const pods = ofKind<V1Pod>(objects, 'Pod');
  // The zones rotate, so that each holds a third of the leaders.
  for (const { spec, status } of pods) {
    const node = spec?.nodeName ?? '';
    const zone = 1 + ((zoneOf(node) + number) % 3);
    swaps.set(node, nodeName(zone, number % NODES_PER_ZONE));
    swaps.set(zoneName(zoneOf(node)), zoneName(zone));
    swaps.set(status?.podIP ?? '', nodes.newAddress(zone));
  }
  const containers = pods.map(({ spec }) => spec?.containers[0]);
  const copy = clusterIn(swapped(ofKind(objects, 'EtcdCluster'), swaps));
  const hashesOf = (one: EtcdCluster, theirs: typeof containers) => [
    ...[clientService(one), peerService(one), disruptionBudget(one, 3)].map(contentHash),
    ...theirs.map(commandHash),
    templateHash(one, lastGoodOf(one)!),
  ];
  const model = standIns.clusters.get(cluster.metadata.namespace);
  if (model === undefined) throw new Error('only a cluster of stand-ins can be copied');
  const twin = model.copy(copy.metadata.uid, (peerUrl) => swapped(peerUrl, swaps));
  standIns.clusters.set(namespace, twin);
  const idsOf = (one: typeof twin) => [one, ...one.members].map(({ id }) => id.toString(16));
  const after = [...hashesOf(copy, swapped(containers, swaps)), ...idsOf(twin)];
  for (const [at, before] of [...hashesOf(cluster, containers), ...idsOf(model)].entries()) {
    swaps.set(before, after[at] ?? '');
  }
  const stamped = swapped(objects, swaps);
  const issued = certificatesFor({ ...copy, status: undefined });
  for (const secret of ofKind<V1Secret>(stamped, 'Secret')) {
    const { name } = nameOf(secret);
    const { data = secret.data, metadata = secret.metadata } = issued.get(name) ?? {};
    Object.assign(secret, { data });
    Object.assign(secret.metadata ?? {}, { annotations: metadata?.annotations });
    kubelets.knownSecrets.set(`${namespace}/${name}`, secret);
  }
  const recordIn = (name: string): unknown =>
    JSON.parse(issued.get(name)?.metadata?.annotations?.[secretAnnotations.trust] ?? '');
  // The operator would replace a copy's CAs, as foreign ones, if its status named the original's.
  for (const { status } of ofKind<Recorded>(stamped, 'EtcdCluster')) {
    const [peer, client] = [peerSecretName(copy), serverSecretName(copy)].map(recordIn);
    status.tlsAuthorities = { peer, client };
  }
  return stamped;
}

/** What the operator's passes do for a new cluster: first the CAs, then the certificates. */
function certificatesFor(cluster: EtcdCluster): ReadonlyMap<string, V1Secret> {
  const issued = new Map<string, V1Secret>();
  for (const _ of ['authorities', 'certificates']) {
    const secrets = [...issued].map(([name, secret]) => ({
      name,
      isOurs: true,
      refusal: undefined,
      data: textsIn(secret),
      annotations: secret.metadata?.annotations ?? {},
    }));
    const input = { cluster, secrets, managed: undefined, clusterDomain: 'cluster.local' };
    for (const plan of planCertificates({ ...input, nowMs: Date.now() }).writes) {
      issued.set(plan.name, secretOf(cluster, plan));
    }
  }
  return issued;
}

/** Replaces all texts at once, so that two may trade places. */
function swapped<T>(value: T, swaps: ReadonlyMap<string, string>): T {
  const pattern = new RegExp(
    [...swaps.keys()].map((one) => one.replaceAll('.', '[.]')).join('|'),
    'g',
  );
  const text = JSON.stringify(value).replace(pattern, (found) => swaps.get(found) ?? found);
  return JSON.parse(text) as T;
}

function clusterIn(objects: readonly KubernetesObject[]): EtcdCluster {
  const parsed = parseEtcdCluster(ofKind(objects, 'EtcdCluster')[0], 'stored');
  if (parsed.kind === 'refused') throw new Error(parsed.problems.join('; '));
  return parsed.cluster;
}

function serviceAddressIn(objects: readonly KubernetesObject[]): string {
  const all = ofKind<V1Service>(objects, 'Service').map(({ spec }) => spec?.clusterIP);
  return all.find((one) => one !== 'None') ?? '';
}

function ofKind<T extends KubernetesObject>(objects: readonly KubernetesObject[], kind: string) {
  return objects.filter((one) => one.kind === kind) as T[];
}

function keyOf(object: KubernetesObject): string {
  const { kind = '' } = object;
  const all = [...kinds, namespaces, addresses, resources.volume];
  const folder = storeFolders[kind] ?? all.find((one) => one.kind === kind)?.plural;
  const { namespace, name } = nameOf(object);
  return ['/registry', folder, namespace, name].filter((part) => part !== '').join('/');
}
