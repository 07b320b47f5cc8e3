/** Updates of docs/guides/upgrades.md in a cluster of `up` with TLS and users. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { SecuredClient } from '../../support/network/secured-client.ts';
import { withUp } from '../../support/processes/up-cluster.ts';
import { until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : false;
const spec = ['tls: { client: { provider: auto } }', 'auth: { enabled: true }'];
const missingKeys = '--auth-token=jwt,pub-key=/nowhere/a,priv-key=/nowhere/b,sign-method=RS256';

test('an update needs its backup, and a single member takes a bad one back', { skip }, (t) =>
  withUp(
    1,
    async (up) => {
      const update = (option: string, path: string, words: RegExp) => {
        const strategy = `updateStrategy: { canaryDuration: 1s, backup: { path: ${path} } }`;
        up.writeManifest(1, [...spec, strategy, `etcdOptions: ["${option}"]`]);
        return until(`up says ${words}`, () => words.test(up.outputTail(200)));
      };
      await until('users are on', () => up.status().client?.passwordFile);
      const {
        endpoints: [endpoint = ''],
        members: [member],
      } = up.status();
      const client = new SecuredClient(endpoint, 10_000, () => up.status().client);
      t.after(() => client.close());
      await until('a write', () => client.put('a', 'kept').then(() => true));

      await update(missingKeys, join(up.manifestPath, 'below-a-file'), /BackupFailed: /);
      assert.equal(up.status().members[0]?.pid, member?.pid);

      const backups = join(up.folder, 'backups');
      await update(missingKeys, backups, /RolledBack: .*up-0 kept crashing .*nowhere/);
      assert.equal(await until('a read', () => client.get('a')), 'kept');

      await update('--snapshot-count=5000', backups, /Updated: /);
      assert.equal(readdirSync(backups).filter((name) => name.endsWith('.snapshot')).length, 2);
    },
    spec,
  ),
);
