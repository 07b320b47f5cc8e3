import assert from 'node:assert/strict';
import { test } from 'node:test';
import { quantityValue } from './quantity.ts';

test('quantities follow the Kubernetes syntax', () => {
  const sizes: Record<string, number> = {
    '8Gi': 8 * 1024 ** 3,
    '8000000k': 8e9,
    '1.5T': 1.5e12,
    '.5Mi': 512 * 1024,
    '1e3': 1000,
    '5E-1': 0.5,
    '100m': 0.1,
    '2E': 2e18,
    '0': 0,
  };
  for (const [text, value] of Object.entries(sizes)) assert.equal(quantityValue(text), value, text);
  for (const text of ['8K', '8GB', '8gi', '8 Gi', '-1Gi', '', 'Gi', '1,5Gi', '8Gii', 'e3']) {
    assert.equal(quantityValue(text), undefined, text);
  }
});
