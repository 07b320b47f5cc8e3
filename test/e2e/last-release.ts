/** The image and the chart of the last release, built from the history. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../support/processes/peers.ts';
import { releases } from '../support/processes/released.ts';
import { command, loadArchive } from './kubernetes.ts';

const { commit } = releases.at(-1) ?? assert.fail('there is no release');
const tree = join(repositoryRoot, '.cache/released-trees', commit);
export const released = { image: `localhost/etcd-ts:${commit}`, tree };

/** Builds the release's image once, by its own recipe, and gives it to the nodes. */
export async function buildRelease(): Promise<void> {
  const archive = `${tree}.tar`;
  if (!existsSync(archive)) {
    rmSync(tree, { recursive: true, force: true });
    mkdirSync(join(tree, '.cache'), { recursive: true });
    await command('sh', '-c', 'git archive "$0" | tar -x -C "$1"', commit, tree);
    symlinkSync(join(repositoryRoot, 'node_modules'), join(tree, 'node_modules'));
    await command('test/e2e/build-image.sh', tree, released.image, archive);
  }
  await command('sh', '-c', `${loadArchive} "$0"`, archive);
}
