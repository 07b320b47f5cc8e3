import * as z from 'zod';
import {
  apiVersion,
  clusterKind,
  clusterNameAdvice,
  clusterSpec,
  clusterStatus,
  type EtcdCluster,
  type EtcdClusterStatus,
  isClusterName,
} from './etcd-cluster.ts';
import { textMap } from './pod-fields.ts';
import { isObserved } from './resource.ts';
import { blankable } from './schema.ts';
import { isMap, unknownFields } from './unknown-fields.ts';
import { textsOf, unknownFieldsIn, validate } from './validate.ts';

export type ParsedCluster =
  | { readonly kind: 'cluster'; readonly cluster: EtcdCluster }
  | { readonly kind: 'refused'; readonly problems: readonly string[] };

/** The other standard fields that `kubectl get -o yaml` may print. */
const unreadMetadata = [
  'labels',
  'generateName',
  'resourceVersion',
  'finalizers',
  'deletionGracePeriodSeconds',
  'ownerReferences',
  'managedFields',
  'selfLink',
  'clusterName',
];

const metadataSchema = z
  .object({
    name: z.string().default(''),
    namespace: blankable(z.string()).default('default'),
    uid: z.string().default(''),
    generation: z.coerce.number().default(1),
    annotations: textMap('').default({}),
    deletionTimestamp: z.unknown().optional(),
    creationTimestamp: z.unknown().optional(),
    ...Object.fromEntries(unreadMetadata.map((field) => [field, z.unknown().optional()])),
  })
  .transform(({ name, namespace, uid, generation, annotations, ...times }) => {
    const isBeingDeleted = times.deletionTimestamp !== undefined;
    const createdAt = times.creationTimestamp;
    const metadata = { name, namespace, uid, generation, annotations, isBeingDeleted };
    return { ...metadata, ...(typeof createdAt === 'string' && { createdAt }) };
  });

/** Parses an API object or a YAML file of `etcd-ts up` into an EtcdCluster with all defaults. */
export function parseEtcdCluster(
  manifest: unknown,
  origin: 'file' | 'stored' = 'file',
): ParsedCluster {
  const root = isMap(manifest) ? manifest : {};
  const problems = isMap(manifest) ? [] : ['the manifest must be a map'];
  if (root['apiVersion'] !== apiVersion || root['kind'] !== clusterKind) {
    const found = [root['apiVersion'], root['kind']].map(
      (part) => (typeof part === 'string' && part) || 'nothing',
    );
    problems.push(
      `apiVersion and kind must be ${apiVersion} ${clusterKind}, not ${found.join(' ')}`,
    );
    // An object of another kind is refused at once, because the checks below would not fit it.
    if (root['kind'] !== clusterKind) return { kind: 'refused', problems };
  }
  const { value: metadata, findings: ofMetadata } = validate(
    metadataSchema,
    root['metadata'],
    'metadata',
  );
  const { value: spec, findings } = validate(clusterSpec, root['spec'] ?? {}, 'spec');
  const doubts = [
    ...unknownFields(root, '', ['apiVersion', 'kind', 'metadata', 'spec', 'status']),
    ...textsOf(findings, 'doubt'),
  ];
  if (origin === 'file') problems.push(...doubts);
  if (metadata !== undefined && !isClusterName(metadata.name)) {
    problems.push(`metadata.name ${JSON.stringify(metadata.name)} must have ${clusterNameAdvice}`);
  }
  problems.push(...textsOf([...ofMetadata, ...findings], 'problem'));
  if (problems.length > 0 || !metadata || !spec) return { kind: 'refused', problems };
  const notes = textsOf(findings, 'note');
  // Kubernetes owns `metadata` and may add fields to it. In a file, an unknown field there may be a
  // typo, so it gets a warning.
  const warnings =
    origin === 'file'
      ? [...textsOf(ofMetadata, 'doubt'), ...notes]
      : [...doubts, ...notes, ...prunedFields(metadata.annotations)];
  return {
    kind: 'cluster',
    cluster: { metadata, spec, status: parseStatus(root['status']), warnings },
  };
}

/** The limit on reported fields, because each becomes a line in the status and an event. */
const prunedMax = 10;

/**
 * Finds unknown fields that the API server has dropped, in the copy of the manifest that a
 * client-side `kubectl apply` stores. A misspelt `tls` must not go unnoticed.
 */
function prunedFields(annotations: Readonly<Record<string, string>>): readonly string[] {
  const applied = annotations['kubectl.kubernetes.io/last-applied-configuration'];
  if (applied === undefined) return [];
  try {
    return unknownFieldsIn(clusterSpec, (JSON.parse(applied) as { spec?: unknown }).spec, 'spec')
      .slice(0, prunedMax)
      .map((text) => `dropped from the applied manifest: ${text}`);
  } catch {
    return []; // The annotation is not validated, so it may hold anything.
  }
}

/**
 * Only the operator writes the status, so it is not validated. A status that the operator has not
 * written counts as absent.
 */
function parseStatus(status: unknown): EtcdClusterStatus | undefined {
  if (!isMap(status) || !isObserved(status)) return undefined;
  const known = Object.keys(clusterStatus.shape).filter((field) => status[field] != null);
  return { ...emptyStatus, ...Object.fromEntries(known.map((field) => [field, status[field]])) };
}

const emptyStatus = clusterStatus.parse({});
