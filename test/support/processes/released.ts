/** The releases. Tests run the supported ones from their sources, and open the fixtures of all. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from './peers.ts';

/** Oldest first. */
export const releases: readonly { version: string; commit: string; format: number }[] = [
  { version: '0.1.0', commit: '51ef781', format: 1 },
  { version: '0.2.0', commit: 'ecdb2ee', format: 2 },
  { version: '0.3.0', commit: '5a67c72', format: 3 },
  { version: '0.4.0', commit: '5a31f8ca', format: 3 },
  { version: '0.5.0', commit: 'c7339e4b', format: 3 },
  { version: '0.6.0', commit: '26914480', format: 3 },
  { version: '0.7.0', commit: 'e5d0424d', format: 3 },
  { version: '0.8.0', commit: 'b31e276c', format: 4 },
  { version: '0.9.0', commit: '6416f8b7', format: 4 },
];

export const lastRelease = releases.at(-1)?.version ?? '';

/** An extracted release links its lmdb, which depends on the version of ours. */
const folder = join(repositoryRoot, `.cache/released/lmdb-${lmdbOf(repositoryRoot)}`);

/** For node:test's `skip`: false when the history has every release, else the reason. */
export function missingRelease(): string | false {
  for (const { commit } of releases) {
    try {
      git('cat-file', '-e', `${commit}^{commit}`);
    } catch {
      return `needs commit ${commit}, which a shallow clone has not`;
    }
  }
  return false;
}

/** The release's files, extracted on first use. Safe to call from concurrent processes. */
export function releasedTree(version: string): string {
  const commit = releases.find((release) => release.version === version)?.commit;
  if (commit === undefined) throw new Error(`${version} is not a release`);
  const root = join(folder, commit);
  if (!existsSync(root)) unpack(commit, root);
  return root;
}

export function releasedProgram(version: string): string {
  return join(releasedTree(version), 'bin/etcd-ts');
}

function unpack(commit: string, root: string): void {
  mkdirSync(folder, { recursive: true });
  const filling = mkdtempSync(join(folder, 'filling-'));
  const archive = git('archive', commit, 'bin', 'src', 'crds', 'package.json');
  execFileSync('tar', ['-x', '-C', filling], { input: archive });
  symlinkSync(join(repositoryRoot, 'node_modules'), join(filling, 'node_modules'));
  // A release opens a store only with its own lmdb, which package.json keeps under another name.
  const version = lmdbOf(filling);
  if (version !== lmdbOf(repositoryRoot)) {
    const nearer = join(filling, 'src/node_modules');
    mkdirSync(nearer);
    symlinkSync(join(repositoryRoot, `node_modules/lmdb-${version}`), join(nearer, 'lmdb'));
  }
  try {
    renameSync(filling, root);
  } catch (error) {
    rmSync(filling, { recursive: true });
    if (!existsSync(root)) throw error;
  }
}

function lmdbOf(tree: string): string {
  const text = readFileSync(join(tree, 'package.json'), 'utf8');
  return (JSON.parse(text) as { dependencies: { lmdb: string } }).dependencies.lmdb;
}

function git(...args: readonly string[]): Buffer {
  return execFileSync('git', ['-C', repositoryRoot, ...args], {
    maxBuffer: 256 * 1024 * 1024,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}
