/**
 * Runs the README's Kubernetes commands verbatim. run.sh has already created the cluster, so a
 * stand-in for `kind` only loads the image into it (E2E_LOAD_ARCHIVE).
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { readmeBlocks } from '../../support/text/readme.ts';
import { command, kubectl, loadArchive, missingLoader } from '../kubernetes.ts';

const standIn = `#!/bin/sh
case "$1 $2" in
  'create cluster') ;;
  'load image-archive') exec ${loadArchive} "$3" ;;
  *) echo "kind: the test knows no $*" >&2; exit 1 ;;
esac
`;

after(async () => {
  await kubectl('delete', 'etcdcluster', 'quickstart', '--ignore-not-found');
  await command('helm', 'uninstall', 'etcd-operator', '--ignore-not-found');
});

const skip = missingLoader;
test('the commands of the README lead to a cluster that serves', { skip }, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'readme-'));
  try {
    writeFileSync(join(folder, 'kind'), standIn, { mode: 0o755 });
    const lines = readmeBlocks('On Kubernetes').flat();
    const printed = await shell(lines.join('\n'), `${folder}:${process.env['PATH']}`);
    assert.match(printed, /^greeting\nhello\n/mu);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

/** Returns the script's output, stopping at the first failed command. */
function shell(script: string, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn('bash', ['-euxc', script], {
      cwd: repositoryRoot,
      env: { ...process.env, PATH: path },
      stdio: ['ignore', 'pipe', 'pipe'],
      timeout: 900_000,
    });
    const printed: string[] = [];
    const trace: string[] = [];
    child.stdout.setEncoding('utf8').on('data', (text: string) => printed.push(text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => trace.push(text));
    child.on('error', reject);
    child.on('close', (code, signal) => {
      if (code === 0) resolve(printed.join(''));
      else reject(new Error(`ended with ${signal ?? code}\n${trace.join('')}${printed.join('')}`));
    });
  });
}
