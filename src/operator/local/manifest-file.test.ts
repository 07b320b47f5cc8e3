import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { clusterManifest, readManifestText } from './manifest-file.ts';

const cluster = (name: string): string => `kind: EtcdCluster\nmetadata: {name: ${name}}\n`;
const namespace = 'kind: Namespace\nmetadata: {name: db}\n';
const namespaceJson = '{"kind":"Namespace","metadata":{"name":"db"}}';

test('the cluster is found among other objects, which are named', () => {
  const expected = { kind: 'EtcdCluster', metadata: { name: 'a' } };
  for (const text of [
    `---\n# nothing\n---\n${namespace}---\n${cluster('a')}---\n`,
    JSON.stringify({ kind: 'List', items: [JSON.parse(namespaceJson), expected] }),
    JSON.stringify({ kind: 'List', items: [{ kind: 'List', items: [expected] }] }) +
      `\n---\n${namespace}`,
  ]) {
    assert.deepEqual(clusterManifest(text), {
      cluster: expected,
      others: [JSON.parse(namespaceJson)],
    });
  }
  assert.deepEqual(clusterManifest(cluster('a')), { cluster: expected, others: [] });
  const items = [expected];
  const list = JSON.stringify({ kind: 'EtcdClusterList', items });
  assert.deepEqual(clusterManifest(list).cluster, expected);
  assert.deepEqual(clusterManifest(namespace).cluster, JSON.parse(namespaceJson));
});

test('of several clusters one is chosen by name', () => {
  const both = `${cluster('a')}---\n${cluster('b')}`;
  const chosen = clusterManifest(both, 'b');
  assert.deepEqual(chosen, {
    cluster: { kind: 'EtcdCluster', metadata: { name: 'b' } },
    others: [{ kind: 'EtcdCluster', metadata: { name: 'a' } }],
  });
  assert.throws(() => clusterManifest(both, 'c'), /no EtcdCluster c in it, but a, b/);
});

const refused: readonly [string, string, RegExp][] = [
  [
    'two clusters',
    `${cluster('a')}---\n${cluster('b')}`,
    /2 EtcdClusters in it \(a, b\): choose one, as with --name a/,
  ],
  ['two of one name', `${cluster('a')}---\n${cluster('a')}`, /give each its own file/],
  ['nothing', '---\n# nothing\n---\n', /it is empty/],
  ['objects without a cluster', `${namespace}---\n${namespace}`, /no EtcdCluster among its 2/],
  ['a key that is there twice', 'spec:\n  size: 1\n  size: 3\n', /unique at line 3.*size: 3/s],
  ['broken YAML, with its line', 'a: 1\nb: [\n', /line 3/],
  ['endless nesting', '['.repeat(30_000) + ']'.repeat(30_000), /call stack/],
];

for (const [what, text, why] of refused) {
  test(`a manifest file is refused for ${what}`, () => {
    assert.throws(() => clusterManifest(text), why);
  });
}

test('a file that is too large is not read to its end', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'manifest-'));
  t.after(() => rmSync(dir, { recursive: true }));
  await assert.rejects(readManifestText('/dev/zero'), /larger than the 1 MiB/);
  writeFileSync(join(dir, 'm.yaml'), `\ufeff${cluster('a').replaceAll('\n', '\r\n')}`, 'utf16le');
  assert.deepEqual(clusterManifest(await readManifestText(join(dir, 'm.yaml'))).cluster, {
    kind: 'EtcdCluster',
    metadata: { name: 'a' },
  });
});
