import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentLog } from '../../base/log.ts';
import { NodeMemory } from './process-memory.ts';
import { responseMemoryGuard } from './response-memory-guard.ts';

const MIB = 1024 * 1024;

function guardWith(liveMib: number, garbageMib: number, limitNowMib = 256) {
  let usedMib = liveMib + garbageMib;
  const memory = {
    anonymousBytes: () => usedMib * MIB,
    limitBytes: () => limitNowMib * MIB,
    perform: (action: string) => void (usedMib = action === 'collect' ? liveMib : usedMib),
  };
  return responseMemoryGuard(memory, 256 * MIB, silentLog);
}

test('a response is refused only if a collection does not make room for it', () => {
  assert.doesNotThrow(() => guardWith(100, 140)?.(50 * MIB, 2 * MIB));
  assert.throws(() => guardWith(230, 10)?.(50 * MIB, 2 * MIB), /than 50 MiB .* limit of 256 MiB/);
  assert.throws(() => guardWith(180, 0)?.(50 * MIB, 0, 50 * MIB), /no memory/);
});

test('a limit that changes in place counts only if it is lower', () => {
  assert.throws(() => guardWith(120, 0, 128)?.(50 * MIB, 2 * MIB), /limit of 128 MiB/);
  assert.throws(() => guardWith(230, 0, 512)?.(50 * MIB, 2 * MIB), /limit of 256 MiB/);
});

test('small responses are never refused, and none is without a limit', () => {
  const guard = guardWith(255, 0) ?? assert.fail();
  for (let i = 0; i < 10; i++) guard(1.6 * MIB, 1.6 * MIB);
  assert.equal(responseMemoryGuard(new NodeMemory(), undefined, silentLog), undefined);
});
