/**
 * Logins at a token service, from the bundle, behind a proxy that inspects TLS: only the
 * proxy leads to the cloud's address, and only the given CA vouches for it.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import { cloudVariables } from '../../support/network/cloud-variables.ts';
import { startConnectProxy } from '../../support/network/connect-proxy.ts';
import {
  type Answer,
  type Asked,
  caFile,
  certificateFolder,
  emptyBuckets,
  json,
  ScriptedCloud,
  type Texts,
} from '../../support/network/scripted-cloud.ts';
import { installBundle } from '../../support/processes/installed-bundle.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';

const program = installBundle(repositoryRoot);
const origin = 'https://cloud.test';
const ca = readFileSync(caFile, 'utf8');
const never = '2099-01-01T00:00:00Z';

function fileWith(name: string, text: string): string {
  writeFileSync(join(certificateFolder, name), text);
  return join(certificateFolder, name);
}

function list(args: readonly string[], variables: Texts) {
  const guard = join(repositoryRoot, 'test/support/network/loopback-only.ts');
  const own = {
    PATH: process.env['PATH'],
    HOME: certificateFolder,
    NODE_OPTIONS: `--import=${guard}`,
  };
  const env = { ...own, ...cloudVariables, ...variables };
  return promisify(execFile)(program, ['backup', 'list', ...args], { env });
}

/** The token services and the empty buckets of all three clouds. */
function answer(asked: Asked): Answer {
  const { url, body } = asked;
  if (url.includes('list-type=2'))
    return { status: 200, body: '<ListBucketResult><Name>backups</Name></ListBucketResult>' };
  if (url.includes('/backups')) return emptyBuckets(asked);
  const action = 'AssumeRoleWithWebIdentity';
  if (body.includes(action)) {
    const keys = '<AccessKeyId>granted</AccessKeyId><SecretAccessKey>a</SecretAccessKey>';
    const result = `<${action}Result><Credentials>${keys}</Credentials></${action}Result>`;
    return { status: 200, body: `<${action}Response>${result}</${action}Response>` };
  }
  if (url.endsWith(':generateAccessToken'))
    return json({ accessToken: 'granted', expireTime: never });
  if (asked.method === 'POST') return json({ access_token: 'granted', expires_in: 3600 });
  const at = `${origin}/tenant`;
  return json({
    issuer: `${at}/v2.0`,
    token_endpoint: `${at}/token`,
    jwks_uri: `${at}/keys`,
    authorization_endpoint: `${at}/authorize`,
  });
}

const token = fileWith('token', 'projected');
const federated = {
  type: 'external_account',
  audience: 'pool',
  subject_token_type: 'urn:ietf:params:oauth:token-type:jwt',
  token_url: `${origin}/token`,
  credential_source: { file: token },
};
const impersonated = {
  type: 'impersonated_service_account',
  source_credentials: federated,
  service_account_impersonation_url: `${origin}/v1/saver:generateAccessToken`,
};
const google = (credentials: { readonly type: string }) => ({
  GOOGLE_APPLICATION_CREDENTIALS: fileWith(credentials.type, JSON.stringify(credentials)),
});
const entra = { AZURE_TENANT_ID: 'tenant', AZURE_CLIENT_ID: 'a', AZURE_AUTHORITY_HOST: origin };
const places = {
  S3: [`--s3-endpoint=${origin}`, 's3://backups/'],
  AZURE: [`--azure-endpoint=${origin}/etcd`, 'azblob://backups/'],
  GCS: [`--gcs-endpoint=${origin}`, 'gs://backups/'],
};
const logins: readonly (readonly [string, keyof typeof places, Texts])[] = [
  [
    "Amazon's web identity",
    'S3',
    {
      AWS_ACCESS_KEY_ID: '',
      AWS_ROLE_ARN: 'arn:aws:iam::1:role/saver',
      AWS_WEB_IDENTITY_TOKEN_FILE: token,
      AWS_ENDPOINT_URL_STS: origin,
    },
  ],
  ["Azure's service principal", 'AZURE', { ...entra, AZURE_CLIENT_SECRET: 'a' }],
  [
    "Azure's workload identity",
    'AZURE',
    {
      ...entra,
      AZURE_TOKEN_CREDENTIALS: 'WorkloadIdentityCredential',
      AZURE_FEDERATED_TOKEN_FILE: token,
    },
  ],
  ["Google's federation", 'GCS', google(federated)],
  ["Google's impersonation", 'GCS', google(impersonated)],
];

for (const [name, kind, variables] of logins) {
  test(`${name} takes the proxy and its CA, and sends nothing without that CA`, async () => {
    using cloud = await ScriptedCloud.start(answer);
    using proxy = await startConnectProxy(new URL(cloud.origin));
    await assert.rejects(list(places[kind], { ...variables, HTTPS_PROXY: proxy.url }));
    assert.equal(cloud.asked.length, 0);
    for (const route of [
      { HTTPS_PROXY: proxy.url },
      { https_proxy: new URL(proxy.url).host },
    ] as Texts[]) {
      await list(places[kind], { ...variables, ...route, [`ETCD_TS_${kind}_CA`]: ca });
      assert.match(`${cloud.asked.splice(0).at(-1)?.headers.authorization}`, /granted/);
    }
  });
}

test("a Secret's CA adds to the usual ones on S3, and a file replaces them", async () => {
  using cloud = await ScriptedCloud.start(answer);
  const { file } = new CertificateAuthority(mkdtempSync(join(certificateFolder, 'other-')));
  const place = [`--s3-endpoint=${cloud.origin}`, 's3://backups/'];
  const usual = { NODE_EXTRA_CA_CERTS: caFile };
  await list(place, { ...usual, ETCD_TS_S3_CA: readFileSync(file, 'utf8') });
  await assert.rejects(list([...place, `--s3-cacert=${file}`], usual), /certificate/);
});

test('a missing region names its settings', async () => {
  // Only the SDK reads this endpoint, so it brings no default region.
  const config = fileWith('config', '[default]\nendpoint_url = http://127.0.0.1:1\n');
  await assert.rejects(
    list(['s3://backups/'], { AWS_CONFIG_FILE: config }),
    /--s3-region.*s3\.region/,
  );
});
