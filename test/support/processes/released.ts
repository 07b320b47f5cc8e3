/**
 * The first release, run from its own sources. Every later version must open its data (format 1)
 * without loss.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from './peers.ts';

/** Oldest first. */
export const releases: readonly { version: string; commit: string }[] = [
  { version: '0.1.0', commit: '51ef781' },
  { version: '0.2.0', commit: 'ecdb2ee' },
];

export const releasedCommit = '51ef781';

const folder = join(repositoryRoot, '.cache/released');

/** For node:test's `skip`: false when the history has the version, else the reason. */
export function missingRelease(): string | false {
  try {
    git('cat-file', '-e', `${releasedCommit}^{commit}`);
    return false;
  } catch {
    return `needs commit ${releasedCommit}, which a shallow clone has not`;
  }
}

/** The release's bin/etcd-ts, extracted on first use. Safe to call from concurrent processes. */
export function releasedProgram(): string {
  const root = join(folder, releasedCommit);
  if (!existsSync(root)) unpack(root);
  return join(root, 'bin/etcd-ts');
}

function unpack(root: string): void {
  mkdirSync(folder, { recursive: true });
  const filling = mkdtempSync(join(folder, 'filling-'));
  const archive = git('archive', releasedCommit, 'bin', 'src', 'package.json');
  execFileSync('tar', ['-x', '-C', filling], { input: archive });
  symlinkSync(join(repositoryRoot, 'node_modules'), join(filling, 'node_modules'));
  try {
    renameSync(filling, root);
  } catch (error) {
    rmSync(filling, { recursive: true });
    if (!existsSync(root)) throw error;
  }
}

function git(...args: readonly string[]): Buffer {
  return execFileSync('git', ['-C', repositoryRoot, ...args], {
    maxBuffer: 256 * 1024 * 1024,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}
