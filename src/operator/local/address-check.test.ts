import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { freePort } from '../../../test/support/network/ports.ts';
import { addressConflict } from './address-check.ts';
import { writeProcessRecord } from './process-record.ts';

test('a port that another program listens on is named with that program', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-ts-address-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const [client, peer] = [await freePort(), await freePort()];
  const place = {
    name: 'c-0',
    clientUrl: `http://127.0.0.1:${client}`,
    peerUrl: `http://127.0.0.1:${peer}`,
  };
  assert.equal(await addressConflict(dir, [place]), undefined);
  // An unrelated server that listens on all addresses, as most programs do.
  const foreign = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => foreign.listen(peer, resolve));
  t.after(() => foreign.close());
  const conflict = await addressConflict(dir, [place]);
  const words = `port ${peer}, which c-0 needs, is in use`;
  assert.match(conflict ?? 'free', new RegExp(`^${words}`));
  if (process.platform === 'linux') {
    assert.match(conflict ?? '', new RegExp(` by process ${process.pid} \\(node `));
  }
  // The parent process plays a member left over from an earlier run; it holds no port.
  writeProcessRecord(join(dir, 'c-0.pid'), process.ppid);
  if (process.platform === 'linux') assert.equal(await addressConflict(dir, [place]), conflict);
});
