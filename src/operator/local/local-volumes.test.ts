import assert from 'node:assert/strict';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { volumeNamed } from '../core/action.ts';
import { LocalVolumes } from './local-volumes.ts';

test('a retained folder keeps its expiry time or its finding for the next run', () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'etcd-ts-volumes-'));
  const volumes = new LocalVolumes(dir.path);
  const reasons = [{ until: '2030-01-01T00:00:00.000Z' }, { damage: 'the key "a b" is damaged' }];
  for (const at of reasons.keys()) volumes.ensure(`m-${at}`, 'empty');
  for (const [at, volume] of volumes.observed().entries())
    volumes.retain({ kind: 'retain-volume', ...volumeNamed(volume), ...reasons[at] });
  assert.deepEqual(
    new LocalVolumes(dir.path)
      .observed()
      .map((one) => [one.isRetained, one.keptUntilMs, one.damage]),
    [
      [true, Date.UTC(2030, 0), undefined],
      [true, undefined, 'the key "a b" is damaged'],
    ],
  );
});
