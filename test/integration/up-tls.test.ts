import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { etcdTs } from '../support/processes/launcher.ts';

test('an unavailable certificate source is refused, with no fallback to plaintext', (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'up-tls-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const manifest = {
    apiVersion: 'etcd-ts.dev/v1alpha1',
    kind: 'EtcdCluster',
    metadata: { name: 'secured' },
    spec: { size: 1, tls: { client: { provider: 'secret', secret: { name: 'mine' } } } },
  };
  writeFileSync(join(cwd, 'cluster.yaml'), JSON.stringify(manifest));
  const options = { cwd, encoding: 'utf8', timeout: 60_000 } as const;
  const { status, stderr } = spawnSync(etcdTs, ['up', '-f', 'cluster.yaml'], options);
  assert.equal(status, 1);
  assert.match(
    stderr,
    /spec\.tls\.client\.provider: there are no Secrets here; write "provider: auto"/,
  );
  assert.ok(!existsSync(join(cwd, '.etcd-ts')), 'nothing was made');
});
