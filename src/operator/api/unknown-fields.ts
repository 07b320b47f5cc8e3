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
  [
    'spec.storagespec.volumesizelimit',
    'spec.storageSpec.volumeSizeRequest is the only size setting',
  ],
  ['spec.resources', 'write spec.podTemplate.spec.resources'],
  ['spec.options', ofOptions],
  ['spec.extraargs', ofOptions],
  ['spec.security', 'write spec.tls'],
  ['spec.repository', 'write spec.imageRegistry'],
  ['spec.additionalmetadata', 'write spec.podTemplate.metadata'],
  ['spec.poddisruptionbudgettemplate', 'the operator makes a disruption budget itself'],
  [
    'spec.podtemplate.spec.containers',
    'write resources, env, volumeMounts or sidecars in spec.podTemplate.spec, or spec.image',
  ],
]);

/** Limits the errors reported for a file that is not a manifest at all. */
const toldMax = 10;

/**
 * Lists the fields of the map at `at` that are not among `names`, each with advice on what to write
 * instead. `pathsOf` returns the schema's field paths that end in the given text.
 */
export function unknownFields(
  map: unknown,
  at: string,
  names: readonly string[],
  pathsOf: (end: string) => readonly string[] = () => [],
): readonly string[] {
  const unknown = fieldsOf(map).filter(([key]) => !names.includes(key));
  const remedyOf = (key: string): string => {
    const [elsewhere, ...others] = pathsOf(`.${key}`);
    const meant = names.find((name) => isTypoOf(name, key)) ?? (others.length === 0 && elsewhere);
    return meant ? `write ${meant}` : `the fields here are ${names.join(', ')}`;
  };
  const told = unknown
    .slice(0, toldMax)
    .flatMap(([key, value]) => complaints(at === '' ? key : `${at}.${key}`, value, remedyOf(key)))
    .slice(0, toldMax);
  const more = unknown.length - toldMax;
  return more <= 0 ? told : [...told, `${at || 'the manifest'} has ${more} more such fields`];
}

/** Prefers advice about nested fields to advice about their parent. */
function complaints(path: string, value: unknown, remedy?: string): readonly string[] {
  const isAdvisedBelow = [...advice.keys()].some((one) => one.startsWith(`${path.toLowerCase()}.`));
  const below = isAdvisedBelow ? fieldsOf(value) : [];
  if (below.length > 0) return below.flatMap(([key, inner]) => complaints(`${path}.${key}`, inner));
  const meant = advice.get(path.toLowerCase()) ?? remedy;
  return [`${path} is not a field${meant === undefined ? '' : `: ${meant}`}`];
}

/** Whether one letter is missing, extra, wrong or transposed, ignoring case. */
export function isTypoOf(right: string, written: string): boolean {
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

export function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Skips null fields, which an API server treats as absent. */
export function fieldsOf(value: unknown): readonly (readonly [string, unknown])[] {
  return isMap(value) ? Object.entries(value).filter(([, inner]) => inner != null) : [];
}
