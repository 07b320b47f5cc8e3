import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLog } from '../../base/log.ts';
import { answerRoom } from './answer-room.ts';

const MIB = 1024 * 1024;

function roomWith(liveMib: number, garbageMib: number, limitBytes = 256 * MIB) {
  let usedMib = liveMib + garbageMib;
  const collect = (): void => void (usedMib = liveMib);
  const memory = { anonymousBytes: () => usedMib * MIB, collect, trim: () => {} };
  return answerRoom(memory, limitBytes, silentLog);
}

test('a response is refused only if a collection does not make room for it', () => {
  assert.doesNotThrow(() => roomWith(100, 140)?.(50 * MIB, 2 * MIB));
  assert.throws(() => roomWith(230, 10)?.(50 * MIB, 2 * MIB), /than 50 MiB .* limit of 256 MiB/);
  assert.throws(() => roomWith(180, 0)?.(50 * MIB, 0, 50 * MIB), /no memory/);
});

test('small responses are never refused, and none is without a limit', () => {
  const room = roomWith(255, 0) ?? assert.fail();
  for (let i = 0; i < 10; i++) room(1.6 * MIB, 1.6 * MIB);
  for (const none of [0, 2 ** 63]) assert.equal(roomWith(255, 0, none), undefined);
});
