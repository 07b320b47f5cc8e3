import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QuotaMember } from '../../../test/support/member/quota-member.ts';
import { MemoryDisk } from '../../../test/support/storage/memory-disk.ts';
import { silentLog } from '../../base/log.ts';
import { PrefixQuotaReloader } from './prefix-quota-reloader.ts';

test('a file may come late; once lost or malformed it is reported, and the last good quotas stay', async () => {
  const [member, disk, path] = [new QuotaMember(), new MemoryDisk(), '/quotas.yaml'];
  const { quotas, clock } = member;
  const lines: string[] = [];
  const log = { ...silentLog, info: () => lines.push('info'), warn: () => lines.push('warn') };
  const reloader = new PrefixQuotaReloader({ path, quotas, disk, clock, log });
  const after = async (text?: string): Promise<string> => {
    if (text === undefined) await disk.remove(path);
    else disk.place(path, Buffer.from(text));
    for (let i = 0; i < 3; i++) await member.elapse(1_000);
    const prefixes = quotas.report().map(({ prefix }) => prefix);
    return `${prefixes.join()} | ${lines.splice(0).join()} | ${quotas.fileError}`;
  };
  const good = 'quotas: [{ prefix: a, size: 1 }]';
  await reloader.start();
  assert.equal(await after(), ' | info | ');
  // A file that never existed is looked for only every ten seconds.
  assert.equal(await after(good), ' |  | ');
  await member.elapse(4_000);
  assert.equal(await after(good), 'a | info | ');
  assert.equal(await after(good), 'a |  | ');
  assert.match(await after(''), /^a \| warn \| quotas is missing/);
  assert.match(await after(' '.repeat(3_000_000)), /^a \| warn \| .* has more than/);
  assert.equal(await after(good), 'a | info | ');
  assert.match(await after(), /^a \| warn \| .*ENOENT/);
  assert.equal(await after(good), 'a | info | ');
  assert.equal(await after('quotas: []'), ' | info | ');
  reloader.stop();
  assert.equal(await after(good), ' |  | ');
});
