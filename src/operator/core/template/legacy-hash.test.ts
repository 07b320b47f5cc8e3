import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clusterOf,
  podSettings,
  templateOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { legacyTemplateHash } from './legacy-hash.ts';

/** The hashes come from the first release, whose clusters must never look outdated. */
const everyField = {
  size: 3,
  version: 'v0.2.0',
  etcdOptions: ['--snapshot-count=5'],
  podTemplate: {
    metadata: { labels: { a: 'b' }, annotations: { c: 'd' } },
    spec: {
      resources: { limits: { memory: '1Gi' } },
      nodeSelector: { x: 'y' },
      tolerations: [{ key: 'k' }],
      topologySpreadConstraints: [],
      priorityClassName: 'p',
      schedulerName: 's',
      imagePullSecrets: [{ name: 'q' }],
      imagePullPolicy: 'Never',
      securityContext: { fsGroup: 1 },
      affinity: { nodeAffinity: {} },
    },
  },
};

const rows = [
  ['nothing set', {}, podSettings.defaultImage, '9165c7ccab1e2801'],
  ['every field set', everyField, 'registry.example/etcd-ts:v0.2.0', '9fdd3f0fae530aac'],
  [
    'data in memory',
    { storageSpec: { medium: 'Memory', volumeSizeRequest: '2Gi' } },
    podSettings.defaultImage,
    '659f130e2c094da7',
  ],
] as const;

for (const [what, spec, image, hash] of rows) {
  test(`members of the first release are up to date: ${what}`, () => {
    assert.equal(
      legacyTemplateHash(clusterOf(spec), { ...templateOf(clusterOf(spec)), image }),
      hash,
    );
  });
}
