import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { FlagValues } from '../../command-line/flag-values.ts';
import { exitCodes } from '../../command-support/failure.ts';
import type { Call } from '../../command-support/session/command.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { readS3Settings, s3Flags } from '../cloud/s3-settings.ts';
import { destinationOf, locationOf } from './location.ts';

const home = realpathSync(mkdtempSync(`${tmpdir()}/places-`));
after(() => rmSync(home, { recursive: true }));
for (const folder of ['main', 'spaced ', 'old.snapshot']) mkdirSync(`${home}/${folder}`);
for (const file of ['main/n.snapshot', 'main/n.json', 'main/moved.json', 'etcd.db']) {
  writeFileSync(`${home}/${file}`, '');
}
symlinkSync('main', `${home}/link`);
symlinkSync('main/n.snapshot', `${home}/latest`);
symlinkSync('main/n.snapshot', `${home}/latest.snapshot`);
symlinkSync('../etcd.db', `${home}/main/moved.snapshot`);
symlinkSync('unmounted', `${home}/broken`);

type Given = Readonly<Record<string, string>>;

function callOf(text: string, given: Given = {}): Call {
  const flags = new FlagValues(cloudFlags);
  for (const flag of cloudFlags) if (flag.name in given) flags.set(flag, given[flag.name] ?? '');
  const environment: Given = { HOME: home, AWS_ENDPOINT_URL: 'http://127.0.0.1:1' };
  const session = { environment } as Call['session'];
  return { args: [text], behindDashes: undefined, flags, session };
}

async function assertRefused(call: Call, message: RegExp): Promise<void> {
  await assert.rejects(locationOf(call), { message, exitCode: exitCodes.badArguments });
}

test('a destination is understood as people type it', async () => {
  const main = `${home}/main/`;
  const places: readonly (readonly [string, string, string?])[] = [
    ['s3://b', 's3://b/'],
    ['S3://b/Main', 's3://b/Main/'],
    [' s3://b//main//\r\n', 's3://b/main/'],
    ['s3://tenant:b/x', 's3://tenant:b/x/'],
    ['s3://b.json', 's3://b.json/'],
    ['s3://b/n.json', 's3://b/', 'n'],
    ['s3://b/main/n.snapshot.zst.age', 's3://b/main/', 'n'],
    ['./s3:/b', './s3:/b/'],
    ['s3/b', 's3/b/'],
    [' n.snapshot', './', 'n'],
    [` ${main} `, main],
    [`${home}/spaced `, `${home}/spaced /`],
    [`file://${home}/a%20b`, `${home}/a b/`],
    [`file://localhost${main}n.json`, main, 'n'],
    ['~', `${home}/`],
    ['~/new/deep', `${home}/new/deep/`],
    ['~/main/n.snapshot.zst.age', main, 'n'],
    ['~/old.snapshot', `${home}/old.snapshot/`],
    ['~/link', `${home}/link/`],
    ['~/latest', main, 'n'],
    ['~/latest.snapshot', main, 'n'],
    ['~/main/moved.snapshot', main, 'moved'],
  ];
  for (const [text, folder, backup] of places) {
    const { store, name } = await locationOf(callOf(text));
    assert.deepEqual([store.location, name], [folder, backup], text);
  }
  await assert.rejects(destinationOf(callOf('s3://b/n.snapshot.zst.age')), /is one backup/);
});

test('a near miss is refused with its cause, and never becomes a folder', async () => {
  const misses: readonly (readonly [string, RegExp])[] = [
    [' ', /give exactly one destination/],
    ['s3:/b/x', /write s3:\/\/b\/x for a bucket, \.\/s3:\/b\/x for a folder/],
    ['S3:b', /write s3:\/\/b for/],
    ['s3//b', /write s3:\/\/b for/],
    ['arn:aws:s3:::b/x', /write s3:\/\/b\/x for/],
    ['s3://', /names no bucket/],
    ['s3:///b', /names no bucket/],
    ['s3://minio:9000/b', /names a server/],
    ['s3://id:secret@b/x', /^(?!.*secret).*takes no login/],
    ['https://b.s3.eu-west-1.amazonaws.com/x/', /write s3:\/\/b\/x\/$/],
    ['https://s3.amazonaws.com/b/x', /write s3:\/\/b\/x$/],
    ['s3:http://minio:9000/b/x?a=1', /write --s3-endpoint=http:\/\/minio:9000 s3:\/\/b\/x$/],
    ['gs:/b', /write gs:\/\/b for a bucket/],
    ['gcs://b', /another tool's name: write gs:\/\/BUCKET/],
    ['gs://storage.googleapis.com/b', /names a server.*--gcs-endpoint/],
    ['https://storage.googleapis.com/b/x', /write gs:\/\/b\/x$/],
    ['azblob:/c/x', /write azblob:\/\/c\/x for a container/],
    ['abfss://c@a.dfs.core.windows.net/x', /write azblob:\/\/CONTAINER/],
    ['azblob://a.blob.core.windows.net/c', /names a server/],
    ['azblob://ccc/x?sv=1&sig=secret', /^(?!.*secret).*takes no SAS token/],
    ['https://a.blob.core.windows.net/c/x?sig=s', /write --azure-account=a azblob:\/\/c\/x$/],
    ['http://h:1/devstoreaccount1/c/x', /endpoint=http:\/\/h:1\/devstoreaccount1 azblob:\/\/c\/x$/],
    ['http://h:10000', /account=ACCOUNT .*:10000\/ACCOUNT azblob:\/\/CONTAINER\/PREFIX\/$/],
    ['http://h:4443/b/x', /write --gcs-endpoint=http:\/\/h:4443 gs:\/\/b\/x$/],
    ['http://h:1/storage/v1/b/b/o/x', /write --gcs-endpoint=http:\/\/h:1 gs:\/\/b\/x$/],
    ['git+ssh://b', /not git\+ssh:\/\//],
    ['file://backups/main', /not a local path/],
    ['file:///backups#1', /not a local path/],
    ['~bob/x', /home folder in full/],
    ['-', /not in a pipe/],
    ['~/etcd.db', /etcd\.db is a file, not a folder/],
    ['~/etcd.db/x/', /etcd\.db is a file, not a folder/],
    ['~/broken/x', /broken is a broken link to unmounted/],
  ];
  for (const [text, message] of misses) await assertRefused(callOf(text), message);
});

test("a cloud's flag is obeyed or refused", async () => {
  for (const { name, type } of s3Flags) {
    await assertRefused(callOf(home, { [name]: 'false' }), new RegExp(`^--${name} .* a folder$`));
    if (type === 'text') await assertRefused(callOf('s3://b', { [name]: '' }), /is empty$/);
  }
  await assertRefused(
    callOf('gs://bbb', { 's3-region': 'eu' }),
    /for s3:.* the destination is gs:/,
  );
  await assertRefused(
    callOf('s3://b', { 'azure-account': 'a' }),
    /for azblob:.* the destination is s3:/,
  );
  await assertRefused(callOf(home, { 'gcs-endpoint': 'e' }), /for gs:.* a folder$/);
  await assertRefused(callOf('s3://b', { 's3-endpoint': 'minio:9000' }), /with https:\/\//);
  await assertRefused(callOf('s3://b', { 's3-sse': 'kms' }), /not one of AES256, aws:kms/);
  const key = { 's3-sse-kms-key-id': 'k' };
  await assertRefused(callOf('s3://b', { ...key, 's3-sse': 'AES256' }), /takes no KMS key/);
  const encryptionOf = (given: Given) => readS3Settings(callOf('', given).flags, {}).encryption;
  assert.deepEqual(encryptionOf(key), { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'k' });
  assert.deepEqual(encryptionOf({ 's3-sse': 'aes256' }), { ServerSideEncryption: 'AES256' });
});
