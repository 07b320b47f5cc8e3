import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RunningCommand } from '../../support/processes/running-command.ts';

/** Runs one test of `promtool test rules`, with a sample a minute. */
export async function testRules(groups: readonly object[], test: object): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'alerts-'));
  const cwd = folder.path;
  const tests = [{ interval: '1m', ...test }];
  writeFileSync(join(cwd, 'rules'), JSON.stringify({ groups }));
  writeFileSync(join(cwd, 'test'), JSON.stringify({ rule_files: ['rules'], tests }));
  await using promtool = new RunningCommand('promtool', ['test', 'rules', 'test'], { cwd });
  assert.equal(await promtool.ended(), 0, promtool.output);
}
