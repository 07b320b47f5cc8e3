/** The paths of `export` and `import`. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { FlagValues } from '../../command-line/flag-values.ts';
import type { Call } from '../../command-support/session/command.ts';
import { processOutput } from '../../command-support/terminal/output.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { encryptionWith } from '../destination/encryption.ts';
import { exportOutput } from './export-output.ts';
import { type ImportInput, importInput } from './import-input.ts';
import { pathArgument, pathText } from './path-argument.ts';

const folder = fs.mkdtempSync(join(tmpdir(), 'keys-paths-'));
after(() => fs.rmSync(folder, { recursive: true }));
const never = new AbortController().signal;

async function write(path: string, content: string | Buffer, stop = never): Promise<void> {
  const output = await exportOutput(path, processOutput, stop);
  await output.write(Readable.from([Buffer.from(content)]));
}

function input(path: string, stop = never): Promise<ImportInput> {
  return importInput(path, encryptionWith([], []), stop);
}

function pipeNamed(name: string): string {
  execFileSync('mkfifo', [join(folder, name)]);
  return join(folder, name);
}

test('a pipe stays a pipe, and what went through it can be read twice', async () => {
  const [pipe, content] = [pipeNamed('pipe'), Buffer.from(randomBytes(200_000).toString('hex'))];
  const [, { read, close }] = await Promise.all([write(pipe, content), input(pipe)]);
  assert.deepEqual([await buffer(read()), await buffer(read())], [content, content]);
  await close();
  assert.ok(fs.statSync(pipe).isFIFO());
});

test('a signal ends the wait for the other end of a pipe', async () => {
  await assert.rejects(write(pipeNamed('unread'), 'x', AbortSignal.timeout(1)));
  await assert.rejects(input(pipeNamed('unwritten'), AbortSignal.timeout(1)));
});

test('a link stays a link, and an open file is appended to', async () => {
  const [file, link] = [join(folder, 'file'), join(folder, 'link')];
  fs.symlinkSync('file', link);
  await assert.rejects(write(link, 'x'), /link to a missing file/);
  fs.writeFileSync(file, 'the old content');
  await write(link, 'new');
  assert.ok(fs.lstatSync(link).isSymbolicLink());
  const fd = fs.openSync(file, 'a');
  await write(`/dev/fd/${fd}`, ' and more');
  fs.closeSync(fd);
  assert.equal(fs.readFileSync(file, 'utf8'), 'new and more');
});

test('a file that changes between two passes is refused', async () => {
  const path = join(folder, 'changing');
  fs.writeFileSync(path, 'one');
  const { read, close } = await input(path);
  fs.appendFileSync(path, 'two');
  await assert.rejects(buffer(read()), /changed while it was read/);
  await close();
});

test('folders, packed files and URLs are refused with the cause', async () => {
  await assert.rejects(write(folder, 'x'), /is a folder/);
  await assert.rejects(write(`${folder}/new/`, 'x'), /is a folder/);
  await assert.rejects(write(`${folder}/new/a.jsonl`, 'x'), /there is no folder/);
  await assert.rejects(input(folder), /is a folder/);
  await assert.rejects(input('/dev/zero'), /is a device/);
  await write(join(folder, 'packed'), gzipSync('x'));
  await assert.rejects(input(join(folder, 'packed')), /compressed with gzip/);
  const argument = (path: string) => {
    const environment = { AWS_ENDPOINT_URL: 'http://127.0.0.1:1' };
    const call = { args: [path], flags: new FlagValues(cloudFlags), session: { environment } };
    return pathArgument(call as unknown as Call, 'output');
  };
  for (const url of ['s3:/b/x', 'S3:b/x', 'gs:/b/x']) {
    await assert.rejects(argument(url), /write (s3|gs):\/\/b\/x for a bucket, .* for a file/);
  }
  await assert.rejects(argument('https://host/x'), /not named by its URL/);
  await assert.rejects(argument('ftp://host/x'), /is not a local file/);
  for (const url of ['s3://b', 's3://b/x/']) await assert.rejects(argument(url), /is a folder/);
  for (const path of ['./s3:/x', 'keys-12:30.jsonl', 's3://b/x', 's3://b/x/y.jsonl']) {
    assert.equal(pathText(await argument(path)), path);
  }
});
