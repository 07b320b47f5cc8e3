import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterDomainOf } from './pod-settings.ts';

test('the cluster domain is read from the DNS search list', () => {
  const rows: readonly (readonly [string, string | undefined])[] = [
    ['search db.svc.k8s.example svc.k8s.example k8s.example\nnameserver 10.0.0.2\n', 'k8s.example'],
    ['nameserver 10.0.0.2\nsearch svc.cluster.local cluster.local corp.example\n', 'cluster.local'],
    ['search corp.example\nnameserver 192.0.2.1\n', undefined],
    ['', undefined],
  ];
  for (const [text, domain] of rows) assert.equal(clusterDomainOf(text), domain, text);
});
