/**
 * Real etcd 3.5, 3.6 and 3.7 in Helm releases that behave as the known charts do are taken over and
 * given back, while clients that know only the old names and credentials lose nothing.
 */

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { before, describe, type TestContext, test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { parse } from 'yaml';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import { apiVersion, type EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { hasStaticBusybox } from '../../run/tools.ts';
import {
  type OldInstallation,
  type OldOptions,
  objectsOf,
  oldInstallation,
} from '../../support/operator/old-installations.ts';
import { missingPeers, type PeerProgram, peerProgram } from '../../support/processes/peers.ts';
import {
  api,
  applyManifest,
  command,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  missingLoader,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import { OldClients } from '../old-etcd/old-clients.ts';

const skip =
  missingLoader ||
  missingPeers('etcd-3.5', 'etcd-3.6', 'etcd', 'etcdctl') ||
  (!hasStaticBusybox() && 'needs a statically linked busybox: the package busybox-static');

/** One wait spans three joins and three removals. On kind with two cores, a join can take 80 s. */
const moveLimitMs = 600_000;

async function prepare(): Promise<void> {
  for (const program of ['etcd-3.5', 'etcd-3.6', 'etcd'] as const) {
    await command(
      'test/e2e/old-etcd/image.sh',
      `localhost/old:${program}`,
      peerProgram(program),
      peerProgram('etcdctl'),
    );
  }
  await installOperator();
  await command(
    'helm',
    'upgrade',
    '-n',
    operatorNamespace,
    'etcd-operator',
    'charts/etcd-operator',
    '--reuse-values',
    '--set=rbac.takeover=true',
  );
}

async function preStop(t: TestContext): Promise<void> {
  const old = await install(t, 'preStop', 3, 'etcd-3.5');
  await old.takeOver();
  await old.helm('upgrade', 'old', old.chart);
  const [, remedy = ''] = await old.says(/helm has scaled StatefulSet old to 3.*: (kubectl [^"]*)/);
  t.diagnostic(`after helm upgrade: ${await old.clients.check()}`);
  assert.match(await old.kubectl('get', 'pod', 'old-0'), /SchedulingGated/);
  await command('sh', '-c', remedy);
  await old.giveBack();
}

async function hookJob(t: TestContext): Promise<void> {
  const old = await install(t, 'hookJob', 1, 'etcd-3.5');
  await makeClaim(old.namespace, 'backups');
  await old.takeOver({ backup: { destination: { pvc: { claimName: 'backups' } } } });
  assert.match(await old.kubectl('get', 'etcdbackup', 'new-before-takeover'), /Completed.*true/);
  await assert.rejects(old.helm('upgrade', 'old', old.chart, '--timeout=5s'), /pre-upgrade/);
  await old.says(/has tried to run Job old-pre-upgrade/);
  await old.kubectl('delete', 'etcdcluster', 'new');
  await old.isBack();
}

async function kamaji(t: TestContext): Promise<void> {
  const old = await install(t, 'kamaji', 3, 'etcd-3.6');
  await makeClaim(old.namespace, 'backups');
  await old.takeOver({ backup: { destination: { pvc: { claimName: 'backups' } } } });
  await old.kubectl(
    'patch',
    'etcdcluster',
    'new',
    '--subresource=status',
    '--type=merge',
    '-p={"status":null}',
  );
  await old.reaches('Held', 'ClusterReady');
  const pods = () =>
    old.kubectl('get', 'pods', '-l=etcd-ts.dev/member', '-o=jsonpath={.items[*].metadata.uid}');
  const running = await pods();
  await old.kubectl('delete', 'etcdcluster', 'new', '--cascade=foreground', '--wait=false');
  await old.says(/"memberCount":5/);
  assert.equal(await pods(), running);
  await until('the deletion', async () => (await old.status()) === undefined, moveLimitMs);
  await old.isBack();
}

async function official(t: TestContext): Promise<void> {
  const old = await install(t, 'official', 3, 'etcd');
  await Promise.all([
    old.takeOver(),
    old.says(/"memberCount":5/).then(() => old.helm('uninstall', 'old')),
  ]);
  await command(
    'sh',
    '-ec',
    (await old.status())?.takeover?.whatNext.slice(-2).join('\n') ?? 'false',
  );
  await old.reaches('Finished', 'ClusterReady');
  assert.doesNotMatch(await old.kubectl('get', 'pods', '-o=json'), /hold-cluster-version/);
  t.diagnostic(`finished: ${await old.clients.check()}`);
  await old.remove();
}

async function install(
  t: TestContext,
  kind: OldOptions['kind'],
  replicas: number,
  program: PeerProgram,
): Promise<Release> {
  const options = {
    kind,
    replicas,
    namespace: `e2e-${kind.toLowerCase()}`,
    image: `localhost/old:${program}`,
  };
  await makeNamespace(options.namespace);
  const release = new Release(t, options);
  // Helm 3 overwrites what others have changed. Helm 4 does so only with this flag.
  const isLike3 = kind === 'preStop' && (await command('helm', 'version')).includes('"v4.');
  await release.helm(
    'install',
    'old',
    release.chart,
    '--wait',
    ...(isLike3 ? ['--server-side=false'] : []),
  );
  await release.clients.start();
  return release;
}

class Release {
  readonly chart = mkdtempSync(join(tmpdir(), 'old-chart-'));
  readonly namespace: string;
  readonly clients: OldClients;
  readonly #t: TestContext;
  readonly #size: number;
  #specs = '';

  constructor(t: TestContext, options: OldOptions) {
    const old = oldInstallation(options);
    const objects = [...objectsOf(old), ...(options.kind === 'hookJob' ? [expellingJob(old)] : [])];
    mkdirSync(join(this.chart, 'templates'));
    writeFileSync(join(this.chart, 'Chart.yaml'), '{apiVersion: v2, name: old, version: 1.0.0}');
    writeFileSync(
      join(this.chart, 'templates/all.yaml'),
      objects.map((one) => JSON.stringify(one)).join('\n---\n'),
    );
    this.namespace = options.namespace;
    this.clients = new OldClients(old);
    this.#t = t;
    this.#size = options.replicas;
    t.after(() => {
      this.clients.stop();
      rmSync(this.chart, { recursive: true });
    });
  }

  readonly helm = (...args: string[]) => command('helm', '-n', this.namespace, ...args);
  readonly kubectl = (...args: string[]) => kubectl('-n', this.namespace, ...args);

  async status(): Promise<EtcdClusterStatus | undefined> {
    const name = { namespace: this.namespace, name: 'new' };
    return (
      await api.get<KubernetesObject & { status?: EtcdClusterStatus }>(resources.etcdCluster, name)
    )?.status;
  }

  says(pattern: RegExp): Promise<RegExpExecArray> {
    const lines = async () => JSON.stringify((await this.status()) ?? {}).replaceAll('","', '"\n"');
    return until(`a status with ${pattern}`, async () => pattern.exec(await lines()) ?? false);
  }

  reaches(phase: string, reason: string) {
    const reached = async () => {
      const status = await this.status();
      return (
        status?.takeover?.phase === phase &&
        conditionIn(status, 'Ready')?.reason === reason &&
        status.takeover
      );
    };
    return until(`${phase}, ${reason}`, reached, moveLimitMs);
  }

  async takeOver(more?: object): Promise<void> {
    const versions = () =>
      this.kubectl(
        'get',
        'sts,svc,secret,pvc',
        '-o=jsonpath={.items[*].metadata.uid} {.items[*].metadata.generation} {.items[*].metadata.finalizers} {.items[*].metadata.labels}',
      );
    const untouched = await versions();
    this.#specs = await this.#oldSpecs();
    const spec = {
      size: this.#size,
      bootstrap: { adopt: { statefulSetRef: { name: 'old' }, ...more } },
    };
    // Without further fields the plugin creates it.
    if (more)
      await applyManifest({
        apiVersion,
        kind: 'EtcdCluster',
        metadata: { namespace: this.namespace, name: 'new' },
        spec,
      });
    const manifest = await command('bin/kubectl-etcd', 'adopt', '-n', this.namespace, 'new', 'old');
    const { whatNext } = await this.reaches('Planned', 'AwaitingConfirmation');
    assert.equal(await versions(), untouched);
    assert.equal((await this.status())?.ready, `${this.#size}/${this.#size}`);
    assert.match(manifest, /--quota-backend-bytes=/);
    await (more
      ? command('sh', '-ec', whatNext.join('\n'))
      : applyManifest(parse(manifest) as object));
    await this.reaches('Held', 'ClusterReady');
    this.#t.diagnostic(`there: ${await this.clients.check()}`);
    assert.doesNotMatch(await this.clients.run('etcdctl member list'), /old-/);
  }

  async giveBack(): Promise<void> {
    await command('sh', '-ec', (await this.status())?.takeover?.whatNext[1] ?? 'false');
    const { whatNext } = await this.reaches('GivenBack', 'GivenBack');
    await command('sh', '-ec', whatNext.join('\n'));
    await this.isBack();
  }

  async isBack(): Promise<void> {
    this.#t.diagnostic(`back: ${await this.clients.check()}`);
    assert.doesNotMatch(await this.clients.run('etcdctl member list'), /new-/);
    assert.equal(await this.#oldSpecs(), this.#specs);
    await this.kubectl(
      'exec',
      'old-0',
      '--',
      'sh',
      '-c',
      'cd /volume/before-takeover-* && [ -s member/snap/db ] && [ member/snap/db -ot done ]',
    );
    await until(
      'the new objects to go',
      async () =>
        (await this.kubectl('get', 'sts,svc,cm,pdb', '-l=etcd-ts.dev/cluster', '-o=name')) === '',
    );
    await this.helm('upgrade', 'old', this.chart);
    await this.remove();
  }

  async remove(): Promise<void> {
    this.clients.stop();
    await kubectl('delete', 'namespace', this.namespace, '--wait=false');
  }

  #oldSpecs(): Promise<string> {
    const fields =
      '{.items[*].spec} {.items[*].metadata.annotations} {.items[*].metadata.labels} {..finalizers}';
    return this.kubectl('get', 'sts/old', 'svc/old', 'svc/old-headless', `-o=jsonpath=${fields}`);
  }
}

function expellingJob({
  statefulSet,
  container: { name, image, env, securityContext },
}: OldInstallation): object {
  const annotations = {
    'helm.sh/hook': 'pre-upgrade',
    'helm.sh/hook-delete-policy': 'before-hook-creation,hook-succeeded',
  };
  const containers = [{ name, image, env, securityContext, args: ['expel'] }];
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name: 'old-pre-upgrade', annotations },
    spec: {
      template: {
        spec: { ...statefulSet.spec?.template.spec, containers, restartPolicy: 'Never' },
      },
    },
  };
}

// Most of a takeover is waiting, so two run at a time.
describe('takeovers', { skip, concurrency: 2 }, () => {
  before(prepare);
  test(
    'kamaji: three members of 3.6 with mutual TLS go there, lose their status, and a foreground deletion gives them back',
    kamaji,
  );
  test(
    'preStop: three members of 3.5 with JWTs go there, outlast an upgrade, and go back',
    preStop,
  );
  test(
    'hookJob: one member of 3.5 is backed up, goes there, its hook is blocked, and a deletion gives it back',
    hookJob,
  );
  test(
    'official: three members of 3.7 go there although their release is uninstalled midway',
    official,
  );
});
