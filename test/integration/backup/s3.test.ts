/** Backups to a real S3 server, with injected faults. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { type TestContext, test } from 'node:test';
import { EtcdClient } from '../../support/etcd-client.ts';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import type { ListedBackup } from './backup-commands.ts';
import {
  backupCommand,
  bucket,
  type Ended,
  ended,
  type Fault,
  faultyFront,
  missingS3,
  S3Server,
} from './s3-server.ts';

const skip = missingS3();
const place = `s3://${bucket}/main/`;
/** The first save begins a history before it uploads, and that record stays. */
const record = '0001.history';
const mib = 1024 * 1024;

type World = {
  readonly world: DbWorld;
  readonly member: MemberProcess;
  readonly server: S3Server;
  /** Runs a command against the bucket, by default at the server's own port. */
  readonly backup: (args: readonly string[], port?: number, env?: Env) => Promise<Ended>;
};
type Env = Readonly<Record<string, string>>;

/** Starts a member with this many 1 MiB values; an upload part holds eight. */
async function start(t: TestContext, values: number): Promise<World> {
  const world = new DbWorld(t);
  const [server, member] = await Promise.all([
    S3Server.start(t, world),
    world.member('etcd-ts', 'source'),
  ]);
  await world.start(member);
  await putMebibytes(member, values);
  const backup: World['backup'] = (args, port = server.port, env = {}) => {
    const endpoint = `--s3-endpoint=http://127.0.0.1:${port}`;
    return ended(backupCommand(world, [...args, endpoint], env));
  };
  return { world, member, server, backup };
}

async function putMebibytes(member: MemberProcess, count: number): Promise<void> {
  const client = new EtcdClient(member.endpoint);
  for (let i = 0; i < count; i += 1) await client.put(`k${i}`, 'x'.repeat(mib));
  client.close();
}

async function listed({ backup }: World): Promise<readonly ListedBackup[]> {
  const { code, output } = await backup(['list', place, '-w=json']);
  assert.equal(code, 0, output);
  return JSON.parse(output) as readonly ListedBackup[];
}

test('a backup is uploaded to S3 in parts, verified and restored', { skip }, async (t) => {
  const s3 = await start(t, 20);
  const { world, member, server, backup } = s3;
  const saved = await backup(['save', `--endpoints=${member.endpoint}`, '--verify', place]);
  assert.match(saved.output, /^saved s3:\/\/backups\/main\/.*\nverified .* 20 keys, hash \d+\n$/);
  const [first] = await listed(s3);
  assert.ok(first !== undefined && first.bytes > 20 * mib);
  assert.equal(server.objects('main').length, 3);
  assert.deepEqual(server.uploads(), []);

  const dataDir = `--data-dir=${world.path('restored')}`;
  const restored = await backup(['restore', first.location, dataDir, '--bump-revision=0']);
  assert.equal(restored.code, 0, restored.output);
  const hash = await world.json('etcd-ts', 'db', 'hash', world.path('restored'));
  assert.equal((hash as { hash: number }).hash, first.hash);
  const left = readdirSync(world.folder).filter((name) => name.startsWith('etcd-ts-backup'));
  assert.deepEqual(left, [], 'nothing stays in the scratch folder');

  await backup(['save', `--endpoints=${member.endpoint}`, place]);
  const pruned = await backup(['prune', place, '--keep=1']);
  assert.match(pruned.output, /^2 backups of/, 'the newest that was proved stays too');
  assert.equal((await backup(['verify', place])).code, 0);
  await backup(['prune', place, '--keep=1']);
  assert.equal((await listed(s3)).length, 1);
  assert.equal(server.objects('main').length, 3);
});

test('a server with a private CA is trusted only when that CA is given', {
  skip,
}, async (t) => {
  const world = new DbWorld(t);
  const authority = new CertificateAuthority(world.folder);
  const server = await S3Server.start(t, world, authority.issue('s3', 's3', ['127.0.0.1']));
  const list = ['list', place, `--s3-endpoint=https://127.0.0.1:${server.port}`];
  const once = { AWS_MAX_ATTEMPTS: '1' };
  const refused = await ended(backupCommand(world, list, once));
  assert.match(refused.output, /^Error: s3:\/\/backups\/main\/: .*certificate/);
  const trusting = [
    backupCommand(world, [...list, `--s3-cacert=${authority.file}`], once),
    backupCommand(world, list, { ...once, AWS_CA_BUNDLE: authority.file }),
  ];
  for (const command of trusting) {
    const { code, output } = await ended(command);
    assert.equal(code, 0, output);
    assert.match(output, /^no backups in s3:\/\/backups\/main\/;.*\n?$/);
  }
});

/** Matches the request for the second part of an upload. */
const isSecondPart = (url = ''): boolean => url.includes('partNumber=2');

function refuse(answer: ServerResponse, status: number, code: string): true {
  const words = `<Code>${code}</Code><Message>no more</Message>`;
  // Closing with an unread body resets the connection, which may overtake the answer.
  answer.req.resume().once('end', () => {
    answer.writeHead(status, { 'content-type': 'application/xml', connection: 'close' });
    answer.end(`<?xml version="1.0"?><Error>${words}</Error>`);
  });
  return true;
}

const faults: readonly (readonly [string, () => Fault, RegExp])[] = [
  [
    'stops',
    () => {
      let hasStopped = false;
      return ({ url, socket }) => {
        hasStopped ||= isSecondPart(url);
        if (!hasStopped) return undefined;
        socket.destroy();
        return true;
      };
    },
    /^Error: s3:\/\/backups\/main\/.*\.snapshot: (socket hang up|.*ECONNRESET|.*EPIPE)/m,
  ],
  [
    'is full',
    () => (asked, answer) =>
      isSecondPart(asked.url) ? refuse(answer, 507, 'StorageFull') : undefined,
    /^Error: s3:.*\.snapshot: the S3 server answers 507 StorageFull no more\n$/m,
  ],
  [
    'takes the credentials no longer',
    () => {
      let isExpired = false;
      return (asked, answer) => {
        isExpired ||= isSecondPart(asked.url);
        return isExpired ? refuse(answer, 403, 'ExpiredToken') : undefined;
      };
    },
    /^Error: s3:.*\.snapshot: the S3 server answers 403 ExpiredToken no more\n$/m,
  ],
];

test('a server that fails in the middle harms no earlier backup', { skip }, async (t) => {
  const s3 = await start(t, 20);
  const { member, server, backup } = s3;
  const save = ['save', `--endpoints=${member.endpoint}`, place];
  assert.equal((await backup(save)).code, 0);
  const earlier = await listed(s3);
  const contents = (): readonly string[] =>
    server
      .objects('main')
      .filter((name) => earlier[0]?.location.includes(name.split('.')[0] ?? ''));
  for (const [how, fault, words] of faults) {
    const { code, output } = await backup(save, await faultyFront(t, server, fault()));
    assert.match(output, words, how);
    assert.equal(code, 1, how);
    assert.deepEqual(await listed(s3), earlier, how);
    assert.equal(contents().length, 2);
  }
  // A slow server does not fail the save.
  const slow = await faultyFront(t, server, ({ socket }) => {
    socket.pause();
    setTimeout(() => socket.resume(), 300);
    return undefined;
  });
  const last = await backup(save, slow);
  assert.match(last.output, /\nsaved s3:/);
  assert.match(last.output, /^removed what a killed save has left: /);
  assert.equal((await listed(s3)).length, 2);

  // A member that dies while sending fails the save and leaves nothing behind. Its snapshot is
  // too large to be buffered while the second part is sent.
  await putMebibytes(member, 40);
  const dying = await faultyFront(t, server, ({ url }) => {
    if (isSecondPart(url)) void member.kill('SIGKILL');
    return undefined;
  });
  const { code, output } = await backup(save, dying);
  assert.match(output, /^Error: m broke off: /);
  assert.equal(code, 1);
  assert.equal((await listed(s3)).length, 2);
  assert.equal(server.objects('main').length, 5);
  assert.deepEqual(server.uploads(), []);
});

test('a save that is killed at any of its steps leaves nothing for long', { skip }, async (t) => {
  const s3 = await start(t, 1);
  const { world, member, server } = s3;
  const save = ['save', `--endpoints=${member.endpoint}`, place];
  let requests = 0;
  for (let step = 1; ; step += 1) {
    const front = await faultyFront(t, server, () => {
      requests += 1;
      if (requests !== step) return undefined;
      // The request succeeds, but the command is killed before the response.
      void command[Symbol.asyncDispose]();
      return undefined;
    });
    requests = 0;
    const endpoint = `--s3-endpoint=http://127.0.0.1:${front}`;
    const command = backupCommand(world, [...save, endpoint]);
    const { code, output } = await ended(command);
    for (const { isWhole } of await listed(s3)) assert.ok(isWhole, `step ${step}`);
    if (code === 0) break;
    assert.equal(code, -1, output);
    assert.ok(step < 60, 'a save has an end');
  }
  const backups = await listed(s3);
  const expected = backups.flatMap(({ location }) => {
    const name = location.slice(place.length, -'.snapshot'.length);
    return [`${name}.json`, `${name}.snapshot`];
  });
  assert.deepEqual(server.objects('main'), [record, ...expected]);
  assert.deepEqual(server.uploads(), []);
  const newest = backups.at(-1)?.location.slice(place.length) ?? '';
  const bytes = readFileSync(`${server.folder}/${bucket}/main/${newest}`);
  assert.equal(bytes.length, backups.at(-1)?.bytes);
});

test('a silent server times out, and the upload is aborted', { skip }, async (t) => {
  const s3 = await start(t, 20);
  const { member, server, backup } = s3;
  const silent = await faultyFront(t, server, ({ url }) => isSecondPart(url) || undefined);
  const save = ['save', `--endpoints=${member.endpoint}`, place];
  const { code, output } = await backup(save, silent, { AWS_MAX_ATTEMPTS: '1' });
  assert.match(output, /^Error: s3:.*\.snapshot: .*time/i);
  assert.equal(code, 1);
  assert.deepEqual(server.objects('main'), [record]);
  assert.deepEqual(server.uploads(), []);
});

test('a save that is asked to end in the middle leaves no file of its own', { skip }, async (t) => {
  const { world, member, server } = await start(t, 20);
  // The part is never answered, so that only the signal can end the command.
  const front = await faultyFront(t, server, ({ url }) => {
    if (!isSecondPart(url)) return undefined;
    void saving.stop();
    return true;
  });
  const endpoints = [`--endpoints=${member.endpoint}`, `--s3-endpoint=http://127.0.0.1:${front}`];
  const saving = backupCommand(world, ['save', place, ...endpoints]);
  const { code, output } = await ended(saving);
  assert.equal(output, 'Error: stopped\n');
  assert.equal(code, 5);
  assert.deepEqual(server.objects('main'), [record]);
  assert.deepEqual(server.uploads(), []);
});
