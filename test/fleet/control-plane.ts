/** A real kube-apiserver with the chart installed, and a record of what the operator asks of it. */
import { closeSync, openSync, readSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KubeConfig, type KubernetesObject, type V1Deployment } from '@kubernetes/client-node';
import { systemClock } from '../../src/base/clock.ts';
import { consoleLog } from '../../src/base/log.ts';
import { Informer } from '../../src/operator/kubernetes-client/informers.ts';
import {
  hasStatus,
  KubernetesClient,
} from '../../src/operator/kubernetes-client/kubernetes-client.ts';
import type {
  ObjectCache,
  ObjectChange,
} from '../../src/operator/kubernetes-client/object-cache.ts';
import {
  type ObjectName,
  objectPath,
  type Resource,
  resources,
} from '../../src/operator/kubernetes-client/resources.ts';
import { WorkQueue } from '../../src/operator/kubernetes-client/work-queue.ts';
import { type LoneApiServer, startLoneApiServer } from '../support/operator/lone-api-server.ts';
import { repositoryRoot } from '../support/processes/peers.ts';

/** The chart's Deployment, account and Lease. */
export const operatorName = { namespace: 'etcd-system', name: 'etcd-operator' };

export const namespaces: Resource = {
  apiVersion: 'v1',
  kind: 'Namespace',
  plural: 'namespaces',
  isNamespaced: false,
};

/** One request of the operator. */
export type ApiRequest = ObjectName & {
  readonly verb: string;
  /** With its subresource, as in `pods/status`. */
  readonly resource: string;
};

type AuditEvent = {
  readonly verb: string;
  readonly objectRef?: Partial<ObjectName> & { resource: string; subresource?: string };
};

const times = { callMs: 120_000, watchSilenceMs: 3_600_000, watchMs: 3_600_000 };
const log = consoleLog('warn', process.stderr, 'fleet');

export class ControlPlane implements AsyncDisposable {
  readonly server: LoneApiServer;
  /** An administrator's client. */
  readonly client: KubernetesClient;
  readonly #auditFile: string;
  readonly #stopped = new AbortController();
  readonly #queues: WorkQueue[] = [];

  private constructor(server: LoneApiServer, auditFile: string) {
    this.server = server;
    this.#auditFile = auditFile;
    const config = new KubeConfig();
    config.loadFromString(this.#kubeconfig(server.token));
    this.client = new KubernetesClient(config, times, 'stand-in');
  }

  static async start(folder: string): Promise<ControlPlane> {
    const { namespace, name } = operatorName;
    const [policyFile, auditFile] = [join(folder, 'audit-policy.json'), join(folder, 'audit.log')];
    const policy = {
      apiVersion: 'audit.k8s.io/v1',
      kind: 'Policy',
      omitStages: ['RequestReceived'],
      rules: [{ level: 'Metadata', users: [`system:serviceaccount:${namespace}:${name}`] }],
    };
    writeFileSync(policyFile, JSON.stringify(policy));
    const server = await startLoneApiServer([
      '--authorization-mode=RBAC',
      '--service-cluster-ip-range=10.0.0.0/16',
      // These wait for controllers that have no stand-in.
      '--disable-admission-plugins=ServiceAccount,StorageObjectInUseProtection,TaintNodesByCondition',
      `--audit-policy-file=${policyFile}`,
      `--audit-log-path=${auditFile}`,
      '--audit-log-maxsize=10000',
    ]);
    server.shell(`kubectl create namespace ${namespace}
      helm template ${name} '${repositoryRoot}/charts/etcd-operator' --namespace ${namespace} |
        kubectl create --validate=false -f -
      kubectl wait --for=condition=Established crd --all --timeout=3m`);
    return new ControlPlane(server, auditFile);
  }

  /** The operator's container as the chart describes it, and a kubeconfig with its account. */
  async operator() {
    const { namespace, name } = operatorName;
    const deployment = await this.client.get<V1Deployment>(resources.deployment, operatorName);
    const container = deployment?.spec?.template.spec?.containers[0];
    if (container === undefined) throw new Error('the chart has no Deployment');
    const token = this.server.shell(`kubectl create token -n ${namespace} ${name} --duration=24h`);
    return { container, kubeconfig: this.#kubeconfig(token.trim()) };
  }

  /** Returns a function that lists the operator's requests from now until it is called. */
  record(): () => readonly ApiRequest[] {
    const size = (): number => statSync(this.#auditFile, { throwIfNoEntry: false })?.size ?? 0;
    const requests: ApiRequest[] = [];
    let at = size();
    return () => {
      const bytes = Buffer.alloc(size() - at);
      if (bytes.length === 0) return requests;
      const file = openSync(this.#auditFile, 'r');
      readSync(file, bytes, { position: at });
      closeSync(file);
      const whole = bytes.subarray(0, bytes.lastIndexOf('\n') + 1);
      at += whole.length;
      for (const line of whole.toString().split('\n')) {
        if (line.startsWith('{"kind"')) requests.push(requestOf(JSON.parse(line) as AuditEvent));
      }
      return requests;
    };
  }

  /** Keeps all objects of a kind in a cache. */
  follow<T extends KubernetesObject>(
    resource: Resource,
    onChange: (object: T, change: ObjectChange<T>) => void,
  ): ObjectCache<T> {
    const options = { resource, namespaces: [], labelSelector: '', isOptional: false } as const;
    const informer = new Informer<T>(
      { ...options, client: this.client, clock: systemClock, log },
      (change) => onChange((change.after ?? change.before) as T, change),
    );
    informer.start(this.#stopped.signal);
    return informer.cache;
  }

  /** A controller's queue. It works on one object of a namespace at a time, and retries. */
  queue(work: (name: ObjectName) => Promise<void>): (object: KubernetesObject) => void {
    const queue = new WorkQueue(
      { workersMax: 8, perNamespaceMax: 1, retryMs: { first: 250, longest: 2_000 } },
      systemClock,
      async (key) => {
        const [namespace = '', name = ''] = key.split('/');
        await work({ namespace, name });
        return undefined;
      },
      (key, error) => {
        if (!hasStatus(error, 404) && !hasStatus(error, 409)) log.warn('retrying', { key, error });
      },
    );
    this.#queues.push(queue);
    return ({ metadata }) => queue.add(`${metadata?.namespace}/${metadata?.name}`);
  }

  /** Removes a pod without a grace period, as a kubelet does once it has stopped. */
  async removePod(pod: KubernetesObject): Promise<void> {
    const options = { gracePeriodSeconds: 0, preconditions: { uid: pod.metadata?.uid } };
    const path = objectPath(resources.pod, nameOf(pod));
    const { code, text } = await this.server.send('DELETE', path, options);
    if (![200, 404, 409].includes(code)) throw new Error(text);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#queues.map((queue) => queue.close()));
    this.client.close();
    await this.server[Symbol.asyncDispose]();
  }

  #kubeconfig(token: string): string {
    const { url: server, caFile } = this.server;
    const context = { cluster: 'fleet', user: 'fleet', namespace: operatorName.namespace };
    return JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'fleet',
      clusters: [{ name: 'fleet', cluster: { server, 'certificate-authority': caFile } }],
      users: [{ name: 'fleet', user: { token } }],
      contexts: [{ name: 'fleet', context }],
    });
  }
}

export function nameOf({ metadata }: KubernetesObject): ObjectName {
  return { namespace: metadata?.namespace ?? '', name: metadata?.name ?? '' };
}

/** Renewals of the operator's Leases are left out: they do not depend on the clusters. */
export function writesIn(requests: readonly ApiRequest[]): readonly ApiRequest[] {
  return requests.filter(
    ({ verb, resource }) => !['get', 'list', 'watch'].includes(verb) && resource !== 'leases',
  );
}

/** The writes that do more than report. */
export function changesIn(requests: readonly ApiRequest[]): readonly ApiRequest[] {
  const reports = ['etcdclusters/status', 'events'];
  return writesIn(requests).filter(({ resource }) => !reports.includes(resource));
}

/** Such as `12 get secrets, 1 patch pods/status`. */
export function summaryOf(requests: readonly ApiRequest[]): string {
  const groups = Map.groupBy(requests, ({ verb, resource }) =>
    verb === 'list' || verb === 'watch' ? verb : `${verb} ${resource}`,
  );
  return [...groups].map(([what, { length }]) => `${length} ${what}`).join(', ') || 'none';
}

function requestOf({ verb, objectRef }: AuditEvent): ApiRequest {
  const { namespace = '', name = '', resource = '', subresource } = objectRef ?? {};
  return { verb, namespace, name, resource: subresource ? `${resource}/${subresource}` : resource };
}
