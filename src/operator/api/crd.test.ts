import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pathsOf, samples } from '../../../test/support/operator/sample-specs.ts';
import { crdOf, type OpenApiSchema, resources } from './crd.ts';
import { namePattern, secretKeyPattern } from './name-rules.ts';

function fieldsOf(schema: OpenApiSchema, at: string): (readonly [string, OpenApiSchema])[] {
  return Object.entries((schema.items ?? schema).properties ?? {}).flatMap(([name, field]) => [
    [`${at}.${name}`, field] as const,
    ...fieldsOf(field, `${at}.${name}`),
  ]);
}

/** The texts that the operator never looks an object up by, grouped by where they end. */
const freeTexts = [
  // In a field of an object, which the API server validates.
  'image imageRegistry priorityClassName schedulerName storageClassName issuerKind issuerRef.kind',
  'loadBalancerClass loadBalancerSourceRanges runtimeClassName',
  'dnsConfig.nameservers dnsConfig.searches dnsConfig.options.name dnsConfig.options.value',
  'env.name volumes.name volumeMounts.name sidecars.name',
  // In one argument or variable of a container, without a shell.
  'etcdOptions region kmsKeyID noProxy recipients source.user',
  // In a certificate, or a request to etcd.
  'clusterDomain commonName extraNames userName roleName roles',
  'permissions.key permissions.rangeEnd permissions.prefix',
  // In a JSON file, as a string.
  'quotas.prefix',
  // Parsed or compared.
  'schedule timeZone volumeSizeRequest autoGrow.max freeSpaceAbove fencedMembers quotas.size',
].flatMap((line) => line.split(' '));

for (const resource of resources) {
  const crd = crdOf(resource);
  const fields = fieldsOf(crd.spec.versions[0].schema.openAPIV3Schema, '');
  const pathsWhere = (holds: (field: OpenApiSchema) => boolean) =>
    fields.filter(([, field]) => holds(field)).map(([path]) => path);

  test(`every field of an ${resource.kind} has a description`, () => {
    // The API server allows none for metadata, and Kubernetes describes its own types.
    const types =
      'affinity|tolerations|topologySpreadConstraints|imagePullSecrets|resources|' +
      'securityContext|env|volumes|volumeMounts|sidecars|clients|metrics|dns|objectStorage|egress.source';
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

  test(`every text in the spec of an ${resource.kind} is a name, has a form, or is listed as free`, () => {
    const texts = fields.filter(
      ([path, field]) => path.startsWith('.spec') && (field.items ?? field)['type'] === 'string',
    );
    const untyped = texts.filter(([path, field]) => {
      const { pattern, enum: values } = field.items ?? field;
      if (path.endsWith('Ref.key')) return pattern !== secretKeyPattern.source;
      if (/(Ref|secret)(\.name)?$/i.test(path)) return pattern !== namePattern.source;
      return !pattern && !values && !freeTexts.some((end) => path.endsWith(`.${end}`));
    });
    assert.deepEqual(
      untyped.map(([path]) => path),
      [],
      'a reference needs name() of schema.ts',
    );
  });

  test(`the samples of an ${resource.kind} have every field`, () => {
    const paths = samples[resource.kind]?.flatMap((spec) => pathsOf({ spec }));
    const written = new Set(
      paths?.map((path) => `.${path.filter((key) => key !== '0').join('.')}`),
    );
    // The nullable fields are those of Kubernetes' own types, which are passed on as written.
    const passedOn = pathsWhere((field) => 'nullable' in field);
    const own = pathsWhere(() => true).filter(
      (path) =>
        path.startsWith('.spec') && !passedOn.some((one) => `${path}.`.startsWith(`${one}.`)),
    );
    // This field exists only to be refused, so no valid manifest has it.
    written.add('.spec.restore.keys').add('.spec.restore.keys.prefix');
    assert.deepEqual(
      own.filter((path) => !written.has(path)),
      [],
    );
  });

  test(`the CRD of ${resource.kind} takes at most five eighths of what kubectl apply can store`, () => {
    assert.ok(Buffer.byteLength(JSON.stringify(crd)) < 160 * 1024);
  });
}
