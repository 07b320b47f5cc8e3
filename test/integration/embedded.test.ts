/** Embedded members whose host programs are killed. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryPrefix } from '../../src/embedded-folder.ts';
import { repositoryRoot } from '../support/processes/peers.ts';
import { RunningCommand } from '../support/processes/running-command.ts';
import { until } from '../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a library of etcd-ts only' : false;
const source = JSON.stringify(join(repositoryRoot, 'src/embedded.ts'));
const script = `
  const { startMember } = await import(${source});
  const { endpoints: [endpoint] } = await startMember();
  console.log('serves', endpoint);
  process.stdin.resume();
`;

test('a start removes what killed programs left, and nothing that is in use', {
  skip,
}, async (t) => {
  const TMPDIR = mkdtempSync(join(tmpdir(), 'embedded-test-'));
  t.after(() => rmSync(TMPDIR, { recursive: true, force: true, maxRetries: 3 }));
  const folders = (): readonly string[] => readdirSync(TMPDIR).sort();
  const start = async () => {
    const before = folders();
    const args = ['--input-type=module', '-e', script];
    const program = new RunningCommand(process.execPath, args, { env: { TMPDIR } });
    t.after(() => program[Symbol.asyncDispose]());
    await program.waitFor('serves');
    const [folder = ''] = folders().filter((name) => !before.includes(name));
    return { program, folder };
  };

  const alive = await start();
  const killed = await start();
  await killed.program[Symbol.asyncDispose]();
  assert.deepEqual(folders(), [alive.folder, killed.folder].sort());

  const others = ['begun', 'old'].map((name) => temporaryPrefix + name);
  for (const name of [...others, 'etcd-ts-other']) mkdirSync(join(TMPDIR, name));
  utimesSync(join(TMPDIR, `${temporaryPrefix}old`), 0, 0);
  const next = await start();
  const kept = [alive.folder, next.folder, `${temporaryPrefix}begun`, 'etcd-ts-other'].sort();
  await until('what was left is gone', () => folders().join() === kept.join());
  const [, endpoint = ''] = /serves (\S+)/.exec(alive.program.output) ?? [];
  const answer = await fetch(`${endpoint}/health`, { signal: AbortSignal.timeout(60_000) });
  assert.equal(answer.status, 200);
});
