import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { getHeapStatistics } from 'node:v8';
import { until } from '../../../test/support/until.ts';
import { collectorFlags, NodeMemory, reviewedNodeMajor } from './process-memory.ts';

const MIB = 1024 * 1024;

test('the checkout and the image run the major version of Node.js that was reviewed', () => {
  const dockerfile = readFileSync(new URL('../../../Dockerfile', import.meta.url), 'utf8');
  const majors = [/^v(\d+)/.exec(process.version), /library\/node:(\d+)/.exec(dockerfile)];
  assert.deepEqual(
    majors.map((match) => Number(match?.[1])),
    [reviewedNodeMajor, reviewedNodeMajor],
    'follow "A new major version of Node.js" in docs/adr/0030-memory-controller.md',
  );
});

test('V8 has every flag that a member sets', () => {
  const known = execFileSync(process.execPath, ['--v8-options']).toString();
  for (const flag of Object.values(collectorFlags).flat()) {
    const name = flag.replace('--no-', '--').replace(/=.*/, '');
    assert.ok(known.includes(`  ${name} (`), name);
  }
});

test('a real collection in the background ends, and frees old garbage', async () => {
  const memory = new NodeMemory();
  const garbage = [Array.from({ length: 500_000 }, (_, i) => ({ i }))];
  memory.perform('collect');
  const before = memory.sample();
  assert.ok(before.allocatedBytes > getHeapStatistics().used_heap_size / 2);
  garbage.pop();
  memory.perform('collect-in-background');
  assert.ok(memory.sample().isCollecting);
  await until('the collection has ended', () => !memory.sample().isCollecting);
  assert.ok(memory.sample().oldBytes < before.oldBytes - 8 * MIB);
});
