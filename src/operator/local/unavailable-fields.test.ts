import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import { unavailableFields } from './unavailable-fields.ts';

const found = (spec: object): string => unavailableFields(clusterOf(spec), { spec }).join('\n');

test('Kubernetes-only fields are refused by name', () => {
  const auto = { provider: 'auto' };
  const issuerRef = { name: 'i' };
  const secretRef = { name: 's' };
  const rows: readonly (readonly [spec: object, words: RegExp])[] = [
    [
      { tls: { peer: { provider: 'secret', secret: { name: 's' } } } },
      /^spec\.tls\.peer\.provider/,
    ],
    [
      { tls: { client: { provider: 'cert-manager.io', certManager: { issuerRef } } } },
      /^spec\.tls\.client\.provider: there is no cert-manager here; write "provider: auto"$/,
    ],
    [
      {
        tls: {
          provider: 'cert-manager',
          providerCfg: { certManagerCfg: { issuerKind: 'Issuer', issuerName: 'i' } },
        },
      },
      /^spec\.tls\.provider: [^\n]*$/,
    ],
    [
      { tls: { peer: auto, client: { ...auto, auto: { authoritySecret: 's' } } } },
      /^spec\.tls\.client\.auto\.authoritySecret: [^\n]*$/,
    ],
    [
      { auth: { enabled: true, rootCredentialsSecretRef: { name: 's' } } },
      /^spec\.auth\.rootCredentialsSecretRef: .*secrets\/main-root\/password/,
    ],
    [{ deletionProtection: true }, /^spec\.deletionProtection: [^\n]*$/],
    [{ storageSpec: { autoGrow: { max: '9Gi' } } }, /^spec\.storageSpec\.autoGrow: [^\n]*$/],
    [
      { bootstrap: { restore: { destination: { pvc: { claimName: 'c' }, prefix: 'main' } } } },
      /^spec\.bootstrap\.restore\.destination\.pvc: .*write "path: FOLDER\/main\/" instead$/,
    ],
    [
      { bootstrap: { restore: { destination: { s3: { bucket: 'backups' }, secretRef } } } },
      /^spec\.bootstrap\.restore\.destination\.secretRef: .*AWS_ACCESS_KEY_ID/,
    ],
    [
      { bootstrap: { restore: { backupRef: { name: 'nightly' } } } },
      /^spec\.bootstrap\.restore\.backupRef: .*write "path: FOLDER" and "name: NAME"/,
    ],
    [
      { restore: { backupRef: { name: 'nightly' }, replaces: 'c1' } },
      /^spec\.restore\.backupRef: .*"etcd-ts backup list FOLDER"/,
    ],
    [
      { bootstrap: { restore: { path: '/b', identitySecretRef: secretRef, resources: {} } } },
      /\.resources: there are no pods.*\n.*\.identitySecretRef: .*"identityFile: FILE"$/,
    ],
  ];
  for (const [spec, words] of rows) assert.match(found(spec), words);
  assert.equal(found({ tls: { peer: auto, client: auto }, auth: { enabled: true } }), '');
  assert.equal(found({ tls: { provider: 'auto' } }), '');
  assert.equal(found({}), '');
});
