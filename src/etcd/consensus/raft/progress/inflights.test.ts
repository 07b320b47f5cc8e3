import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { Inflights } from './inflights.ts';

test('the window behaves like a list that drops its head', () => {
  const command = fc.oneof(
    fc.record({ kind: fc.constant('add' as const), step: fc.nat(5) }),
    fc.record({ kind: fc.constant('free' as const), step: fc.integer({ min: -3, max: 12 }) }),
    fc.record({ kind: fc.constant('clear' as const), step: fc.constant(0) }),
  );
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 20 }), fc.array(command), (limit, commands) => {
      const window = new Inflights({ maxInflightMessages: limit, maxInflightBytes: 60 });
      let twin: number[] = [];
      let last = 0;
      // A message has as many bytes as its last index says.
      const isFull = (): boolean => twin.length >= limit || twin.reduce((a, b) => a + b, 0) >= 60;
      for (const { kind, step } of commands) {
        if (kind === 'add' && !isFull()) {
          last += step;
          window.add(last, last);
          twin.push(last);
        } else if (kind === 'free') {
          const upTo = (twin[0] ?? 0) + step;
          window.freeUpTo(upTo);
          twin = twin.filter((index) => index > upTo);
        } else if (kind === 'clear') {
          window.clear();
          twin = [];
        }
        assert.equal(window.count, twin.length);
        assert.equal(window.isFull, isFull());
      }
    }),
  );
});

test('a full window takes no more', () => {
  const window = new Inflights({ maxInflightMessages: 1, maxInflightBytes: Infinity });
  window.add(5, 1);
  assert.throws(() => window.add(6, 1), /full/);
});
