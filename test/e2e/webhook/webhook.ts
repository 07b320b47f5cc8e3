/**
 * A mutating webhook that does to a namespace's pods what platforms and meshes do: it adds a
 * toleration and an ordinary sidecar, and changes the requests. It runs in a pod of our image.
 */
import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import { applyManifest, image, kubectl, until } from '../kubernetes.ts';

export const addedTaint = 'example.com/platform';
export const addedRequests = { cpu: '60m', memory: '200Mi' };

const securityContext = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  runAsNonRoot: true,
  runAsUser: 65_532,
  seccompProfile: { type: 'RuntimeDefault' },
};
const endsOnSignal = "process.on('SIGTERM', () => process.exit(0));";
const idle = ['node', '-e', `${endsOnSignal} setInterval(() => {}, 60_000);`];
const patch = [
  { op: 'add', path: '/spec/tolerations/-', value: { key: addedTaint, operator: 'Exists' } },
  { op: 'add', path: '/spec/containers/0/resources/requests', value: addedRequests },
  // Linkerd puts its proxy first.
  {
    op: 'add',
    path: '/spec/containers/0',
    value: { name: 'proxy', image, command: idle, securityContext },
  },
];

const server = `${endsOnSignal}
const { cert, key, patch } = process.env;
require('node:https').createServer({ cert, key }, async (incoming, outgoing) => {
  const { apiVersion, kind, request } = await require('node:stream/consumers').json(incoming);
  const response = { uid: request.uid, allowed: true, patchType: 'JSONPatch', patch };
  outgoing.setHeader('content-type', 'application/json');
  outgoing.end(JSON.stringify({ apiVersion, kind, response }));
}).listen(8443);
`;

/** Resolves once pods are changed. The MutatingWebhookConfiguration has the namespace's name. */
export async function installWebhook(namespace: string): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'webhook-'));
  const name = 'webhook';
  const authority = new CertificateAuthority(folder.path);
  const files = authority.issue(name, name, [`${name}.${namespace}.svc`]);
  const env = [
    { name: 'cert', value: readFileSync(files.cert, 'utf8') },
    { name: 'key', value: readFileSync(files.key, 'utf8') },
    { name: 'patch', value: btoa(JSON.stringify(patch)) },
  ];
  const metadata = { namespace, name, labels: { app: name } };
  const spec = {
    containers: [{ name, image, command: ['node', '-e', server], env, securityContext }],
  };
  const service = { selector: metadata.labels, ports: [{ port: 443, targetPort: 8443 }] };
  await applyManifest({ apiVersion: 'v1', kind: 'Service', metadata, spec: service });
  // A new namespace gets its service account a moment later.
  await until('the pod of the webhook', () =>
    applyManifest({ apiVersion: 'v1', kind: 'Pod', metadata, spec }).then(() => true),
  );
  await applyManifest({
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'MutatingWebhookConfiguration',
    metadata: { name: namespace },
    webhooks: [
      {
        name: 'platform.example.com',
        admissionReviewVersions: ['v1'],
        sideEffects: 'None',
        clientConfig: {
          service: { namespace, name },
          caBundle: readFileSync(authority.file, 'base64'),
        },
        namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
        rules: [
          { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] },
        ],
      },
    ],
  });
  const trial = [
    'run',
    'trial',
    '-n',
    namespace,
    `--image=${image}`,
    '--dry-run=server',
    '-o=json',
  ];
  await until('the webhook changes pods', async () =>
    (await kubectl(...trial, `--overrides=${JSON.stringify({ spec })}`)).includes(addedTaint),
  );
}
