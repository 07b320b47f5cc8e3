import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { repositoryRoot } from '../test/support/processes/peers.ts';
import { missingRelease, releases } from '../test/support/processes/released.ts';
import {
  missingNames,
  releasedNames,
  releasedNamesPath,
} from '../test/support/text/public-names.ts';

test('the product has every name that a release had', async () => {
  const madeUp = ['command etcd-ts up --sideways', 'reason NeverGiven'];
  const released = releasedNames().filter((name) => !name.startsWith('release '));
  assert.deepEqual(await missingNames([...released, ...madeUp]), madeUp);
});

test('the names of the latest release have been added to the list', () => {
  const line = `release ${releases.at(-1)?.version}`;
  assert.ok(releasedNames().includes(line), 'run tools/add-released-names.ts on that release');
});

test('the list keeps every name that a commit has added', { skip: missingRelease() }, () => {
  const listed = new Set(releasedNames());
  const since = `${releases.at(-2)?.commit}..`;
  const log = ['log', '--patch', '--no-color', '--format=', since, '--', releasedNamesPath];
  const changes = execFileSync('git', log, { cwd: repositoryRoot, encoding: 'utf8' });
  const added = changes.match(/(?<=^\+)[a-z].*/gm) ?? [];
  assert.deepEqual(
    added.filter((name) => !listed.has(name)),
    [],
  );
});
