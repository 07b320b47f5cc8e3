import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backupDestination } from '../api/backup/backup-destination.ts';
import { destinationAccess } from './destination-access.ts';

const placeOf = (value: object) => destinationAccess(backupDestination('').parse(value));

test('a volume is mounted, and the prefix is a folder in it', () => {
  const place = placeOf({ pvc: { claimName: 'old-disk' }, prefix: 'main' });
  assert.equal(place.location, '/backups/main/');
  assert.deepEqual(place.volumes, [
    { name: 'backups', persistentVolumeClaim: { claimName: 'old-disk' } },
  ]);
});

test('a bucket comes as flags, its credentials as variables from the Secret', () => {
  const s3 = { bucket: 'b-1', endpoint: 'https://s3.example.com' };
  const place = placeOf({ s3, prefix: 'main', secretRef: { name: 'keys' } });
  assert.equal(place.location, 's3://b-1/main/');
  assert.deepEqual(place.flags, ['--s3-endpoint=https://s3.example.com']);
  assert.deepEqual(place.envFrom, [{ secretRef: { name: 'keys' } }]);
  const secretKeyRef = { name: 'keys', key: 'ca.crt', optional: true };
  assert.deepEqual(place.env, [{ name: 'ETCD_TS_S3_CA', valueFrom: { secretKeyRef } }]);
});

test('without a Secret the pod uses ambient credentials', () => {
  const place = placeOf({ s3: { bucket: 'b-1' } });
  assert.deepEqual([place.env, place.envFrom, place.flags], [[], [], []]);
});

test("a pod for Azure asks for its workload's identity only if it has no Secret", () => {
  const azure = { account: 'etcd', container: 'backups' };
  const ambient = placeOf({ azure, prefix: 'main' });
  assert.deepEqual(
    [ambient.location, ambient.flags, ambient.labels],
    ['azblob://backups/main/', ['--azure-account=etcd'], { 'azure.workload.identity/use': 'true' }],
  );
  const keyed = placeOf({ azure, secretRef: { name: 'keys' } });
  assert.deepEqual([keyed.labels, keyed.envFrom], [{}, [{ secretRef: { name: 'keys' } }]]);
});

test("a pod for Google needs its Secret's key, and reaches the metadata server directly", () => {
  const gcs = { bucket: 'backups', proxy: { url: 'http://proxy:3128', noProxy: 'own' } };
  const { location, env } = placeOf({ gcs, secretRef: { name: 'keys' } });
  assert.equal(location, 'gs://backups/');
  const named = (wanted: string) => env.find(({ name }) => name === wanted);
  const secretKeyRef = { name: 'keys', key: 'credentials.json' };
  assert.deepEqual(named('ETCD_TS_GCS_CREDENTIALS')?.valueFrom, { secretKeyRef });
  assert.equal(named('NO_PROXY')?.value, '.svc,169.254.169.254,metadata.google.internal.,own');
});
