import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { etcdTsVersion } from '../src/version.ts';
import { repositoryRoot } from '../test/support/processes/peers.ts';
import { releases } from '../test/support/processes/released.ts';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');
const tag = `v${etcdTsVersion}`;

/** Runs tools/release.sh in a copy that is ready for its release, but for the `changed` files. */
function release(t: TestContext, args: readonly string[], changed = {}): string {
  const copy = mkdtempSync(join(tmpdir(), 'release-'));
  t.after(() => rmSync(copy, { recursive: true }));
  for (const path of ['tools/release.sh', 'package.json', 'charts']) {
    cpSync(join(repositoryRoot, path), join(copy, path), { recursive: true });
  }
  const files = { 'CHANGELOG.md': `## ${etcdTsVersion}\n`, ...changed };
  for (const [path, text] of Object.entries(files)) writeFileSync(join(copy, path), text);
  const { status, stderr } = spawnSync(join(copy, 'tools/release.sh'), args, {
    cwd: copy,
    encoding: 'utf8',
  });
  return `${status} ${stderr}`;
}

test('the tag of this version is accepted in the repository that the chart names', (t) => {
  assert.equal(release(t, ['check', tag, 'Etcd-TS/etcd-ts']), '0 ');
});

test('another tag, another repository, a stale chart or an open changelog is refused', (t) => {
  const args = ['check', tag, 'etcd-ts/etcd-ts'];
  assert.match(release(t, args.with(1, 'v0.1.0')), /^1 .*the tag is v0\.1\.0/);
  assert.match(release(t, args.with(1, etcdTsVersion)), /^1 .*the tag is/);
  assert.match(release(t, args.with(2, 'fork/etcd-ts')), /^1 .*change image\.repository/);
  const chart = { 'charts/etcd-operator/Chart.yaml': 'appVersion: v0.1.0\n' };
  assert.match(release(t, args, chart), /^1 .*the chart is stale/);
  const changelog = { 'CHANGELOG.md': `## ${etcdTsVersion} (unreleased)\n` };
  assert.match(release(t, args, changelog), /^1 .*has no heading/);
});

test('a release with a file missing is refused before anything is sent', (t) => {
  assert.match(release(t, ['publish', 'empty']), /^1 .*image-amd64\.tar is missing/);
});

test('the changelog has this version, and the upgrade tests start from every earlier one', () => {
  const headings = Array.from(read('CHANGELOG.md').matchAll(/^## (\S+)/gm), ([, one]) => one);
  assert.deepEqual(headings.toReversed(), [...releases.map((one) => one.version), etcdTsVersion]);
});

test('the Dockerfile takes the target’s processor from the builder', () => {
  // Under BuildKit a default wins, and arm64's image would get the binaries of amd64.
  const stages = read('Dockerfile').split(/^FROM /m);
  assert.doesNotMatch(stages.join(''), /^ARG\s+(TARGET|BUILD)(ARCH|OS|PLATFORM)=/m);
  const running = stages.filter((stage) => /^RUN /m.test(stage));
  assert.notDeepEqual(running, []);
  for (const stage of running) assert.match(stage, /^ARG TARGETARCH$.*^RUN [^\n]*\$TARGETARCH/ms);
});
