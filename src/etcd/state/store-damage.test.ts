import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StoreDamage } from './store-damage.ts';

test('the first finding stays until it is cleared, and listeners hear each change once', () => {
  const damage = new StoreDamage();
  const heard: (string | undefined)[] = [];
  const stop = damage.onChange(() => heard.push(damage.finding));
  damage.clear();
  damage.found('first');
  damage.found('second');
  damage.clear();
  damage.found('third');
  stop();
  damage.clear();
  assert.deepEqual(heard, ['first', undefined, 'third']);
});
