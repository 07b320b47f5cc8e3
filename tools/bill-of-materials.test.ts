import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { assertValidBill } from '../test/support/cyclonedx.ts';
import { repositoryRoot } from '../test/support/processes/peers.ts';
import { type Bill, packageBill } from './bill-of-materials.ts';

function folderWith(t: TestContext, files: Readonly<Record<string, string>>): string {
  const root = mkdtempSync(join(tmpdir(), 'bill-'));
  t.after(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

test('the bundle’s bill is CycloneDX, and has all that is bundled or installed beside it', (t) => {
  const dist = folderWith(t, {});
  execFileSync(process.execPath, ['tools/bundle.ts', dist], { cwd: repositoryRoot });
  const read = (name: string): string => readFileSync(join(dist, name), 'utf8');
  const bill = JSON.parse(read('bom.cdx.json')) as Bill;
  assertValidBill(bill);
  // esbuild names each source file in a comment above its code.
  const source = /^\/\/ .*node_modules\/((?:@[^/]+\/)?[^/]+)\//gm;
  const bundled = globSync('*.js', { cwd: dist }).flatMap((name) => {
    return Array.from(read(name).matchAll(source), ([, found]) => found);
  });
  const lock = readFileSync(join(repositoryRoot, 'package-lock.json'), 'utf8');
  const { packages } = JSON.parse(lock) as { packages: Record<string, { dev?: boolean }> };
  const installed = Object.entries(packages).flatMap(([path, { dev }]) => {
    return path === '' || dev === true ? [] : [path.split('node_modules/').at(-1)];
  });
  assert.ok(bundled.includes('fastify') && installed.includes('@lmdb/lmdb-linux-arm64'));
  const listed = new Set<string | undefined>(bill.components.map(({ name }) => name));
  assert.deepEqual(
    [...bundled, ...installed].filter((name) => !listed.has(name)),
    [],
  );
  const licenses = read('licenses.txt');
  for (const { name, version } of bill.components) {
    assert.ok(licenses.includes(`=== ${name} ${version} (`), name);
  }
  assert.match(licenses, /The OpenLDAP Public License/, 'LMDB is compiled into lmdb');
});

test('a bundled package without a licence text fails the build', (t) => {
  const manifest = JSON.stringify({ name: 'bare', version: '1.0.0', license: 'MIT' });
  const project = {
    'package.json': manifest,
    LICENSE: 'ours',
    'package-lock.json': '{ "packages": {} }',
    'node_modules/bare/package.json': manifest,
  };
  const billWith = (files: Readonly<Record<string, string>>): Bill =>
    packageBill(folderWith(t, { ...project, ...files }), ['node_modules/bare']);
  const refusal = /bare 1\.0\.0 ships no licence text/;
  assert.throws(() => billWith({}), refusal);
  assert.throws(() => billWith({ 'node_modules/bare/LICENSE': '\n' }), refusal);
  assert.throws(() => billWith({ 'node_modules/bare/NOTICE': 'no terms' }), refusal);
  const [component] = billWith({ 'node_modules/bare/LICENSE': 'terms' }).components;
  assert.deepEqual(component?.licenses, [{ license: { id: 'MIT', text: { content: 'terms' } } }]);
});
