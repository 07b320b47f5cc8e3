import { etcdTsVersion } from '../../version.ts';
import { parseAuth } from './auth-spec.ts';
import { parseAutoGrow } from './auto-grow.ts';
import {
  apiVersion,
  clusterKind,
  type EtcdCluster,
  type EtcdClusterSpec,
  type EtcdClusterStatus,
  type PodTemplate,
  type StorageSpec,
} from './etcd-cluster.ts';
import { isDestructive, optionComplaint, togetherComplaint } from './etcd-options.ts';
import { unknownFields } from './known-fields.ts';
import { parseMaintenance } from './maintenance-spec.ts';
import { quantityComplaint, quantityValue } from './quantity.ts';
import { parseRecovery } from './recovery-spec.ts';
import { parseBootstrap, parseRestore } from './restore-spec.ts';
import { clusterNameAdvice, patterns, specBounds } from './rules.ts';
import { parseTls } from './tls-spec.ts';

export type ParsedCluster =
  | { readonly kind: 'cluster'; readonly cluster: EtcdCluster }
  | { readonly kind: 'refused'; readonly problems: readonly string[] };

/**
 * `problems` make a manifest unusable. `doubts` reject a new manifest, but are only warnings for a
 * cluster that predates the rule. `notes` report fields that are ignored.
 */
type Findings = {
  readonly problems: string[];
  readonly doubts: string[];
  readonly notes: string[];
};

/**
 * Parses an API object or a YAML file of `etcd-ts up` into an EtcdCluster with all defaults. It
 * applies the same rules as the CRD's schema and CEL. The status is trusted, because only the
 * operator writes it.
 */
export function parseEtcdCluster(
  manifest: unknown,
  origin: 'file' | 'stored' = 'file',
): ParsedCluster {
  const problems: string[] = [];
  const doubts = origin === 'file' ? problems : [];
  const notes: string[] = [];
  const root = objectAt(manifest, 'the manifest', problems);
  const isOurs = root['apiVersion'] === apiVersion;
  if (!isOurs || root['kind'] !== clusterKind) {
    const found = [root['apiVersion'], root['kind']].map((part) => scalarText(part) || 'nothing');
    problems.push(
      `apiVersion and kind must be ${apiVersion} ${clusterKind}, not ${found.join(' ')}`,
    );
    // Other kinds have their own rules.
    if (root['kind'] !== clusterKind) return { kind: 'refused', problems };
  }
  doubts.push(...unknownFields({ ...root, metadata: undefined }));
  // Kubernetes owns `metadata` and may add fields. In a file, one may be a typo, so warn about it.
  if (origin === 'file') notes.push(...unknownFields({ metadata: root['metadata'] }));
  const metadata = objectAt(root['metadata'], 'metadata', problems);
  const name = textAt(metadata['name'], 'metadata.name', problems) ?? '';
  if (!patterns.clusterName.test(name) || name.length > specBounds.nameLengthMax) {
    problems.push(`metadata.name ${JSON.stringify(name)} must have ${clusterNameAdvice}`);
  }
  const spec = parseSpec(objectAt(root['spec'] ?? {}, 'spec', problems), {
    problems,
    doubts,
    notes,
  });
  if (problems.length > 0) return { kind: 'refused', problems };
  const cluster: EtcdCluster = {
    metadata: {
      name,
      namespace: textAt(metadata['namespace'], 'metadata.namespace', problems) ?? 'default',
      uid: textAt(metadata['uid'], 'metadata.uid', problems) ?? '',
      generation: Number(metadata['generation'] ?? 1),
      annotations: textMapAt(metadata['annotations'], 'metadata.annotations', problems),
      isBeingDeleted: metadata['deletionTimestamp'] !== undefined,
    },
    spec,
    status: parseStatus(root['status']),
    warnings: origin === 'file' ? notes : [...doubts, ...notes, ...prunedFields(metadata)],
  };
  return problems.length > 0 ? { kind: 'refused', problems } : { kind: 'cluster', cluster };
}

/**
 * Finds unknown fields that the API server has dropped, in the copy of the manifest that a
 * client-side `kubectl apply` stores. A misspelt `tls` must not go unnoticed.
 */
function prunedFields(metadata: Fields): readonly string[] {
  const annotations = textMapAt(metadata['annotations'], '', []);
  const text = annotations['kubectl.kubernetes.io/last-applied-configuration'] ?? '{}';
  try {
    const spec = objectAt((JSON.parse(text) as Fields)['spec'] ?? {}, 'spec', []);
    const found = [...unknownFields({ spec })];
    parseSpec(spec, { problems: found, doubts: found, notes: [] });
    return found
      .filter((finding) => finding.includes(' is not a field'))
      .slice(0, prunedMax)
      .map((finding) => `dropped from the applied manifest: ${finding}`);
  } catch {
    return []; // The annotation is not validated, so it may hold anything.
  }
}

/** Each dropped field becomes a line in the status and an event. */
const prunedMax = 10;

function parseSpec(spec: Fields, findings: Findings): EtcdClusterSpec {
  const { problems, doubts, notes } = findings;
  const size = spec['size'] ?? 3;
  if (!Number.isInteger(size) || Number(size) < 1 || Number(size) > specBounds.sizeMax) {
    problems.push(`spec.size must be a whole number from 1 to ${specBounds.sizeMax}`);
  }
  const version = textAt(spec['version'], 'spec.version', problems);
  if (version !== undefined && !patterns.version.test(version)) {
    problems.push('spec.version must look like v1.2.3');
  }
  const imageRegistry = textAt(spec['imageRegistry'], 'spec.imageRegistry', problems);
  const image = textAt(spec['image'], 'spec.image', problems);
  if (image !== undefined && (version !== undefined || imageRegistry !== undefined)) {
    problems.push('spec.image excludes spec.version and spec.imageRegistry');
  }
  const isOfEtcd = version !== undefined && patterns.etcdVersion.test(version);
  if (isOfEtcd && imageRegistry === undefined) notes.push(etcdVersionNote(version));
  const tls = parseTls(spec['tls'], findings);
  const auth = parseAuth(spec['auth'], problems);
  const recovery = parseRecovery(spec['recovery'], problems);
  const bootstrap = parseBootstrap(spec['bootstrap'], problems);
  const restore = parseRestore(spec['restore'], problems);
  const maintenance = parseMaintenance(spec['maintenance'], findings);
  const fastFailover = objectAt(spec['fastFailover'] ?? {}, 'spec.fastFailover', problems);
  return {
    size: Number(size),
    version: isOfEtcd && imageRegistry === undefined ? undefined : version,
    imageRegistry,
    image,
    storageSpec: parseStorage(
      objectAt(spec['storageSpec'] ?? {}, 'spec.storageSpec', problems),
      findings,
    ),
    etcdOptions: parseOptions(spec['etcdOptions'], findings),
    podTemplate: parsePodTemplate(
      objectAt(spec['podTemplate'] ?? {}, 'spec.podTemplate', problems),
      findings,
    ),
    fastFailover: {
      enabled: booleanAt(fastFailover['enabled'], true, 'spec.fastFailover.enabled', doubts),
    },
    ...(tls !== undefined && { tls }),
    ...(auth !== undefined && { auth }),
    ...(recovery !== undefined && { recovery }),
    ...(bootstrap !== undefined && { bootstrap }),
    ...(restore !== undefined && { restore }),
    ...(maintenance !== undefined && { maintenance }),
  };
}

/** An etcd-ts image with an etcd version as its tag can exist only in a custom registry. */
function etcdVersionNote(version: string): string {
  return (
    `spec.version ${version} is a version of etcd, not of etcd-ts, and is passed over: leave it ` +
    `out, or write one of etcd-ts such as v${etcdTsVersion}`
  );
}

function parseStorage(storage: Fields, { problems }: Findings): StorageSpec {
  const at = 'spec.storageSpec';
  const retentionAt = `${at}.retentionPolicy`;
  const retention = objectAt(storage['retentionPolicy'] ?? {}, retentionAt, problems);
  const policyOf = (field: string, standard: 'Retain' | 'Delete'): 'Retain' | 'Delete' =>
    choiceAt(retention[field], ['Retain', 'Delete'], standard, `${retentionAt}.${field}`, problems);
  const medium = choiceAt(storage['medium'], ['', 'Memory'], '', `${at}.medium`, problems);
  const request = scalarText(storage['volumeSizeRequest'] ?? specBounds.volumeSizeDefault);
  // A tmpfs of size zero is unlimited; a volume smaller than a byte is a typo.
  if ((quantityValue(request) ?? -1) < (medium === 'Memory' ? 0 : 1)) {
    problems.push(`${at}.volumeSizeRequest ${quantityComplaint(request)}`);
  }
  const modes = ['ReadWriteOnce', 'ReadWriteOncePod'] as const;
  const autoGrow = parseAutoGrow(storage['autoGrow'], problems);
  return {
    medium,
    accessModes: choiceAt(storage['accessModes'], modes, modes[0], `${at}.accessModes`, problems),
    // '' differs from absent: it requests volumes without a class.
    storageClassName:
      storage['storageClassName'] === ''
        ? ''
        : textAt(storage['storageClassName'], `${at}.storageClassName`, problems),
    volumeSizeRequest: request,
    ...(autoGrow && { autoGrow }),
    retentionPolicy: {
      whenDeleted: policyOf('whenDeleted', 'Retain'),
      whenScaled: policyOf('whenScaled', 'Delete'),
    },
  };
}

function parseOptions(options: unknown, { problems, doubts }: Findings): readonly string[] {
  if (options === undefined || options === null) return [];
  if (!Array.isArray(options)) {
    problems.push('spec.etcdOptions must be a list of --flag=value');
    return [];
  }
  for (const option of options) {
    const complaint = optionComplaint(scalarText(option));
    if (complaint !== undefined) doubts.push(`spec.etcdOptions: ${complaint}`);
  }
  const texts = options.map(scalarText);
  const complaint = togetherComplaint(texts);
  if (complaint !== undefined) doubts.push(`spec.etcdOptions: ${complaint}`);
  return texts.filter((option) => !isDestructive(option));
}

function parsePodTemplate(template: Fields, { problems, doubts }: Findings): PodTemplate {
  const metadata = objectAt(template['metadata'] ?? {}, 'spec.podTemplate.metadata', problems);
  const spec = objectAt(template['spec'] ?? {}, 'spec.podTemplate.spec', problems);
  const at = 'spec.podTemplate.metadata';
  const labels = textMapAt(metadata['labels'], `${at}.labels`, problems);
  const annotations = textMapAt(metadata['annotations'], `${at}.annotations`, problems);
  for (const key of [...Object.keys(labels), ...Object.keys(annotations)]) {
    if (patterns.reservedKey.test(key)) problems.push(`${at}: ${key} belongs to the operator`);
    if (!patterns.labelKey.test(key))
      doubts.push(`${at}: ${JSON.stringify(key)} is not a valid name`);
  }
  for (const [key, value] of Object.entries(labels)) {
    if (!patterns.labelValue.test(value) || value.length > specBounds.labelValueLengthMax) {
      doubts.push(`${at}.labels: ${JSON.stringify(value)} of ${key} is not a valid label value`);
    }
  }
  checkResources(objectAt(spec['resources'] ?? {}, 'spec.podTemplate.spec.resources', problems));
  return { metadata: { labels, annotations }, spec };

  function checkResources(resources: Fields): void {
    for (const group of ['requests', 'limits']) {
      const where = `spec.podTemplate.spec.resources.${group}`;
      const quantities = objectAt(resources[group] ?? {}, where, problems);
      for (const [name, amount] of Object.entries(quantities)) {
        const text = scalarText(amount);
        if (quantityValue(text) === undefined) {
          doubts.push(`${where}.${name} ${quantityComplaint(text)}`);
        }
      }
    }
  }
}

/** A status of an unknown or older shape is treated as absent, and rewritten. */
function parseStatus(status: unknown): EtcdClusterStatus | undefined {
  if (typeof status !== 'object' || status === null) return undefined;
  const fields = status as Partial<EtcdClusterStatus>;
  if (typeof fields.observedGeneration !== 'number') return undefined;
  return {
    observedGeneration: fields.observedGeneration,
    phase: fields.phase ?? 'Creating',
    currentReplicas: fields.currentReplicas ?? 0,
    readyReplicas: fields.readyReplicas ?? 0,
    ready: fields.ready ?? '',
    memberCount: fields.memberCount ?? 0,
    updatedMembers: fields.updatedMembers ?? 0,
    currentVersion: fields.currentVersion ?? '',
    leaderID: fields.leaderID ?? '',
    clusterID: fields.clusterID ?? '',
    selector: fields.selector ?? '',
    endpoints: fields.endpoints ?? { client: '', members: [] },
    members: fields.members ?? [],
    conditions: fields.conditions ?? [],
    warnings: fields.warnings ?? [],
    failover: fields.failover,
    recovery: fields.recovery,
    ...(fields.tlsStages && { tlsStages: fields.tlsStages }),
    ...(fields.restoring && { restoring: fields.restoring }),
    ...(fields.restored && { restored: fields.restored }),
    maintenance: fields.maintenance,
    ...(fields.backup && { backup: fields.backup }),
  };
}

type Fields = Readonly<Record<string, unknown>>;

/** A null field, such as a bare `tls:`, counts as absent, as it does for an API server. */
function objectAt(value: unknown, at: string, problems: string[]): Fields {
  const fields = Object.entries(mapAt(value, at, problems));
  return Object.fromEntries(fields.filter(([, inner]) => inner !== null));
}

function mapAt(value: unknown, at: string, problems: string[]): Fields {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Fields;
  problems.push(`${at} must be a map`);
  return {};
}

function textAt(value: unknown, at: string, problems: string[]): string | undefined {
  if (value === undefined || value === null || value === '') return undefined;
  if (typeof value === 'string') return value;
  problems.push(`${at} must be a string`);
  return undefined;
}

/** Accepts YAML 1.1 booleans such as `yes`, as kubectl does; newer parsers return strings. */
function booleanAt(value: unknown, standard: boolean, at: string, problems: string[]): boolean {
  if (value === undefined || value === null) return standard;
  const word = scalarText(value).toLowerCase();
  if (['true', 'yes', 'on'].includes(word)) return true;
  if (['false', 'no', 'off'].includes(word)) return false;
  problems.push(`${at} must be true or false`);
  return standard;
}

function choiceAt<T extends string>(
  value: unknown,
  choices: readonly T[],
  standard: T,
  at: string,
  problems: string[],
): T {
  const choice = choices.find((one) => one === (value ?? standard));
  if (choice !== undefined) return choice;
  problems.push(`${at} must be ${choices.map((one) => one || "''").join(' or ')}`);
  return standard;
}

function textMapAt(
  value: unknown,
  at: string,
  problems: string[],
): Readonly<Record<string, string>> {
  if (value === undefined || value === null) return {};
  const fields = mapAt(value, at, problems);
  return Object.fromEntries(Object.entries(fields).map(([key, text]) => [key, scalarText(text)]));
}

/** Converts an unquoted YAML 8 or true back to the intended string. */
function scalarText(value: unknown): string {
  if (typeof value === 'string') return value;
  return typeof value === 'number' || typeof value === 'boolean' ? `${value}` : '';
}
