/** The parts of a pod that users may set, for members and for backup pods alike. */
import type { V1Container, V1EnvVar, V1Volume, V1VolumeMount } from '@kubernetes/client-node';
import * as z from 'zod';
import { quantityComplaint, quantityValue } from '../../base/text/quantity.ts';
import { type FieldTree, kubernetesObject, kubernetesTypes } from './kubernetes-types.ts';
import { isLabelKey, isLabelValue, labelValueLengthMax, labelValuePattern } from './name-rules.ts';
import {
  celText,
  checked,
  list,
  name,
  object,
  type Parsed,
  type Report,
  unquoted,
  withRules,
} from './schema.ts';
import { fieldsOf, isMap, isTypoOf } from './unknown-fields.ts';

const reservedKey =
  /^([a-z0-9.-]+\.)?etcd-ts\.dev\/|^app\.kubernetes\.io\/(name|instance|managed-by)$/;
const entriesMax = 64;

export function textMap(description: string, value: z.ZodString = z.string()) {
  return z.record(z.string(), unquoted(value)).describe(description);
}

function metadataMap(description: string, value?: z.ZodString) {
  return checked(textMap(description, value).meta({ maxProperties: entriesMax }), {
    rules: [
      {
        rule: `!self.exists(key, key.matches(${celText(reservedKey.source)}))`,
        message:
          'etcd-ts.dev/* and app.kubernetes.io/{name,instance,managed-by} belong to the operator',
      },
    ],
    review(map, { problem, doubt }) {
      if (Object.keys(map).length > entriesMax) doubt(` has more than ${entriesMax} entries`);
      for (const key of Object.keys(map)) {
        if (reservedKey.test(key)) problem(`: ${key} belongs to the operator`);
        if (!isLabelKey(key)) doubt(`: ${JSON.stringify(key)} is not a valid name`);
      }
    },
  });
}

/**
 * The first release stored any label value, so an invalid value is only a `doubt`: a stored object
 * gets a warning.
 */
const label = checked(
  z.string().meta({ maxLength: labelValueLengthMax, pattern: labelValuePattern.source }),
  {
    review(value, { doubt }) {
      if (isLabelValue(value)) return;
      const advice = `write at most ${labelValueLengthMax} letters, digits, '-', '_' and '.'`;
      doubt(`: ${JSON.stringify(value)} is not a valid label value: ${advice}`);
    },
  },
);

export function metadataFields(labelled = '', annotated = labelled) {
  return {
    labels: metadataMap(`Labels to add${labelled}.`, label).exactOptional(),
    annotations: metadataMap(`Annotations to add${annotated}.`).exactOptional(),
  };
}

export function podMetadata(description: string) {
  return object(description, metadataFields());
}

const resourceNames = ['cpu', 'memory', 'ephemeral-storage'];

export function containerResources<T extends object>(description: string) {
  return checked(kubernetesObject<T>(description, kubernetesTypes.resources), {
    review(resources, report) {
      for (const [group, amounts] of fieldsOf(resources)) {
        if (group === 'requests' || group === 'limits') reviewAmounts(amounts, `.${group}`, report);
      }
    },
  });
}

function reviewAmounts(amounts: unknown, at: string, { problem, doubt }: Report): void {
  if (!isMap(amounts)) problem(`${at} must be a map`);
  for (const [name, amount] of fieldsOf(amounts)) {
    const text = typeof amount === 'string' || typeof amount === 'number' ? `${amount}` : '';
    if (quantityValue(text) === undefined) doubt(`${at}.${name} ${quantityComplaint}`);
    if (resourceNames.includes(name) || /^hugepages-|\//.test(name)) continue;
    const meant = resourceNames.find((one) => isTypoOf(one, name)) ?? resourceNames.join(' or ');
    doubt(`${at}.${name} is not a resource of a container: write ${meant}`);
  }
}

/** The most entries in one of the lists below. */
const additionsMax = 32;

/** The operator's containers and volumes. TLS and backups add theirs only when they are used. */
const ownContainers = ['etcd', 'backup', 'restore'];
const ownVolumes = ['data', 'peer-tls', 'client-tls', 'backups', 'scratch', 'restore-scratch'];

function namedList<T extends { name: string }>(
  description: string,
  tree: FieldTree,
  taken: RegExp,
  message: string,
) {
  const items = list(description, kubernetesObject<T>('', tree), additionsMax);
  return withRules(
    items.meta({ 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['name'] }),
    {
      rule: `!self.exists(item, item.name.matches(${celText(taken.source)}))`,
      message,
      holds: (all) => !(all as readonly T[]).some((item) => taken.test(item.name)),
    },
  ).exactOptional();
}

export type PodAdditions = Parsed<z.ZodObject<ReturnType<typeof podAdditionFields>>>;

/** The fields that users may add to every pod. `more` is appended to each description. */
export function podAdditionFields(more = '') {
  const anyOf = (names: readonly string[]) => new RegExp(`^(${names.join('|')})$`);
  return {
    serviceAccountName: name(
      `The service account, as for workload identity. No token for the API server is mounted.${more}`,
    ).exactOptional(),
    env: namedList<V1EnvVar>(
      `Variables of the main container, as in a Pod.${more}`,
      kubernetesTypes.envVar,
      /^ETCD(TS)?_/,
      'ETCD_ and ETCDTS_ variables are flags of the server: write spec.etcdOptions',
    ),
    volumeMounts: list(
      `Mounts of the main container, as in a Pod.${more}`,
      kubernetesObject<V1VolumeMount>('', kubernetesTypes.volumeMount),
      additionsMax,
    ).exactOptional(),
    volumes: namedList<V1Volume>(
      `More volumes, as in a Pod.${more}`,
      kubernetesTypes.volume,
      anyOf(ownVolumes),
      `these names belong to the operator: ${ownVolumes.join(', ')}`,
    ),
    sidecars: namedList<V1Container>(
      `More containers, as in a Pod. They start before the main one and stop after it.${more}`,
      kubernetesTypes.sidecar,
      anyOf(ownContainers),
      `these names belong to the operator: ${ownContainers.join(', ')}`,
    ),
  };
}
