import * as z from 'zod';
import { backupResource } from './backup/etcd-backup.ts';
import { scheduleResource } from './backup/etcd-backup-schedule.ts';
import { apiGroup, clusterResource } from './etcd-cluster.ts';
import type { Resource } from './resource.ts';
import { text } from './schema.ts';
import { roleResource } from './users/etcd-role.ts';
import { userResource } from './users/etcd-user.ts';

export const resources = [
  backupResource,
  scheduleResource,
  clusterResource,
  roleResource,
  userResource,
];

/** An OpenAPI v3 schema as the API server reads it. */
export type OpenApiSchema = {
  readonly properties?: Readonly<Record<string, OpenApiSchema>>;
  readonly items?: OpenApiSchema;
  readonly additionalProperties?: OpenApiSchema;
  readonly [keyword: string]: unknown;
};

/**
 * The CustomResourceDefinition of a resource. Validation is all schema and CEL: there is no webhook
 * that could be down. tools/gen-crd.ts writes it to crds/ and into the chart.
 */
export function crdOf(resource: Resource) {
  const { kind, plural, names } = resource;
  const version = {
    name: 'v1alpha1',
    served: true,
    storage: true,
    subresources: { status: {}, ...resource.subresources },
    additionalPrinterColumns: resource.columns.map(([name, type, jsonPath, priority]) => ({
      name,
      type,
      jsonPath,
      ...(priority && { priority }),
    })),
    schema: { openAPIV3Schema: rootSchema(resource) },
  };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${apiGroup}` },
    spec: {
      group: apiGroup,
      scope: 'Namespaced',
      names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase(), ...names },
      versions: [version] as const,
    },
  };
}

function rootSchema({ description, spec, status, nameRule }: Resource): OpenApiSchema {
  const convert = (schema: z.ZodType, isStatus = false): OpenApiSchema =>
    structural(z.toJSONSchema(schema, { io: 'input' }) as OpenApiSchema, isStatus);
  return {
    type: 'object',
    description,
    required: ['spec'],
    properties: {
      apiVersion: convert(text('The API group and version of this object.')),
      kind: convert(text('The kind of this object.')),
      // The API server allows no description here.
      metadata: { type: 'object' },
      spec: convert(spec),
      // kstatus considers an object without a status ready. This default has an old generation, so
      // a new object is not ready until the operator has seen it.
      status: { ...convert(status, true), default: { observedGeneration: -1 } },
    },
    ...(nameRule && { 'x-kubernetes-validations': [nameRule] }),
  };
}

/**
 * Reduces a JSON Schema to what a CRD allows. The defaults of status fields are left out, because
 * only the operator applies them, when it reads a status.
 */
function structural(schema: OpenApiSchema, isStatus: boolean): OpenApiSchema {
  const { type, description, properties = {}, items, additionalProperties, ...rest } = schema;
  const { $schema: _, propertyNames: __, isImplicit, default: standard, ...keywords } = rest;
  const fields = Object.entries(properties)
    .filter(([, field]) => field['isLocal'] !== true)
    .map(([name, field]) => [name, structural(field, isStatus)] as const);
  const isMap = additionalProperties?.['type'] !== undefined;
  return {
    type,
    ...(description !== undefined && description !== '' && { description }),
    ...(standard !== undefined && !isImplicit && !isStatus && { default: standard }),
    ...(fields.length > 0 && { properties: Object.fromEntries(fields) }),
    ...(items && { items: structural(items, isStatus) }),
    ...(isMap && { additionalProperties: structural(additionalProperties, isStatus) }),
    ...keywords,
  };
}
