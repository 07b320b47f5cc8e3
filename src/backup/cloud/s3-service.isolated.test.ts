import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { describe, type TestContext, test } from 'node:test';
import {
  type Answer,
  atFirst,
  type Operation,
  refusal,
  type Script,
  ScriptedS3,
  sdkVariables,
} from '../../../test/support/network/scripted-s3.ts';
import { FlagValues } from '../../command-line/flag-values.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import { FileExists } from '../destination/store.ts';
import { ObjectStore } from './object-store.ts';
import { S3Service } from './s3-service.ts';
import { readS3Settings, s3Flags } from './s3-settings.ts';

Object.assign(process.env, sdkVariables);

const partBytes = 8 * 1024 * 1024;
const small = randomBytes(1000);
const large = randomBytes(partBytes + 1000);
const oneAttempt = { AWS_MAX_ATTEMPTS: '1' };
/** The request that makes the object appear, for each way to write. */
const writes = [
  ['put', small],
  ['complete', large],
] as const;

async function start(
  t: TestContext,
  script?: Script,
  environment: Environment = {},
  given: Readonly<Record<string, string>> = {},
) {
  const s3 = await ScriptedS3.start(t);
  if (script !== undefined) s3.script = script;
  const flags = new FlagValues(s3Flags);
  for (const flag of s3Flags) if (flag.name in given) flags.set(flag, given[flag.name] ?? '');
  const variables = { ...environment, AWS_ENDPOINT_URL: `http://127.0.0.1:${s3.port}` };
  const place = { bucket: 'b', prefix: 'main/' };
  const service = new S3Service(place, readS3Settings(flags, variables), variables);
  const store = new ObjectStore('s3://b/main/', service);
  const stopper = new AbortController();
  const how = { about: {}, stop: stopper.signal };
  const write = (body: Buffer, name = 'f', bytes = body.length) =>
    store.write(name, ReadableStream.from([body]), { ...how, bytes });
  const assertHolds = (body: Buffer): void => {
    assert.ok(s3.objects.get('main/f')?.body.equals(body), 'the object has the right content');
    assert.equal(s3.uploads.size, 0);
  };
  const asked = (operation: Operation) => s3.asked.filter((one) => one.operation === operation);
  return { s3, store, write, assertHolds, asked, stopper, how };
}

const lost: Script = (_, serve) => {
  serve();
  return 'no answer';
};

// The tests wait together for the SDK's pauses between attempts.
describe('a store on S3', { concurrency: 4 }, () => {
  test('a write may be far smaller than its bound, or empty', async (t) => {
    for (const body of [Buffer.alloc(0), small, large.subarray(0, partBytes), large]) {
      const { write, assertHolds, asked } = await start(t);
      await write(body, 'f', 2 ** 34);
      assertHolds(body);
      assert.equal(
        asked('part').length,
        body.length < partBytes ? 0 : Math.ceil(body.length / partBytes),
      );
    }
  });

  test('a write reads at most one part ahead, and leaves nothing if its source fails', async (t) => {
    const { s3, store, asked, how } = await start(t);
    const chunks = async function* (): AsyncGenerator<Uint8Array> {
      for (let given = 0; given < 3; given += 1) {
        assert.ok(asked('part').length >= given - 1);
        yield large.subarray(0, partBytes);
      }
      throw new Error('the source failed');
    };
    const failed = { message: 'the source failed' };
    await assert.rejects(store.write('f', chunks(), { ...how, bytes: 2 ** 30 }), failed);
    assert.deepEqual([s3.objects.size, s3.uploads.size], [0, 0]);
  });

  const checksums: Readonly<Record<string, (hasMd5: boolean) => Answer | false>> = {
    'demands checksums': (hasMd5) => !hasMd5 && refusal(400, 'InvalidRequest'),
    'does not know checksums': (hasMd5) => hasMd5 && refusal(501, 'NotImplemented'),
    'cannot compute checksums': (hasMd5) => hasMd5 && refusal(400, 'InvalidDigest'),
  };
  for (const [how, refuses] of Object.entries(checksums)) {
    for (const hasConditions of [true, false]) {
      const also = hasConditions ? '' : ' and has no conditions';
      test(`a server that ${how}${also} is served`, async (t) => {
        const { store, write, assertHolds } = await start(t, ({ operation, headers }, serve) => {
          const isUpload = operation === 'put' || operation === 'part';
          const refused = isUpload && refuses('content-md5' in headers);
          const isUnknown = !hasConditions && 'if-none-match' in headers;
          return isUnknown ? refusal(501, 'NotImplemented') : refused || serve();
        });
        const racers = hasConditions ? ['a', 'b', 'c'] : ['a'];
        const created = await Promise.all(racers.map((text) => store.create('note', text)));
        assert.equal(created.filter(Boolean).length, 1);
        assert.equal(await store.create('note', 'later'), false);
        assert.equal(await store.readText('note'), racers[created.indexOf(true)]);
        await store.replace('note', 'new');
        await write(large);
        assertHolds(large);
      });
    }
  }

  test('a refusal for another cause is reported as it is, and checksums stay on', async (t) => {
    const { s3, store, asked } = await start(t, ({ headers }) =>
      refusal(400, 'content-md5' in headers ? 'InvalidArgument' : 'InvalidRequest'),
    );
    const message = 's3://b/main/f: the S3 server answers 400 InvalidArgument scripted';
    await assert.rejects(store.replace('f', 'a'), { message });
    s3.script = (_, serve) => serve();
    await store.replace('f', 'a');
    assert.ok(asked('put').at(-1)?.headers['content-md5']);
  });

  test("the SDK's own checksum replaces Content-MD5 on request", async (t) => {
    const variables = { AWS_REQUEST_CHECKSUM_CALCULATION: 'when_supported' };
    const { store, asked } = await start(t, undefined, variables);
    await store.replace('f', 'a');
    const sums = Object.keys(asked('put')[0]?.headers ?? {}).filter((one) => /md5|crc/.test(one));
    assert.deepEqual(sums, ['x-amz-checksum-crc32']);
  });

  const lateError = '<Error><Code>InternalError</Code></Error>';
  const again: readonly (readonly [Operation, string, Answer])[] = [
    ['put', 'a conflict', refusal(409, 'ConditionalRequestConflict')],
    ['put', 'another operation', refusal(409, 'OperationAborted')],
    ['put', 'SlowDown', refusal(503, 'SlowDown')],
    ['put', 'RequestTimeout', refusal(400, 'RequestTimeout')],
    ['put', 'a bare 408', { status: 408 }],
    ['put', "a gateway's page", { status: 502, body: '<html><hr>Bad Gateway</html>' }],
    ['part', 'damage in transit', refusal(400, 'BadDigest')],
    ['complete', 'a conflict', refusal(409, 'ConditionalRequestConflict')],
    ['complete', '200 with an error', { status: 200, body: lateError }],
    ['complete', '200 with an error and a newline', { status: 200, body: `${lateError}\n` }],
    ['complete', '200 with only spaces', { status: 200, body: '  ' }],
  ];
  for (const [operation, what, answer] of again) {
    test(`a ${operation} is sent again after ${what}`, async (t) => {
      const { write, assertHolds } = await start(
        t,
        atFirst(operation, () => answer),
      );
      const body = operation === 'put' ? small : large;
      await write(body);
      assertHolds(body);
    });
  }

  for (const [last, body] of writes) {
    test(`a ${last} that always conflicts fails and leaves nothing`, async (t) => {
      const conflict = refusal(409, 'ConditionalRequestConflict');
      const script: Script = ({ operation }, serve) => (operation === last ? conflict : serve());
      const { s3, write, asked } = await start(t, script, { AWS_MAX_ATTEMPTS: '2' });
      await assert.rejects(write(body), /main\/f: the S3 server answers 409 Conditional/);
      assert.deepEqual([asked(last).length, s3.objects.size, s3.uploads.size], [2, 0, 0]);
    });

    test(`a ${last} whose answer is lost finds its object`, async (t) => {
      for (const variables of [{}, oneAttempt]) {
        const { write, assertHolds, asked } = await start(t, atFirst(last, lost), variables);
        await write(body);
        assertHolds(body);
        assert.deepEqual(asked('get'), []);
      }
    });

    test(`a ${last} whose answer is lost finds its object without metadata`, async (t) => {
      const { s3, write, assertHolds } = await start(t);
      s3.script = atFirst(last, (_, serve) => {
        serve();
        s3.keep('main/f', s3.objects.get('main/f')?.body ?? Buffer.of());
        return 'no answer';
      });
      await write(body);
      assertHolds(body);
    });

    test(`a lost ${last} never takes another's object for its own`, async (t) => {
      const twin = { content: body, headers: { 'x-amz-meta-write-id': 'another' } };
      const sameSize = { content: Buffer.alloc(body.length), headers: {} };
      for (const { content, headers } of [twin, sameSize]) {
        const { s3, write, assertHolds } = await start(t);
        s3.script = atFirst(last, () => {
          s3.keep('main/f', content, headers);
          return 'no answer';
        });
        await assert.rejects(write(body), FileExists);
        assertHolds(content);
      }
    });
  }

  test('a lost answer to the beginning of an upload leaves no upload', async (t) => {
    const { write, assertHolds } = await start(t, atFirst('begin', lost));
    await write(large);
    assertHolds(large);
  });

  test('a stopped write whose object has arrived counts as done', async (t) => {
    const { s3, write, assertHolds, stopper } = await start(t);
    s3.script = atFirst('put', (asked, serve) => {
      stopper.abort();
      return lost(asked, serve);
    });
    await write(small);
    assertHolds(small);
  });

  test('one of several creates of the same text wins, also if its answer is lost', async (t) => {
    const { store } = await start(t, atFirst('put', lost));
    const created = await Promise.all([1, 2, 3].map(() => store.create('f', 'same')));
    assert.equal(created.filter(Boolean).length, 1);
  });

  test('a create loses to the same text of an earlier release', async (t) => {
    const { s3, store } = await start(t);
    s3.script = atFirst('put', (_, serve) => {
      s3.keep('main/f', Buffer.from('same'));
      return serve();
    });
    assert.equal(await store.create('f', 'same'), false);
  });

  test('a file stays on a server that ignores conditions', async (t) => {
    const { store, write, assertHolds } = await start(t, (asked, serve) =>
      serve({ ...asked, headers: {} }),
    );
    await write(small);
    assert.equal(await store.create('f', 'a'), false);
    await assert.rejects(write(Buffer.of(1)), FileExists);
    assertHolds(small);
  });

  test('a download that breaks off goes on, whether or not the server knows ranges', async (t) => {
    for (const hasRanges of [true, false]) {
      const { s3, store, asked } = await start(t, (one, serve) => {
        const answer = serve(hasRanges ? one : { ...one, headers: {} });
        return asked('get').length < 3 ? { ...answer, breaksAt: 100_000 } : answer;
      });
      s3.keep('main/f', large);
      assert.ok(large.equals(await buffer(store.read('f'))));
      assert.equal(asked('get').length, 3);
    }
  });

  test('a download never joins two versions of a file', async (t) => {
    const { s3, store } = await start(t);
    const replacing = (): Script =>
      atFirst('get', (_, serve) => {
        const answer = serve();
        s3.keep('main/f', Buffer.from('new text'));
        return { ...answer, breaksAt: 3 };
      });
    s3.keep('main/f', Buffer.from('old text'));
    s3.script = replacing();
    assert.equal(await store.readText('f'), 'new text');
    s3.script = replacing();
    await assert.rejects(buffer(store.read('f')), /main\/f: it was replaced while it was read/);
  });

  test('a download that always breaks off fails', async (t) => {
    const { s3, store } = await start(t, (_, serve) => ({ ...serve(), breaksAt: 1 }));
    s3.keep('main/f', small);
    await assert.rejects(buffer(store.read('f')), /main\/f: aborted/);
    await assert.rejects(store.readText('f'), /main\/f: aborted/);
  });

  test('403 means missing only if a listing lacks the file', async (t) => {
    for (const allowed of [/^main\//, /^main\/$/]) {
      const { s3, store, write, assertHolds } = await start(
        t,
        ({ operation, key, query }, serve) => {
          const isDenied =
            operation === 'list'
              ? !allowed.test(query.get('prefix') ?? '')
              : operation === 'uploads' || key === 'main/forbidden';
          const answer = serve();
          return isDenied || answer.status === 404 ? refusal(403, 'AccessDenied') : answer;
        },
      );
      s3.keep('main/forbidden', small);
      assert.equal(await store.readText('f'), undefined);
      await assert.rejects(store.readText('forbidden'), /403 AccessDenied/);
      assert.equal(await store.create('note', 'a'), true);
      await write(small);
      await store.removeUnfinished('f');
      assertHolds(small);
      s3.script = () => refusal(403, 'InvalidAccessKeyId');
      await assert.rejects(store.readText('none'), /403 InvalidAccessKeyId/);
      await assert.rejects(store.create('none', 'a'), /403 InvalidAccessKeyId/);
    }
  });

  test('every request that begins an object asks for encryption, and no other', async (t) => {
    const given = { 's3-sse': 'aws:kms:dsse', 's3-sse-kms-key-id': 'alias/k' };
    const { s3, store, write } = await start(t, undefined, {}, given);
    await store.create('note', 'a');
    await store.replace('note', 'b');
    await write(small, 'small');
    await write(large);
    await store.readText('note');
    const name = 'x-amz-server-side-encryption';
    for (const { operation, headers } of s3.asked) {
      const wanted = ['put', 'begin'].includes(operation) ? Object.values(given) : [];
      const sent = [headers[name], headers[`${name}-aws-kms-key-id`]].filter(Boolean);
      assert.deepEqual(sent, wanted, operation);
    }
  });

  test('parts ask for encryption too where a policy denies them otherwise', async (t) => {
    const demanding: Script = ({ operation, headers }, serve) =>
      operation === 'head' || 'x-amz-server-side-encryption' in headers
        ? serve()
        : refusal(403, 'AccessDenied');
    const { write, assertHolds, asked } = await start(t, demanding, {}, { 's3-sse': 'AES256' });
    await write(large);
    assertHolds(large);
    assert.equal(asked('part').length, 3, 'only the first part is sent twice');
  });

  test('listings of files and of unfinished uploads are read to their end', async (t) => {
    const { s3, store } = await start(t);
    for (const key of ['main/', 'main/a', 'main/b', 'other/c']) s3.keep(key, small);
    assert.deepEqual(
      (await store.list()).map(({ name }) => name),
      ['a', 'b'],
    );
    for (const key of ['main/a1', 'main/a2', 'main/b']) {
      s3.uploads.set(key, { key, headers: {}, parts: [] });
    }
    await store.removeUnfinished('a');
    assert.deepEqual([...s3.uploads.keys()], ['main/b']);
  });

  test('a missing file counts as removed, but not a missing bucket', async (t) => {
    const { s3, store } = await start(t, () => refusal(404, 'NoSuchKey'));
    await store.remove('f');
    s3.script = () => refusal(404, 'NoSuchBucket');
    await assert.rejects(store.remove('f'), /404 NoSuchBucket/);
    await assert.rejects(store.create('f', 'a'), /404 NoSuchBucket/);
  });

  test("another server's 404 points at the endpoint", async (t) => {
    for (const body of ['', '404 page not found', '<html><hr>Not Found</html>']) {
      const { store } = await start(t, () => ({ status: 404, body }));
      await assert.rejects(store.list(), /answers 404 .*\(the endpoint may be/, body);
    }
  });

  test("an answer from the wrong region names the bucket's", async (t) => {
    const headers = { 'x-amz-bucket-region': 'eu-west-1' };
    const { store } = await start(t, () => ({ ...refusal(301, 'PermanentRedirect'), headers }));
    await assert.rejects(store.list(), /301 PermanentRedirect .*--s3-region=eu-west-1/);
    await assert.rejects(store.create('f', 'a'), /answers 301 \(.*--s3-region=eu-west-1/);
  });
});
