import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StoreDamage } from '../state/store-damage.ts';
import { comparedHash } from './compared-state.ts';
import type { OpenedMember } from './open-member.ts';

test('a member gives no hash while it has a finding, also one from during the hash', async () => {
  const damage = new StoreDamage();
  let hashes = 0;
  const hashKv = async () => {
    hashes += 1;
    if (hashes === 2) damage.found('a record fails its check');
    return { hash: 7 };
  };
  const member = { state: { damage, hashKv }, copied: { isCopy: true } } as unknown as OpenedMember;
  const hash = () => comparedHash(member, 0, new AbortController().signal);
  assert.deepEqual(await hash(), { hash: 7, isCopy: true });
  await assert.rejects(hash(), /the store is damaged/);
  await assert.rejects(hash(), /the store is damaged/);
  assert.equal(hashes, 2);
  damage.clear();
  assert.equal((await hash()).hash, 7);
});
