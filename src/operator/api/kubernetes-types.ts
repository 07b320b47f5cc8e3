/**
 * The field names of those Kubernetes types that a manifest passes on to pods. These names let the
 * API server and `etcd-ts up` refuse a misspelt key. Values, and the levels that are not listed
 * here, are validated where they are used; the whole types would outgrow what a CRD can hold.
 */
import * as z from 'zod';
import { checked } from './schema.ts';
import { fieldsOf, unknownFields } from './unknown-fields.ts';

/** `null` marks a value whose fields are not checked, and `[tree]` a list. */
export type FieldTree = { readonly [field: string]: Field };
type Field = FieldTree | readonly [FieldTree] | 'name' | null;

export function fields(names: string, nested: FieldTree = {}): FieldTree {
  return { ...Object.fromEntries(names.split(' ').map((name) => [name, null])), ...nested };
}

const requirements = [fields('key operator values')] as const;
export const labelSelector = fields('matchLabels', { matchExpressions: requirements });
const nodeTerm = { matchExpressions: requirements, matchFields: requirements };
const podTerm = fields('namespaces topologyKey matchLabelKeys mismatchLabelKeys', {
  labelSelector,
  namespaceSelector: labelSelector,
});
const terms = (required: Field, preferred: FieldTree): FieldTree => ({
  requiredDuringSchedulingIgnoredDuringExecution: required,
  preferredDuringSchedulingIgnoredDuringExecution: [fields('weight', preferred)],
});
const profiles = {
  seccompProfile: fields('type localhostProfile'),
  appArmorProfile: fields('type localhostProfile'),
  seLinuxOptions: fields('user role type level'),
};
const security = 'runAsUser runAsGroup runAsNonRoot windowsOptions';

/** Security context fields that are valid for a container but not for a pod. */
export const containerSecurity = fields(
  'allowPrivilegeEscalation capabilities privileged procMount readOnlyRootFilesystem',
);

const resources = fields('requests limits claims');
const envVar = fields('value', {
  name: 'name',
  valueFrom: fields('fieldRef resourceFieldRef configMapKeyRef secretKeyRef fileKeyRef'),
});
const volumeMount = fields('mountPath readOnly recursiveReadOnly subPath subPathExpr', {
  name: 'name',
  mountPropagation: null,
});

export const kubernetesTypes = {
  affinity: {
    nodeAffinity: terms({ nodeSelectorTerms: [nodeTerm] }, { preference: nodeTerm }),
    podAffinity: terms([podTerm], { podAffinityTerm: podTerm }),
    podAntiAffinity: terms([podTerm], { podAffinityTerm: podTerm }),
  },
  toleration: fields('key operator value effect tolerationSeconds'),
  topologySpread: fields(
    'maxSkew minDomains topologyKey whenUnsatisfiable matchLabelKeys nodeAffinityPolicy',
    { nodeTaintsPolicy: null, labelSelector },
  ),
  podSecurity: fields(
    `${security} fsGroup fsGroupChangePolicy supplementalGroups supplementalGroupsPolicy sysctls`,
    { ...profiles, seLinuxChangePolicy: null },
  ),
  resources,
  envVar,
  volumeMount,
  volume: fields('downwardAPI ephemeral hostPath image nfs', {
    name: 'name',
    configMap: fields('name items defaultMode optional'),
    csi: fields('driver readOnly fsType volumeAttributes nodePublishSecretRef'),
    emptyDir: fields('medium sizeLimit'),
    persistentVolumeClaim: fields('claimName readOnly'),
    projected: fields('sources defaultMode'),
    secret: fields('secretName items defaultMode optional'),
  }),
  sidecar: fields(
    'image imagePullPolicy command args workingDir envFrom ports lifecycle startupProbe ' +
      'readinessProbe livenessProbe terminationMessagePath terminationMessagePolicy',
    {
      name: 'name',
      env: [envVar],
      resources,
      volumeMounts: [volumeMount],
      securityContext: fields(security, { ...profiles, ...containerSecurity }),
    },
  ),
} satisfies Record<string, FieldTree>;

/** The schema for an object of such a type. The object is passed on as written, nulls included. */
export function kubernetesObject<T extends object>(description: string, tree: FieldTree) {
  const shape = tree['name'] === 'name' ? { name: z.string().min(1).max(253) } : {};
  const schema = z.looseObject(shape).meta({ description, properties: propertiesOf(tree) });
  return checked(schema as unknown as z.ZodType<T, T>, {
    review(value, { doubt }) {
      for (const text of misspelt(value, tree, '')) doubt(text);
    },
  });
}

export function propertiesOf(tree: FieldTree): Readonly<Record<string, object>> {
  return Object.fromEntries(Object.entries(tree).map(([name, field]) => [name, schemaOf(field)]));
}

/**
 * Fields are nullable, because a null that an earlier release stored must not be dropped. The
 * template would change, and the members would count as outdated.
 */
function schemaOf(field: Field): object {
  if (field === 'name') return { type: 'string', minLength: 1, maxLength: 253 };
  if (field === null) return { nullable: true, 'x-kubernetes-preserve-unknown-fields': true };
  return isList(field)
    ? { type: 'array', nullable: true, items: schemaOf(field[0]) }
    : { type: 'object', nullable: true, properties: propertiesOf(field) };
}

function isList(field: FieldTree | readonly [FieldTree]): field is readonly [FieldTree] {
  return Array.isArray(field);
}

function misspelt(value: unknown, field: Field, at: string): readonly string[] {
  if (field === null || field === 'name') return [];
  if (isList(field)) {
    if (!Array.isArray(value)) return [`${at} must be a list`];
    return value.flatMap((item, i) => misspelt(item, field[0], `${at}[${i}]`));
  }
  return [
    ...unknownFields(value, '', Object.keys(field)).map((text) => `${at}.${text}`),
    ...fieldsOf(value).flatMap(([key, inner]) =>
      misspelt(inner, field[key] ?? null, `${at}.${key}`),
    ),
  ];
}
