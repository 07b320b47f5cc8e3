import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { seededRandom } from '../../../base/random.ts';
import { VerifiedPasswords } from './verified-passwords.ts';

/** A password is its own hash here. `check` tells the verdict, and whether it cost a bcrypt. */
function setUp() {
  const clock = new ManualClock();
  let bcrypts = 0;
  const matches = async (password: string, hash: Uint8Array): Promise<boolean> => {
    bcrypts += 1;
    return password === utf8Text(hash);
  };
  const bounds = { countMax: 2, keptMsMax: 1_000 };
  const random = seededRandom(1);
  const verified = new VerifiedPasswords({ hasher: { matches }, random, clock, ...bounds });
  const check = async (password: string, hash = password): Promise<string> => {
    const before = bcrypts;
    const verdict = (await verified.matches(password, utf8Bytes(hash))) ? 'right' : 'wrong';
    return `${verdict} ${bcrypts > before ? 'by bcrypt' : 'from memory'}`;
  };
  return { clock, check };
}

test('a right password is remembered, and a wrong one costs a bcrypt every time', async () => {
  const { check } = setUp();
  assert.equal(await check('a'), 'right by bcrypt');
  for (let i = 0; i < 2; i += 1) assert.equal(await check('b', 'a'), 'wrong by bcrypt');
  assert.equal(await check('a'), 'right from memory');
  assert.equal(await check('a', 'b'), 'wrong by bcrypt');
});

test('a full memory takes no further password', async () => {
  const { check } = setUp();
  for (const password of 'abcc') assert.equal(await check(password), 'right by bcrypt');
  assert.equal(await check('b'), 'right from memory');
});

test('a password is forgotten in time, however often it is used', async () => {
  const { clock, check } = setUp();
  for (let round = 0; round < 2; round += 1) {
    assert.equal(await check('a'), 'right by bcrypt');
    clock.advance(999);
    assert.equal(await check('a'), 'right from memory');
    clock.advance(1);
    assert.equal(clock.timerCount, 0);
  }
});
