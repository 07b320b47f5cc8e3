import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { etcdTsVersion } from '../src/version.ts';
import { closingLine } from '../test/run/parts.ts';
import { repositoryRoot } from '../test/support/processes/peers.ts';
import { releases } from '../test/support/processes/released.ts';

const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');
const tag = `v${etcdTsVersion}`;

/** A copy that is ready for its release, but for the `changed` files. Its `bin` leads the PATH. */
function checkout(t: TestContext, changed: Record<string, string> = {}) {
  const copy = mkdtempSync(join(tmpdir(), 'release-'));
  t.after(() => rmSync(copy, { recursive: true }));
  for (const path of ['tools/release.sh', 'package.json', 'charts']) {
    cpSync(join(repositoryRoot, path), join(copy, path), { recursive: true });
  }
  const files = { 'CHANGELOG.md': `## ${etcdTsVersion}\n`, ...changed };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(copy, path)), { recursive: true });
    writeFileSync(join(copy, path), text, { mode: 0o755 });
  }
  const env = { PATH: `${copy}/bin:${process.env['PATH']}` };
  return (command: string): string => {
    const ended = spawnSync('sh', ['-ec', command], { cwd: copy, env, encoding: 'utf8' });
    return `${ended.status} ${ended.stderr}`;
  };
}

function release(t: TestContext, args: readonly string[], changed = {}): string {
  return checkout(t, changed)(`tools/release.sh ${args.join(' ')}`);
}

/** Stands in for the four clients. Like the real services, it takes no package or release twice. */
const client = `#!/bin/sh -eC
call="\${0##*/} $*"
echo "$call" >&2
case $call in
  "\${FAIL:-nothing}"*) exit 1 ;;
  'npm view'*) cat on-npm ;;
  'npm publish'*) "$(command -v sha1sum || echo shasum)" "$4" | cut -c 1-40 >on-npm ;;
  'gh release view'*) cat is-draft ;;
  'gh release create'*) echo true >is-draft ;;
  'gh release edit'*) echo false >|is-draft ;;
esac`;
const send = 'tools/release.sh publish out; tools/release.sh announce out';

function packed(t: TestContext, version: string) {
  const files = `image-amd64.tar image-arm64.tar image-amd64.cdx.json image-arm64.cdx.json
    package.cdx.json etcd-operator-${version}.tgz etcd-ts-${version}.tgz`.split(/\s+/);
  return checkout(t, {
    'package.json': JSON.stringify({ version }),
    ...Object.fromEntries(files.map((name) => [`out/${name}`, name])),
    ...Object.fromEntries(['buildah', 'helm', 'npm', 'gh'].map((name) => [`bin/${name}`, client])),
  });
}

test('the tag of this version is accepted in the repository that the chart names', (t) => {
  assert.equal(release(t, ['check', tag, 'etcd-ts/etcd-ts']), '0 ');
  // The registry of images ignores capitals, but npm does not.
  assert.match(release(t, ['check', tag, 'Etcd-TS/etcd-ts']), /^1 .*set repository\.url/);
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

test('a tag needs a pass of each part in its history, and of quick at its own commit', (t) => {
  const run = checkout(t, { '.ci/run': "#!/bin/sh\nprintf 'quick\\n    unit\\ndata\\n'" });
  run(`git init -q; git config user.name a; git config user.email a@b
    for name in before tagged after; do git commit -q --allow-empty -m a; git branch $name; done`);
  const line = (part: string, branch: string, hasPassed = true): string => {
    const commit = `$(git rev-parse --short=12 ${branch})`;
    const ran = { hasPassed, hasSkipped: false, commitBefore: commit, commitAfter: commit };
    return closingLine(part, { ...ran, seconds: 60 });
  };
  const tagged = (...lines: readonly string[]): string =>
    run(`git tag -f -m "${lines.join('\n')}" v1 tagged; tools/release.sh verdict v1`);
  const quick = line('quick', 'tagged');
  assert.equal(tagged('Title', quick, line('data', 'before')), '0 ');
  assert.match(tagged(quick), /^1 .*no pass of data/);
  assert.match(tagged(quick, line('data', 'before', false)), /^1 .*no pass of data/);
  assert.match(tagged(quick, line('data', 'after')), /^1 .*not in the history/);
  assert.match(tagged(line('quick', 'before'), line('data', 'tagged')), /^1 .*quick must pass/);
});

test('a release that fails at one step after another is finished by running it again', (t) => {
  const run = packed(t, '1.0.0');
  for (const step of ['helm push', 'npm publish', 'buildah pull', 'gh release upload']) {
    const said = run(`export FAIL='${step}'; ${send}`);
    assert.match(said, new RegExp(`^1 .*${step}`, 's'));
    assert.doesNotMatch(said, /--draft=false/);
  }
  assert.match(run(send), /^0 .*gh release upload.*--draft=false/s);
  assert.match(run(send), /^0 (?!.*gh release upload)/s);
  assert.match(run(`echo >>out/etcd-ts-1.0.0.tgz; ${send}`), /^1 release: npm has another package/);
});

test('a release candidate is the latest release neither on npm nor on GitHub', (t) => {
  assert.match(packed(t, '1.0.0-rc.1')(send), /^0 .*--tag next.*--prerelease=true/s);
  assert.match(packed(t, '1.0.0')(send), /^0 .*--tag latest.*--prerelease=false/s);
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
