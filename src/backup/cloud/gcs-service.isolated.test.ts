/** What the emulator cannot show. test/integration/backup/stores.test.ts has the rest. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { CRC32C } from '@google-cloud/storage';
import {
  type Answer,
  caFile,
  json,
  type Script,
  ScriptedCloud,
  serviceAccountKey,
  setSdkVariables,
  storeOf,
  type Texts,
} from '../../../test/support/network/scripted-cloud.ts';

const key = { ETCD_TS_GCS_CREDENTIALS: serviceAccountKey() };
const mib = 1024 * 1024;

function open({ origin }: ScriptedCloud, environment: Texts = key) {
  const flags = { 'gcs-endpoint': origin, 'gcs-cacert': caFile };
  return storeOf('gs://backups/main', flags, environment);
}

function refusal(code: number, reason: string): Answer {
  return json({ error: { code, message: 'No.', errors: [{ reason }] } }, code);
}

/** A bucket without objects, whose upload session answers by `session`. */
function uploading(session: Script): Script {
  return (asked) => {
    if (asked.method === 'GET') return refusal(404, 'notFound');
    if (asked.method !== 'POST') return session(asked);
    return json({}, 200, { location: `https://${asked.headers.host}/session?upload_id=hidden` });
  };
}

async function write(gcs: ScriptedCloud, body: Buffer): Promise<void> {
  const how = { bytes: body.length, about: {}, stop: new AbortController().signal };
  await (await open(gcs)).write('f', ReadableStream.from([body]), how);
}

async function plainServer(t: TestContext, serve: RequestListener): Promise<string> {
  const server = createServer(serve);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('a listing goes on after an empty page and a rate limit', async () => {
  const page = (names: readonly string[], nextPageToken?: string) =>
    json({ items: names.map((name) => ({ name: `main/${name}`, size: '1' })), nextPageToken });
  const answers = [page(['', 'a'], 't1'), page([], 't2'), refusal(429, 'rateLimitExceeded')];
  using gcs = await ScriptedCloud.start(() => answers.shift() ?? page(['b']));
  const files = await (await open(gcs)).list();
  assert.deepEqual(
    files.map(({ name }) => name),
    ['a', 'b'],
  );
  const tokens = gcs.asked.map(({ url }) => /pageToken=(\w+)/.exec(url)?.[1]);
  assert.deepEqual(tokens, [undefined, 't1', 't2', 't2']);
});

test('an upload goes on where the server has kept it, and ends with size and checksum', async () => {
  for (const body of [randomBytes(8 * mib), randomBytes(8 * mib + 1000)]) {
    let kept = Buffer.alloc(0);
    let isAnswered = false;
    using gcs = await ScriptedCloud.start(
      uploading(({ headers, body: chunk }) => {
        const [, from = '0', total] =
          /(?:(\d+)-\d+|\*)\/(.+)/.exec(`${headers['content-range']}`) ?? [];
        const end = Number(from) + 3 * mib;
        kept = Buffer.concat([
          kept,
          chunk.subarray(kept.length - Number(from), end - Number(from)),
        ]);
        if (!isAnswered) {
          isAnswered = true;
          return 'no answer';
        }
        if (total === `${kept.length}`) return json({});
        return { status: 308, headers: { range: `bytes=0-${kept.length - 1}` } };
      }),
    );
    await write(gcs, body);
    assert.ok(kept.equals(body));
    const checksum = new CRC32C();
    checksum.update(body);
    assert.equal(gcs.asked.at(-1)?.headers['x-goog-hash'], `crc32c=${checksum.toString()}`);
    assert.match(`${gcs.asked[1]?.url}`, /ifGenerationMatch=0/);
  }
});

test('a name that is taken during an upload is reported as taken', async () => {
  using gcs = await ScriptedCloud.start(
    uploading(() => {
      gcs.script = () => json({ metadata: { 'write-id': 'another' } });
      return refusal(412, 'conditionNotMet');
    }),
  );
  await assert.rejects(write(gcs, Buffer.of(1)), { name: 'FileExists' });
});

test('an upload that makes no progress fails and is cancelled', async () => {
  using gcs = await ScriptedCloud.start(uploading(() => ({ status: 308 })));
  await assert.rejects(write(gcs, Buffer.alloc(8 * mib)), /has kept 0 of the 8388608 bytes/);
  assert.equal(gcs.asked.at(-1)?.method, 'DELETE');
});

test("another server's 404 points at the endpoint", async () => {
  using other = await ScriptedCloud.start(() => ({ status: 404, body: '404 page not found' }));
  await assert.rejects((await open(other)).list(), /answers 404 .*the endpoint/);
});

test('a refusal is one line with its cause and remedy, and is not sent again', async () => {
  const cases = [
    ['forbidden', /roles\/storage\.objectUser/],
    ['retentionPolicyNotMet', /needs Object Versioning/],
  ] as const;
  for (const [reason, remedy] of cases) {
    using gcs = await ScriptedCloud.start(() => refusal(403, reason));
    const store = await open(gcs);
    const line = `^gs://backups/main/f: Cloud Storage answers 403 ${reason} No. .*${remedy.source}`;
    const message = new RegExp(line);
    await assert.rejects(store.remove('f'), { message });
    await assert.rejects(store.readText('f'), { message });
    await assert.rejects(store.create('f', 'a'), { message });
    await assert.rejects(store.replace('f', 'a'), { message });
    assert.equal(gcs.asked.length, 4);
  }
});

test("a pod's identity comes from the metadata server", async (t) => {
  const metadata = await plainServer(t, ({ url = '' }, response) => {
    const isToken = url.includes('/service-accounts/default/token');
    response.writeHead(isToken ? 200 : 404, { 'metadata-flavor': 'Google' });
    response.end(JSON.stringify({ access_token: 'granted', expires_in: 3600 }));
  });
  setSdkVariables({ GCE_METADATA_HOST: metadata, METADATA_SERVER_DETECTION: 'assume-present' });
  using gcs = await ScriptedCloud.start(() => json({}));
  await (await open(gcs, {})).list();
  assert.equal(gcs.asked[0]?.headers.authorization, 'Bearer granted');
});

test('without credentials nothing is sent, and the error says what to set', async () => {
  setSdkVariables();
  using gcs = await ScriptedCloud.start(() => json({}));
  const message = /^gs:.*: cannot log in to Google Cloud: .*set GOOGLE_APPLICATION_CREDENTIALS.*$/;
  await assert.rejects((await open(gcs, {})).list(), { message });
  assert.deepEqual(gcs.asked, []);
});

test('a token never goes to plain HTTP', async (t) => {
  const sent: unknown[] = [];
  const host = await plainServer(t, ({ headers }, response) => {
    sent.push(headers.authorization);
    response.writeHead(200, { 'content-type': 'application/json' }).end('{}');
  });
  await (await storeOf('gs://backups', { 'gcs-endpoint': `http://${host}` }, key)).list();
  assert.deepEqual(sent, [undefined]);
});

test('bad settings are refused with their cause, and no error shows a key', async () => {
  const endpoint = { 'gcs-endpoint': 'https://127.0.0.1:1' };
  for (const text of ['hidden', '{"type":"external_account","token_url":"hidden"}', 'null']) {
    const refused = storeOf('gs://backups', endpoint, { ETCD_TS_GCS_CREDENTIALS: text });
    await assert.rejects(refused, /^(?!.*hidden).*is not the JSON key of a service account/);
  }
  await assert.rejects(storeOf('gs://a%2Fb', endpoint, key), /not the name of a Cloud Storage/);
  const emulator = { ...key, STORAGE_EMULATOR_HOST: 'http://127.0.0.1:2' };
  await assert.rejects(storeOf('gs://backups', endpoint, emulator), /give either/);
  const deep = { 'gcs-endpoint': 'https://127.0.0.1:1/backups' };
  await assert.rejects(storeOf('gs://backups', deep, key), /takes no path/);
});

test('a small file whose session is lost is sent again, with its condition', async () => {
  const answers = [refusal(410, 'backendError'), json({}), refusal(410, 'backendError'), json({})];
  using gcs = await ScriptedCloud.start(uploading(() => answers.shift() ?? 'no answer'));
  const store = await open(gcs);
  assert.ok(await store.create('f', 'a'));
  await store.replace('f', 'b');
  const sessions = gcs.asked.filter(({ method }) => method === 'POST');
  assert.deepEqual(
    sessions.map(({ url }) => url.includes('ifGenerationMatch=0')),
    [true, true, false, false],
  );
});
