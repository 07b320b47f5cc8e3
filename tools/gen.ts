/**
 * Runs every generator (`tools/gen-*.ts`). With `--check` it fails when a generated file was stale,
 * and leaves the fresh one behind for the commit.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';

const generated = [
  'src/proto/generated/*',
  'crds/*',
  'kustomize/*',
  'charts/etcd-operator/templates/{crd,network-policy}.yaml',
  'docs/guides/network-policies.md',
  'docs/reference/fields/*',
  'docs/reference/server-flags.md',
  'docs/reference/conditions.md',
  'docs/reference/endings.md',
  'docs/reference/warnings.md',
  'docs/reference/operations.md',
  'docs/reference/permissions.md',
  'docs/reference/openapi.json',
  'src/base/page/generated/*',
  'src/version.ts',
  'package-lock.json',
  'charts/etcd-operator/{Chart.yaml,testdata/*}',
  'Dockerfile',
];

const before = digests();
// The version comes first, because the other generators import it.
for (const name of new Set(['gen-version.ts', ...readdirSync('tools').sort()])) {
  if (!/^gen-[a-z-]+\.ts$/.test(name) || name.endsWith('.test.ts')) continue;
  execFileSync(process.execPath, [`tools/${name}`], { stdio: 'inherit' });
}
const after = digests();
const stale = [...new Set([...before.keys(), ...after.keys()])].filter(
  (path) => before.get(path) !== after.get(path),
);
for (const path of stale) console.log(`${path}: ${before.has(path) ? 'rewritten' : 'new'}`);
if (process.argv.includes('--check') && stale.length > 0) process.exitCode = 1;

function digests(): Map<string, string> {
  const found = new Map<string, string>();
  for (const path of globSync(generated)) {
    if (!existsSync(path)) continue;
    found.set(path, createHash('sha256').update(readFileSync(path)).digest('hex'));
  }
  return found;
}
