import assert from 'node:assert/strict';
import { test } from 'node:test';
import { oversizeReason, requireUntrimmed, trimOversize } from './oversize.ts';

const list = (length: number, item: () => unknown = () => ({})) => Array.from({ length }, item);

test('a trimmed spec is small, and never passes for a whole one', () => {
  const specs: readonly unknown[] = [
    list(100_000),
    list(300, () => list(300)),
    Object.fromEntries(list(100_000).entries()),
    JSON.parse(`${'['.repeat(9_000)}${']'.repeat(9_000)}`),
  ];
  for (const spec of specs) {
    const cluster = trimOversize({ apiVersion: 'etcd-ts.dev/v1alpha1', spec });
    assert.equal(JSON.stringify(cluster.spec), '{}');
    assert.ok(oversizeReason(cluster.spec));
    const pod = trimOversize({ kind: 'Pod', metadata: { name: 'a' }, spec });
    assert.equal(pod.spec, undefined);
    assert.throws(
      () => requireUntrimmed({ ...pod }),
      /the spec of Pod a (has|is nested) more than/,
    );
  }
});

test('a spec within the bounds is accepted, and stays whole with what the operator adds', () => {
  assert.equal(oversizeReason(list(9_999)), undefined);
  assert.equal(trimOversize({ kind: 'Pod', spec: list(15_000) }).spec.length, 15_000);
});
