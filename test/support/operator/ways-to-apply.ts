/** A real API server with our CRDs, and the ways in which kubectl and Helm send it a manifest. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { repositoryRoot } from '../processes/peers.ts';
import { until } from '../until.ts';
import { labProgram, startLoneApiServer } from './lone-api-server.ts';

/** The manifest, which is also the only template of a chart. */
export const file = 'chart/templates/object.yaml';

/** `flags` are those that tell `kubectl etcd diff` of this way. */
export const ways = {
  clientSide: { apply: `kubectl apply -f ${file}`, flags: '' },
  serverSide: { apply: `kubectl apply --server-side -f ${file}`, flags: '--server-side' },
  helm: { apply: 'helm upgrade --install NAME chart', flags: '' },
  helmNamed: {
    apply: 'helm upgrade --install NAME chart',
    flags: '--server-side --field-manager=helm',
  },
  /** As Helm 3 does it. */
  helmPatching: { apply: 'helm upgrade --install --server-side=false NAME chart', flags: '' },
};

/** `run` executes a line in `cwd`, with kubectl, Helm and the plugin on its path. */
export async function startApplying() {
  await using stack = new AsyncDisposableStack();
  const cwd = mkdtempSync(join(tmpdir(), 'apply-'));
  stack.defer(() => rmSync(cwd, { recursive: true }));
  const env = {
    ...process.env,
    PATH: [join(repositoryRoot, 'bin'), labProgram('.'), process.env['PATH']].join(':'),
    KUBECONFIG: join(cwd, 'config'),
    KUBECACHEDIR: cwd,
    HELM_CACHE_HOME: cwd,
  };
  const run = (line: string) => execFileSync('bash', ['-ec', line], { cwd, env, stdio: 'pipe' });
  const server = stack.use(await startLoneApiServer());
  const { url, caFile, token } = server;
  const config = {
    'current-context': 'c',
    clusters: [{ name: 'c', cluster: { server: url, 'certificate-authority': caFile } }],
    users: [{ name: 'c', user: { token } }],
    contexts: [{ name: 'c', context: { cluster: 'c', user: 'c', namespace: 'default' } }],
  };
  writeFileSync(env.KUBECONFIG, JSON.stringify(config));
  mkdirSync(join(cwd, 'chart/templates'), { recursive: true });
  writeFileSync(join(cwd, 'chart/Chart.yaml'), '{apiVersion: v2, name: db, version: 1.0.0}');
  run(`for file in '${repositoryRoot}'/crds/etcd-ts*; do kubectl create -f "$file"; done`);
  await until('the CRDs', () => run('kubectl wait crd --all --for=condition=Established'));
  const running = stack.move();
  return { server, cwd, env, run, stop: () => running.disposeAsync() };
}
