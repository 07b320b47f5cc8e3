/** Rewinding one prefix: what refuses it, what interrupts it, and who may do it. */
import assert from 'node:assert/strict';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { generateIdentity } from 'age-encryption';
import { encryptionWith } from '../../../src/backup/destination/encryption.ts';
import { stateAtRevision } from '../../../src/backup/keys/old-state.ts';
import { type Rewind, rewindPrefix } from '../../../src/backup/keys/rewind-prefix.ts';
import { noProgress } from '../../../src/base/progress.ts';
import { inShell } from '../../../src/base/text/in-shell.ts';
import { Connection } from '../../../src/client/connection.ts';
import { hasProgram } from '../../run/tools.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers, peerProgram } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import { patience } from './backup-commands.ts';
import { heldRewind, manyKeys, type RewindWorld, rewindWorld } from './rewind-world.ts';
import { compact, grant } from './streamed-writes.ts';

const skip = missingPeers('etcd', 'etcdctl');

function undoFiles({ world }: RewindWorld): readonly string[] {
  return readdirSync(world.folder)
    .filter((name) => name.startsWith('undo'))
    .sort();
}

/** Calls the core as the plugin does, with its own connection and question. */
async function rewindWith(
  t: TestContext,
  { world, member }: RewindWorld,
  revision: number,
  { print = () => {}, ...own }: Partial<Rewind> & { readonly print?: (line: string) => void },
): Promise<void> {
  const connection = new Connection({
    endpoints: [member.endpoint],
    tls: undefined,
    login: undefined,
    token: undefined,
    dialTimeoutMs: 30_000,
    keepAliveMs: 60_000,
    keepAliveTimeoutMs: 60_000,
    sendBytesMax: 2 ** 21,
    receiveBytesMax: -1,
  });
  t.after(() => connection.close());
  const [encryption, prefix] = [encryptionWith([], []), Buffer.from('/a/')];
  const work = { encryption, stop: t.signal, progress: noProgress, print, say: () => {} };
  await rewindPrefix(work, {
    connection,
    prefix,
    old: stateAtRevision(work, connection, prefix, revision),
    undoPath: world.path('undo'),
    quietMs: 0,
    confirm: () => Promise.resolve(true),
    undoCommand: '',
    ...own,
  });
}

/** Sixty keys of 10 kB to write, so that a proxy can hold a rewind in the middle. */
async function damaged(t: TestContext) {
  const w = await rewindWorld(t);
  const then = await w.write(manyKeys('/a/', 60, 'o'.repeat(10_000)));
  const old = await w.keys();
  await w.write({ ...manyKeys('/a/', 60, 'new'), '/a/more': 'new' });
  const args = ['--prefix=/a/', `--to-revision=${then}`, '--undo-file=undo'];
  return { w, old, present: await w.keys(), args };
}

for (const kind of ['etcd-ts', 'etcd'] as const) {
  test(`${kind}: a tenant's own user rewinds, also to an empty prefix`, { skip }, async (t) => {
    const { world, member, client, rewind, write, keys } = await rewindWorld(t, kind);
    const empty = await write({ '/b/1': 'x' });
    const then = await write(manyKeys('/a/', 300, 'old'));
    const old = await keys();
    await write({ '/a/lock': '' }, await grant(client, 600));
    await write({ ...manyKeys('/a/', 200, undefined), ...manyKeys('/a/new', 200, '') });
    for (const line of [
      'user add root:secret',
      'user grant-role root root',
      'user add a:word',
      'role add a',
      'role grant-permission a readwrite /a/ --prefix',
      'user grant-role a a',
      'auth enable',
    ])
      await world.etcdctl(member, ...line.split(' '));
    await client.login('root', 'secret');
    const asTenant = (...args: string[]) => rewind('--user=a:word', '--yes', ...args);
    const back = await asTenant('--prefix=/a/', `--to-revision=${then}`, '--undo-file=undo1');
    assert.equal(back.code, 0, back.stderr);
    assert.deepEqual(await keys(), { ...old, '/a/lock': '' });
    const other = await asTenant('--prefix=/b/', '--to-revision=1', '--undo-file=undo2');
    assert.match(other.stderr, /permission denied/);
    await asTenant('--prefix=/a/', `--to-revision=${empty}`, '--undo-file=undo2');
    assert.deepEqual(await keys('/'), { '/a/lock': '', '/b/1': 'x' });
  });

  test(`${kind}: a changing prefix is refused, unless only leased keys change`, {
    skip,
  }, async (t) => {
    const w = await rewindWorld(t, kind);
    const { member, client, write, keys } = w;
    const lease = await grant(client, 600);
    const then = await write({ '/a/1': 'old', '/a/2': 'old', '/a/3': 'old' });
    await write({ '/a/1': 'new' });
    const after = (change: () => Promise<unknown>) => ({
      confirm: async () => Boolean(await change()),
    });
    const refusals = [
      [after(() => write({ '/a/2': 'new' })), /still changing \("\/a\/2" at revision/],
      [after(() => write({ '/a/4': 'new' })), /still changing \("\/a\/4"/],
      [after(() => write({ '/a/3': undefined })), /still changing \(1 key deleted/],
      [after(() => write({ '/a/4': 'new' }, lease)), /1 key deleted or given a lease/],
    ] as const;
    for (const [how, why] of refusals) await assert.rejects(rewindWith(t, w, then, how), why);
    assert.deepEqual(undoFiles(w), []);

    // A change within the quiet period is found before the question.
    const put = [`--endpoints=${member.endpoint}`, '--command-timeout=60s', 'put', '/a/2', 'new'];
    const print = (line: string) => {
      if (line.startsWith('Rewinding')) spawnSync(peerProgram('etcdctl'), put);
    };
    const startMs = performance.now();
    const early = { print, confirm: () => assert.fail('it asked'), quietMs: 1_000 };
    await assert.rejects(rewindWith(t, w, then, early), /still changing/);
    assert.ok(performance.now() - startMs > 990);
    assert.deepEqual(await keys(), { '/a/1': 'new', '/a/2': 'new', '/a/4': 'new' });

    await write({ '/a/expires': '' }, lease);
    const churn = async () => {
      await write({ '/a/4': 'renewed', '/a/comes': '', '/a/expires': undefined }, lease);
      return await write({ '/b/1': 'a neighbor' });
    };
    await rewindWith(t, w, then, after(churn));
    const leased = { '/a/4': 'renewed', '/a/comes': '' };
    assert.deepEqual(await keys(), { '/a/1': 'old', '/a/2': 'old', '/a/3': 'old', ...leased });
  });
}

test('after kill -9 and a compaction, the same command finishes and keeps its undo file', async (t) => {
  const { w, old, present, args } = await damaged(t);
  await (await heldRewind(t, w, 100_000, ...args)).kill();
  const half = Object.values(await w.keys()).filter((value) => value === 'new').length;
  assert.ok(half > 0 && half < 60, `${half} keys were not written`);
  assert.deepEqual(undoFiles(w), ['undo', 'undo.target', 'undo.unfinished']);
  for (const name of undoFiles(w)) assert.equal(statSync(w.world.path(name)).mode & 0o777, 0o600);
  const first = readFileSync(w.world.path('undo'));
  await compact(w.client, await w.write({ '/b/1': 'x' }));

  const fresh = await w.rewind(...args, '--undo-file=elsewhere', '--yes');
  assert.match(fresh.stderr, /revision \d+ is compacted: rewind from backups/);

  const lost = await heldRewind(t, w, 100_000, ...args);
  lost.cut();
  assert.equal(await lost.command.ended(), 1);
  assert.match(lost.command.output, /not finished. The same command finishes it.\nTo undo it:/);

  const again = await w.rewind(...args, '--yes');
  assert.equal(again.code, 0, again.stderr);
  assert.deepEqual(await w.keys(), old);
  assert.deepEqual(undoFiles(w), ['undo']);
  assert.deepEqual(readFileSync(w.world.path('undo')), first);
  await w.rewind('--file=undo', '--undo-file=second', '--yes');
  assert.deepEqual(await w.keys(), present);
});

test("a client's write during a rewind is neither overwritten nor lost", async (t) => {
  for (const key of ['/a/9', '/a/0', '/a/comes']) {
    const { w, old, present, args } = await damaged(t);
    const held = await heldRewind(t, w, 100_000, ...args);
    await w.write({ [key]: 'of a client' });
    held.release();
    assert.equal(await held.command.ended(), 1);
    assert.match(held.command.output, /another client changed the prefix during the rewind/);
    assert.equal(await w.client.get(key), 'of a client');

    const second = `undo.${await w.revision()}`;
    const again = await w.rewind(...args, '--yes');
    assert.match(again.stderr, new RegExp(`1 key has changed since, .* go to ${second}\n`));
    assert.deepEqual(await w.keys(), old);
    assert.match(readFileSync(w.world.path(second), 'utf8'), /of a client/);
    await w.rewind('--file=undo', '--undo-file=third', '--yes');
    assert.deepEqual(await w.keys(), present);
  }
});

test("another rewind's undo file is neither taken over nor replaced", async (t) => {
  const { w, args } = await damaged(t);
  const { world, rewind, write, keys } = w;
  await (await heldRewind(t, w, 100_000, ...args)).kill();
  await write({ '/b/1': 'x' });
  const neighbor = await rewind('--prefix=/b/', '--to-revision=1', '--undo-file=undo', '--yes');
  assert.match(neighbor.stderr, /unfinished rewind of another prefix or cluster/);
  copyFileSync(world.path('undo.unfinished'), world.path('mark'));
  assert.equal((await rewind(...args, '--yes')).code, 0);
  const repeated = await rewind(...args, '--yes');
  assert.deepEqual([repeated.code, repeated.stderr], [0, '']);
  assert.match(repeated.stdout, /nothing to change/);

  await write({ '/a/1': 'later work' });
  const [first, before] = [readFileSync(world.path('undo')), await keys('/')];
  assert.match(
    (await rewind(...args, '--yes')).stderr,
    /undo exists, and belongs to no unfinished/,
  );
  assert.deepEqual(readFileSync(world.path('undo')), first);
  // A mark does not make another file the rewind's own.
  copyFileSync(world.path('mark'), world.path('undo.unfinished'));
  await w.backup('export', '--prefix=/a/', 'undo');
  assert.match((await rewind(...args, '--yes')).stderr, /belongs to no unfinished/);
  assert.deepEqual(await keys('/'), before);
});

test('a rewind that was undone, or that never wrote, leaves nothing to continue', async (t) => {
  const { w, present, args } = await damaged(t);
  await (await heldRewind(t, w, 100_000, ...args)).kill();
  await w.rewind('--file=undo', '--undo-file=second', '--yes');
  assert.deepEqual([await w.keys(), undoFiles(w)], [present, ['undo']]);
  assert.match((await w.rewind(...args, '--yes')).stderr, /belongs to no unfinished rewind/);

  await w.write(manyKeys('/a/more', 200, ''));
  const refused = await w.rewind(...args, '--undo-file=undo2', '--yes', '--max-txn-ops=200');
  assert.match(refused.stderr, /^Error: etcdserver: too many operations/);
  assert.deepEqual(undoFiles(w), ['undo']);
});

test('a quota refuses a larger result, and never stops a rewind that fits', async (t) => {
  const w = await rewindWorld(t, 'etcd-ts', (world) => {
    const quotas = [
      { prefix: '/a/', size: '100Ki' },
      { prefix: '/w/', size: 1, mode: 'Warn' },
    ];
    writeFileSync(world.path('quotas'), JSON.stringify({ quotas }));
    return [`--prefix-quota-file=${world.path('quotas')}`];
  });
  const { rewind, write, keys } = w;
  const [large, yes] = ['x'.repeat(10_000), ['--max-txn-ops=1', '--yes']];
  const to = (revision: number) => [`--to-revision=${revision}`, `--undo-file=undo${revision}`];
  // One transaction may overshoot.
  const tooLarge = await write(manyKeys('/a/x/', 11, large));
  await write({ '/a/x/10': undefined });
  const fits = await write({ '/a/z1': '', '/a/z2': '', '/w/1': 'old' });
  const old = await keys('/');
  await write({ ...manyKeys('/a/x/', 5, ''), '/a/x/9': undefined, '/w/1': undefined });
  // What must shrink or go comes last in the order of the keys.
  await write({ '/a/z1': large.repeat(8), '/a/z2': large, '/a/z3': large.repeat(8) });
  await assert.rejects(write({ '/a/new': '' }), /database space exceeded/);
  const full = await keys('/');

  for (const args of [['--prefix=/a/'], ['--all'], ['--prefix=/a/', '--dry-run']]) {
    const { stderr } = await rewind(...args, ...to(tooLarge), ...yes);
    assert.match(stderr, /prefix "\/a\/" would use 108 KiB of its 100 KiB: raise its quota/);
  }
  // The keys beside a narrower prefix count too.
  assert.match((await rewind('--prefix=/a/x/', ...to(fits), ...yes)).stderr, /would use 26\d KiB/);
  assert.deepEqual([await keys('/'), undoFiles(w)], [full, []]);
  assert.equal((await rewind('--prefix=/a/z2', ...to(tooLarge), ...yes)).code, 0);
  const done = await rewind('--all', ...to(fits), ...yes);
  assert.equal(done.code, 0, done.stderr);
  assert.deepEqual(await keys('/'), old);
});

test('large values that follow small ones are read in pages that fit', async (t) => {
  const { rewind, write, keys } = await rewindWorld(t);
  const then = await write({
    ...manyKeys('/a/pods/', 120, 'old'),
    ...manyKeys('/a/secrets/', 40, 'o'.repeat(10_000)),
  });
  const old = await keys();
  await write({ '/a/secrets/39': 'new' });
  const args = ['--prefix=/a/', `--to-revision=${then}`, '--undo-file=undo', '--yes'];
  // No page is smaller than one value.
  assert.match((await rewind(...args, '--max-recv-bytes=9000')).stderr, /larger than max/);
  const done = await rewind(...args, '--max-recv-bytes=100000');
  assert.equal(done.code, 0, done.stderr);
  assert.deepEqual(await keys(), old);
});

test('the printed undo command connects as the rewind did, and has no password', async (t) => {
  const { world, member, write, keys } = await rewindWorld(t);
  const then = await write({ '/a/1': 'old' });
  await write({ '/a/1': 'new' });
  writeFileSync(world.path('my key'), await generateIdentity());
  const { PATH } = process.env;
  const env = { PATH, ETCDCTL_ENDPOINTS: member.endpoint };
  const run = (line: string) =>
    promisify(execFile)('sh', ['-c', `${inShell(etcdTs)} ${line} -y --quiet-period=0s`], {
      cwd: world.folder,
      env,
    });
  const flags = `--identity-file='my key' --user=a:word ${patience.join(' ')}`;
  const done = await run(`backup rewind --prefix=/a/ --to-revision=${then} --undo-file=u ${flags}`);
  const [, advice = ''] = /To undo it: etcd-ts (.*)/.exec(done.stderr) ?? [];
  assert.equal(
    advice,
    "backup rewind --identity-file='my key' --user=a --file=u --undo-file=u.undone",
  );
  await run(`${advice} --password=word ${patience.join(' ')}`);
  assert.deepEqual(await keys(), { '/a/1': 'new' });
});

test('a file may come on standard input, and the question is asked at the terminal', {
  skip: !hasProgram('script') && 'needs script',
}, async (t) => {
  const { world, to, backup, write, keys } = await rewindWorld(t);
  await write({ '/a/1': 'old' });
  await backup('export', '--prefix=/a/', 'a.jsonl');
  await write({ '/a/1': 'new' });
  const rewind = [etcdTs, 'backup', 'rewind', '--quiet-period=0s', '--undo-file=undo', ...to];
  const line = rewind.map(inShell).join(' ');
  for (const [command, typed, code, value] of [
    [`exec ${line} --file=a.jsonl`, '\n', 1, 'new'],
    [`exec ${line} --file=a.jsonl`, '\x03', 5, 'new'],
    [`cat a.jsonl | ${line} --file=-`, 'no\n', 1, 'new'],
    [`cat a.jsonl | ${line} --file=-`, 'y\n', 0, 'old'],
  ] as const) {
    const child = spawn('script', ['-qec', command, '/dev/null'], { cwd: world.folder });
    t.after(() => child.kill('SIGKILL'));
    let screen = '';
    child.stdout.on('data', (chunk) => (screen += chunk));
    await until('the question', () => screen.includes('Rewind? [y/N]'));
    child.stdin.write(typed);
    assert.deepEqual(await once(child, 'close'), [code, null], screen);
    assert.deepEqual(await keys(), { '/a/1': value });
  }
});

test('a request that is unclear, or a file that is not whole, changes nothing', async (t) => {
  const w = await rewindWorld(t);
  const { world, backup, rewind, write } = w;
  await write({ '/a/1': 'old', '/a/2': 'old', '/b/1': 'old' });
  await backup('export', '--prefix=/a/', 'a');
  await backup('export', 'whole');
  const text = readFileSync(world.path('a'), 'utf8');
  writeFileSync(world.path('cut'), text.replace(/\{"end.*\n/, ''));
  writeFileSync(world.path('twice'), text.replace('/a/2', '/a/1'));
  writeFileSync(world.path('stray'), text.replace('/a/2', '/b/2'));
  const now = await write({ '/a/1': 'new', '/b/1': 'new' });
  for (const [line, why] of [
    ['--to-revision=2', /give --prefix, or --all/],
    ['--prefix= --to-revision=2', /--prefix is empty/],
    ['--prefix=/a/ --all --to-revision=2', /either --prefix or --all/],
    ['--prefix=/a/', /give one of --to-revision, --from and --file/],
    ['--file=a --to-revision=2', /give one of/],
    ['--prefix=/a/ --to-time=2026-12-23T13:00:00Z', /--to-time needs --from/],
    ['--prefix=/a/ --to-revision=0', /revisions begin with 1/],
    ['--prefix=/a/ --to-revision=99', /future revision/],
    ['--file=whole', /the file has the whole store: give --prefix, or --all/],
    ['--file=a --all', /covers only "\/a\/", not the whole store/],
    ['--file=a --prefix=/a', /covers only "\/a\/", not "\/a"/],
    ['--file=cut', /cut short/],
    ['--file=twice', /line 3: the file has the key "\/a\/1" twice/],
    ['--file=stray', /lacks the export's prefix/],
    ['--file=a --undo-file=a', /a exists/],
    ['--file=a --undo-file=/dev/null', /exists|cannot be written/],
    ['--file=a --undo-file=-', /not the name of a local file/],
    ['--file=a --undo-file=none/undo', /cannot be written in none/],
    ['--file=a --undo-file=undo.age', /would not be encrypted/],
  ] as const) {
    const { code, stderr } = await rewind('--yes', '--undo-file=undo', ...line.split(' '));
    assert.match(stderr, why);
    assert.notEqual(code, 0);
  }
  const dry = await rewind('--file=whole', '--prefix=/a', '--dry-run', '--undo-file=undo', '--yes');
  assert.match(dry.stdout, /1 key to change: "\/a\/1"\n/);
  assert.match(dry.stderr, /without a last slash/);
  assert.deepEqual([dry.code, await w.revision(), undoFiles(w)], [0, now, []]);
});

test('a prefix that covers a neighbour needs a flag in every command', { skip }, async (t) => {
  const w = await rewindWorld(t);
  const then = await w.write({ '/blue/a': 'old' });
  assert.equal((await w.backup('export', '--prefix=/blue', 'alone')).code, 0);
  await w.write({ '/blue/a': 'new', '/blue-sky/a': 'theirs', '/job-1': '', '/job-2': '' });
  assert.equal((await w.backup('save', 'backups/')).code, 0);
  assert.equal((await w.backup('export', 'whole')).code, 0);
  const lines = [
    'export --prefix=/blue -',
    'export --prefix=/blue --from=backups/ -',
    'import --prefix=/blue --dry-run whole',
    'import --delete-others --dry-run alone',
    `rewind --prefix=/blue --to-revision=${then} --dry-run --quiet-period=0s`,
    'rewind --file=alone --dry-run --quiet-period=0s',
    'restore backups/ --key-prefix=/blue --data-dir=moved',
  ];
  for (const line of lines) {
    const { code, stdout, stderr } = await w.backup(...line.split(' '));
    assert.match(stderr, /"\/blue" also has keys outside "\/blue\/".* --with-neighbours/, line);
    assert.deepEqual([code === 0, stdout, /sky/.test(stderr)], [false, '', false], line);
    assert.equal((await w.backup(...line.split(' '), '--with-neighbours')).code, 0, line);
  }
  assert.match((await w.backup('export', '--prefix=/job', '-')).stderr, /exported 2 keys/);
});

test('a prefix that is not UTF-8 keeps its bytes', { skip }, async (t) => {
  const w = await rewindWorld(t);
  const then = await w.write({ '/t\xfe/a': 'old' });
  await w.write({ '/t\xfe/a': 'new' });
  const line = ['backup', 'rewind', `--to-revision=${then}`, '--undo-file=undo', '--yes', ...w.to];
  const script = String.raw`exec "$@" --quiet-period=0s --prefix="$(printf '/t\376/')"`;
  await promisify(execFile)('sh', ['-c', script, 'sh', etcdTs, ...line], { cwd: w.world.folder });
  assert.deepEqual(await w.keys('/t\xfe/'), { '/t\xfe/a': 'old' });
});
