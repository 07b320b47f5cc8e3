import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crdOf, type OpenApiSchema, resources } from './crd.ts';

function fieldsOf(schema: OpenApiSchema, at: string): (readonly [string, OpenApiSchema])[] {
  return Object.entries((schema.items ?? schema).properties ?? {}).flatMap(([name, field]) => [
    [`${at}.${name}`, field] as const,
    ...fieldsOf(field, `${at}.${name}`),
  ]);
}

for (const resource of resources) {
  const crd = crdOf(resource);
  const fields = fieldsOf(crd.spec.versions[0].schema.openAPIV3Schema, '');
  const pathsWhere = (holds: (field: OpenApiSchema) => boolean) =>
    fields.filter(([, field]) => holds(field)).map(([path]) => path);

  test(`every field of an ${resource.kind} has a description`, () => {
    // The API server allows none for metadata, and Kubernetes describes its own types.
    const types =
      'affinity|tolerations|topologySpreadConstraints|imagePullSecrets|resources|' +
      'securityContext|env|volumes|volumeMounts|sidecars|clients|metrics';
    assert.deepEqual(
      pathsWhere((field) => !field['description']).filter(
        (path) => !path.match(`\\.(${types})\\.`),
      ),
      ['.metadata'],
    );
  });

  test(`the API server fills only an unobserved generation into the status of an ${resource.kind}`, () => {
    const defaulted = pathsWhere((field) => 'default' in field);
    assert.deepEqual(
      defaulted.filter((path) => path.startsWith('.status')),
      ['.status'],
    );
    assert.deepEqual(new Map(fields).get('.status')?.['default'], { observedGeneration: -1 });
  });

  test(`the CRD of ${resource.kind} takes at most half of what kubectl apply can store`, () => {
    assert.ok(Buffer.byteLength(JSON.stringify(crd)) < 128 * 1024);
  });
}
