import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Bundles a checkout and lays it out as the image has it, in a folder that lasts as long as this
 * process. Returns its `bin/etcd-ts`.
 */
export function installBundle(checkout: string): string {
  const root = mkdtempSync(join(tmpdir(), 'installed-'));
  process.on('exit', () => rmSync(root, { recursive: true, force: true }));
  for (const path of ['bin', 'package.json']) {
    cpSync(join(checkout, path), join(root, path), { recursive: true });
  }
  symlinkSync(join(checkout, 'node_modules'), join(root, 'node_modules'));
  execFileSync(process.execPath, ['tools/bundle.ts', join(root, 'dist')], { cwd: checkout });
  return join(root, 'bin/etcd-ts');
}
