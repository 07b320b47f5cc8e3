/**
 * The README's commands for this machine, typed as they stand there, in a network of their own:
 * etcd's ports may be taken here.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readdirSync, rmSync, symlinkSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { repositoryRoot } from '../support/processes/peers.ts';
import { readmeBlocks } from '../support/text/readme.ts';

const lockFile = 'package-lock.json';
const alone = ['--user', '--map-root-user', '--net', '--pid', '--fork', '--kill-child'] as const;
const canBeAlone = spawnSync('unshare', [...alone, 'ip', 'link', 'set', 'lo', 'up']).status === 0;
const skip =
  (process.env['SERVER'] === 'etcd' && 'a program of etcd-ts only') ||
  (!canBeAlone && 'no network namespace can be made here');

test('what the first screen says runs a cluster that takes and gives a value', { skip }, () => {
  const [[up = ''] = []] = readmeBlocks('etcd-ts');
  const [typed = []] = readmeBlocks('Five minutes on this machine');
  assert.equal(up, 'make up');
  const folder = likeACheckout();
  try {
    // The first command says when the cluster serves: until then it is asked again. The end of
    // the script ends all that it started.
    const script = `ip link set lo up
      ${up} >up.log 2>&1 & up=$!
      until ${typed[0]} >/dev/null 2>&1; do kill -0 $up 2>/dev/null || break; sleep 0.2; done
      { ${typed.join(' && ')}; } || { cat up.log; exit 1; }`;
    const printed = execFileSync('unshare', [...alone, 'bash', '-c', script], {
      cwd: folder,
      encoding: 'utf8',
      timeout: 300_000,
    });
    assert.match(printed, /^OK\ngreeting\nhello\n$/mu);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

/**
 * A folder with everything of this one, in which a run of `make up` leaves its data. Its lock file
 * is older than the packages: make must not install them anew while other tests run with them.
 */
function likeACheckout(): string {
  const folder = mkdtempSync(join(tmpdir(), 'readme-'));
  const own: ReadonlySet<string> = new Set(['.etcd-ts', lockFile]);
  for (const name of readdirSync(repositoryRoot)) {
    if (!own.has(name)) symlinkSync(join(repositoryRoot, name), join(folder, name));
  }
  copyFileSync(join(repositoryRoot, lockFile), join(folder, lockFile));
  utimesSync(join(folder, lockFile), 0, 0);
  return folder;
}
