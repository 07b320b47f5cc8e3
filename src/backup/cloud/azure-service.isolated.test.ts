/** What Azurite cannot show. test/integration/backup/stores.test.ts has the rest. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setDefaultCACertificates } from 'node:tls';
import {
  type Answer,
  caFile,
  certificateFolder,
  json,
  ScriptedCloud,
  setSdkVariables,
  storeOf,
  type Texts,
} from '../../../test/support/network/scripted-cloud.ts';
import { FlagValues } from '../../command-line/flag-values.ts';
import { azureFlags, readAzureSettings } from './azure-settings.ts';

const key = { AZURE_STORAGE_ACCOUNT: 'etcd', AZURE_STORAGE_KEY: 'a2V5' };
const xml = { 'content-type': 'application/xml' };

function open({ origin }: ScriptedCloud, environment: Texts = key) {
  const flags = { 'azure-endpoint': `${origin}/etcd`, 'azure-cacert': caFile };
  return storeOf('azblob://backups/main', flags, environment);
}

function refusal(status: number, code: string): Answer {
  const body = `<Error><Code>${code}</Code><Message>No.\nRequestId:1</Message></Error>`;
  return { status, headers: { ...xml, 'x-ms-error-code': code }, body };
}

function page(names: readonly string[], next = ''): Answer {
  const properties = '<Last-Modified>Tue, 01 Dec 2026 00:00:00 GMT</Last-Modified>';
  const blobs = names.map(
    (name) => `<Blob><Name>main/${name}</Name><Properties>${properties}</Properties></Blob>`,
  );
  const fields = `<Blobs>${blobs.join('')}</Blobs><NextMarker>${next}</NextMarker>`;
  return { status: 200, headers: xml, body: `<EnumerationResults>${fields}</EnumerationResults>` };
}

test('a listing goes on after an empty page and a busy server', async () => {
  const answers = [page(['', 'a'], 'm1'), page([], 'm2'), refusal(503, 'ServerBusy'), page(['b'])];
  using azure = await ScriptedCloud.start(() => answers.shift() ?? 'no answer');
  const files = await (await open(azure)).list();
  assert.deepEqual(
    files.map(({ name }) => name),
    ['a', 'b'],
  );
  const markers = azure.asked.map(({ url }) => /marker=(\w+)/.exec(url)?.[1]);
  assert.deepEqual(markers, [undefined, 'm1', 'm2', 'm2']);
});

test("another server's 404 points at the endpoint", async () => {
  using other = await ScriptedCloud.start(() => ({ status: 404, body: '404 page not found' }));
  await assert.rejects((await open(other)).list(), /answers 404 .*the endpoint/);
});

test('a refusal is one line with its cause and remedy, and is not sent again', async () => {
  const cases = [
    [404, 'ContainerNotFound', /create the container/],
    [403, 'AuthorizationPermissionMismatch', /Storage Blob Data Contributor/],
    [409, 'BlobImmutableDueToPolicy', /versioning and soft delete/],
  ] as const;
  for (const [status, code, remedy] of cases) {
    using azure = await ScriptedCloud.start(() => refusal(status, code));
    const store = await open(azure);
    const line = `^azblob://backups/main/f: Azure answers ${status} ${code} .*${remedy.source}.*$`;
    const message = new RegExp(line);
    await assert.rejects(store.remove('f'), { message });
    await assert.rejects(store.readText('f'), { message });
    await assert.rejects(store.create('f', 'a'), { message });
    assert.equal(azure.asked.length, 3);
  }
});

test("a workload's token is exchanged only for storage's, whatever the endpoint asks", async () => {
  const tenant = '00000000-0000-0000-0000-000000000001';
  using entra = await ScriptedCloud.start(({ method }) => {
    if (method === 'POST') return json({ access_token: 'granted', expires_in: 3600 });
    const at = `${entra.origin}/${tenant}`;
    return json({
      issuer: `${at}/v2.0`,
      token_endpoint: `${at}/token`,
      jwks_uri: `${at}/keys`,
      authorization_endpoint: `${at}/authorize`,
    });
  });
  const challenge = `Bearer authorization_uri=${entra.origin}/${tenant} resource_id=https://vault.test`;
  const answers: Answer[] = [{ status: 401, headers: { 'www-authenticate': challenge } }];
  using azure = await ScriptedCloud.start(() => answers.shift() ?? page([]));
  const tokenFile = join(certificateFolder, 'token');
  writeFileSync(tokenFile, 'projected');
  // Azure's webhook sets all but the first, which leaves the machine's identity out.
  const variables = {
    AZURE_TOKEN_CREDENTIALS: 'WorkloadIdentityCredential',
    AZURE_TENANT_ID: tenant,
    AZURE_CLIENT_ID: 'client',
    AZURE_FEDERATED_TOKEN_FILE: tokenFile,
    AZURE_AUTHORITY_HOST: `${entra.origin}/`,
  };
  setSdkVariables(variables);
  setDefaultCACertificates([readFileSync(caFile, 'utf8')]);
  await (await open(azure, variables)).list();
  assert.match(`${entra.asked.at(-1)?.body.toString()}`, /client_assertion=projected/);
  for (const { body } of entra.asked) assert.doesNotMatch(body.toString(), /vault/);
  assert.equal(azure.asked[1]?.headers.authorization, 'Bearer granted');
});

test('without credentials nothing is sent, and the error says what to set', async () => {
  setSdkVariables();
  using azure = await ScriptedCloud.start(() => page([]));
  const message = /^azblob:.*: cannot log in to Azure: .*set AZURE_STORAGE_KEY.*$/;
  await assert.rejects((await open(azure, {})).list(), { message });
  assert.deepEqual(azure.asked, []);
});

test('settings come from variables or a connection string, and no error shows a secret', () => {
  const place = { bucket: 'backups', prefix: '' };
  const read = (environment: Texts, at = place) => {
    const { endpoint, login } = readAzureSettings(at, new FlagValues(azureFlags), environment);
    return [endpoint, ...Object.values(login)].join(' ');
  };
  const connection = (text: string) => ({ AZURE_STORAGE_CONNECTION_STRING: text });
  const account = { AZURE_STORAGE_ACCOUNT: 'etcd' };
  const usual = 'https://etcd.blob.core.windows.net';
  assert.equal(read(account), `${usual} identity`);
  assert.equal(read({ ...account, AZURE_STORAGE_KEY: 'a2V5\n' }), `${usual} key etcd a2V5`);
  assert.equal(
    read({ ...account, AZURE_STORAGE_SAS_TOKEN: '?a=1&sig=x' }),
    `${usual} sas a=1&sig=x`,
  );
  assert.equal(
    read(connection('AccountName=etcd;AccountKey=a2V5eQ==;EndpointSuffix=core.chinacloudapi.cn')),
    'https://etcd.blob.core.chinacloudapi.cn key etcd a2V5eQ==',
  );
  assert.equal(
    read(connection(`BlobEndpoint=${usual}/;SharedAccessSignature=sig=x`)),
    `${usual} sas sig=x`,
  );
  const refused: readonly (readonly [Texts, RegExp])[] = [
    [{}, /give the storage account/],
    [{ AZURE_STORAGE_ACCOUNT: 'hidden.example/' }, /lower-case letters and digits/],
    [{ ...account, AZURE_STORAGE_KEY: 'hidden key' }, /not base64/],
    [{ ...account, AZURE_STORAGE_SAS_TOKEN: `${usual}/c?a=1&sig=hidden` }, /the query alone/],
    [connection('hidden'), /neither AccountKey nor/],
    [connection(`BlobEndpoint=${usual}?sig=hidden;AccountKey=a2V5`), /takes no query/],
  ];
  for (const [environment, cause] of refused) {
    assert.throws(() => read(environment), new RegExp(`^(?!.*hidden).*${cause.source}`));
  }
  assert.throws(() => read(key, { ...place, prefix: '../other/' }), /no dot before a slash/);
  assert.throws(() => read(key, { ...place, bucket: 'Backups' }), /name of an Azure container/);
});

test("a token never goes to plain HTTP, nor a key to another account's name", async () => {
  const plain = { 'azure-endpoint': 'http://127.0.0.1:1/etcd' };
  await assert.rejects(storeOf('azblob://backups', plain, {}), /only to an https:/);
  const other = { AZURE_STORAGE_CONNECTION_STRING: 'AccountName=other;AccountKey=a2V5' };
  const flags = { ...plain, 'azure-account': 'etcd' };
  await assert.rejects(
    storeOf('azblob://backups', flags, other),
    /for the account other, not etcd/,
  );
});
