/** The known manifest fields, keyed by the path of their parent. */
const known: Readonly<Record<string, readonly string[]>> = {
  '': ['apiVersion', 'kind', 'metadata', 'spec', 'status'],
  // All standard fields that `kubectl get -o yaml` may print.
  metadata: [
    ...['name', 'namespace', 'labels', 'annotations', 'uid', 'generation', 'generateName'],
    ...['resourceVersion', 'creationTimestamp', 'deletionTimestamp', 'deletionGracePeriodSeconds'],
    ...['finalizers', 'ownerReferences', 'managedFields', 'selfLink', 'clusterName'],
  ],
  spec: [
    ...['size', 'version', 'imageRegistry', 'image', 'storageSpec', 'etcdOptions'],
    ...['podTemplate', 'fastFailover', 'tls', 'auth', 'recovery', 'bootstrap', 'restore'],
    'maintenance',
  ],
  'spec.storageSpec': [
    ...['medium', 'accessModes', 'storageClassName', 'volumeSizeRequest', 'retentionPolicy'],
    'autoGrow',
  ],
  'spec.storageSpec.autoGrow': ['enabled', 'whenUsedAbove', 'step', 'max'],
  'spec.storageSpec.retentionPolicy': ['whenDeleted', 'whenScaled'],
  'spec.podTemplate': ['metadata', 'spec'],
  'spec.podTemplate.metadata': ['labels', 'annotations'],
  'spec.podTemplate.spec': [
    ...['affinity', 'nodeSelector', 'tolerations', 'topologySpreadConstraints', 'resources'],
    ...['priorityClassName', 'schedulerName', 'imagePullSecrets', 'imagePullPolicy'],
    'securityContext',
  ],
  'spec.podTemplate.spec.resources': ['requests', 'limits', 'claims'],
  'spec.fastFailover': ['enabled'],
  'spec.maintenance': ['nospace', 'defrag'],
  'spec.maintenance.defrag': ['schedule', 'freeSpaceAbove'],
  'spec.recovery': ['quorumLoss', 'keepDamagedVolumeFor'],
  'spec.recovery.quorumLoss': ['policy', 'graceWindow'],
  'spec.auth': ['enabled', 'rootCredentialsSecretRef'],
  'spec.auth.rootCredentialsSecretRef': ['name'],
  'spec.bootstrap': ['restore'],
};

const ofOptions = 'write spec.etcdOptions, a list of --flag=value';

/** Advice for field names of other etcd operators, keyed by lowercase path. */
const advice: ReadonlyMap<string, string> = new Map([
  ['spec.replicas', 'write spec.size'],
  ['spec.members', 'write spec.size'],
  ['spec.storage', 'write spec.storageSpec'],
  ['spec.storage.size', 'write spec.storageSpec.volumeSizeRequest'],
  ['spec.storage.emptydir', 'write spec.storageSpec; its medium may be Memory'],
  ...['spec.storage', 'spec.storage.volumeclaimtemplate.spec'].flatMap((at) => [
    [`${at}.storageclassname`, 'write spec.storageSpec.storageClassName'] as const,
    [`${at}.accessmodes`, 'write spec.storageSpec.accessModes, one word'] as const,
    [`${at}.resources.requests.storage`, 'write spec.storageSpec.volumeSizeRequest'] as const,
  ]),
  ['spec.storagespec.size', 'write spec.storageSpec.volumeSizeRequest'],
  ['spec.storagespec.volumesizelimit', 'spec.storageSpec.volumeSizeRequest is all there is'],
  ['spec.options', ofOptions],
  ['spec.extraargs', ofOptions],
  ['spec.security', 'write spec.tls'],
  ['spec.repository', 'write spec.imageRegistry'],
  ['spec.additionalmetadata', 'write spec.podTemplate.metadata'],
  ['spec.poddisruptionbudgettemplate', 'the operator makes a disruption budget itself'],
  [
    'spec.podtemplate.spec.containers',
    'write spec.podTemplate.spec.resources, and spec.image for the image',
  ],
]);

/** Limits the errors reported for a file that is not a manifest at all. */
const toldMax = 10;

/** Lists unknown fields by path, with the intended name where that is clear. */
export function unknownFields(manifest: object): readonly string[] {
  return Object.entries(known).flatMap(([path, names]) => {
    const unknown = fieldsOf(at(manifest, path)).filter(([key]) => !names.includes(key));
    const told = unknown
      .slice(0, toldMax)
      .flatMap(([key, value]) => complaints(path, key, value))
      .slice(0, toldMax);
    const more = unknown.length - toldMax;
    return more <= 0 ? told : [...told, `${path || 'the manifest'} has ${more} more such fields`];
  });
}

/** Prefers advice about nested fields to advice about their parent. */
function complaints(parent: string, key: string, value: unknown): readonly string[] {
  const path = parent === '' ? key : `${parent}.${key}`;
  const isAdvisedBelow = [...advice.keys()].some((one) => one.startsWith(`${path.toLowerCase()}.`));
  const below = isAdvisedBelow ? fieldsOf(value) : [];
  if (below.length > 0) return below.flatMap(([name, inner]) => complaints(path, name, inner));
  const meant = advice.get(path.toLowerCase()) ?? renamed(parent, key);
  return [`${path} is not a field${meant === undefined ? '' : `: ${meant}`}`];
}

/** Detects a typo, or a known field at the wrong level. */
function renamed(parent: string, key: string): string | undefined {
  const siblings = known[parent];
  if (siblings === undefined) return undefined;
  const beside = siblings.find((name) => isAlmost(name, key));
  if (beside !== undefined) return `write ${beside}`;
  const elsewhere = Object.entries(known).flatMap(([path, names]) =>
    path.startsWith('spec') && names.includes(key) ? [`${path}.${key}`] : [],
  );
  return elsewhere.length === 1 ? `write ${elsewhere[0]}` : undefined;
}

/** Whether one letter is missing, extra, wrong or transposed, ignoring case. */
function isAlmost(right: string, written: string): boolean {
  const [a, b] = [right.toLowerCase(), written.toLowerCase()];
  if (a === b) return true;
  if (a.length < 4 || Math.abs(a.length - b.length) > 1) return false;
  let start = 0;
  while (start < a.length && a[start] === b[start]) start += 1;
  const [restA, restB] = [a.slice(start), b.slice(start)];
  const isSwapped = restA.slice(0, 2) === `${restB[1]}${restB[0]}`;
  return (
    restA.slice(1) === restB.slice(1) ||
    restA.slice(1) === restB ||
    restA === restB.slice(1) ||
    (isSwapped && restA.slice(2) === restB.slice(2))
  );
}

function at(manifest: object, path: string): unknown {
  if (path === '') return manifest;
  return path
    .split('.')
    .reduce<unknown>((value, key) => Object.fromEntries(fieldsOf(value))[key], manifest);
}

/** Skips null fields, which an API server treats as absent. */
function fieldsOf(value: unknown): readonly (readonly [string, unknown])[] {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return [];
  return Object.entries(value).filter(([, inner]) => inner !== null && inner !== undefined);
}
