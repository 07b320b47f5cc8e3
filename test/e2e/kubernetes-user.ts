/** A user of a hosted API server: it creates ConfigMaps one after another, and runs an informer. */
import { setTimeout as sleep } from 'node:timers/promises';
import { KubeConfig, makeInformer, type V1ConfigMap } from '@kubernetes/client-node';
import { KubernetesClient } from '../../src/operator/kubernetes-client/kubernetes-client.ts';
import { matching, resources } from '../../src/operator/kubernetes-client/resources.ts';

/** The resourceVersion of each ConfigMap by its name. etcd has it as the key's mod revision. */
export type Versions = ReadonlyMap<string, number>;

const namespace = 'default';
const PAUSE_MS = 200;

export class KubernetesUser {
  readonly acknowledged = new Map<string, number>();
  /** The errors of the writes that were not acknowledged. */
  readonly failures: string[] = [];
  readonly #config = new KubeConfig();
  readonly #api = new KubernetesClient(this.#config);
  readonly #informer = makeInformer<V1ConfigMap>(
    this.#config,
    `/api/v1/namespaces/${namespace}/configmaps`,
    async () => {
      const { items, resourceVersion } = await this.#list();
      this.informerLists += 1;
      return { items: [...items], metadata: { resourceVersion } };
    },
  );
  informerLists = 0;
  isWriting = false;
  #writing = Promise.resolve();
  #isInforming = true;
  #acknowledgedMs = 0;
  #longestGapMs = 0;

  connect(server: string, token: string): void {
    // The API server's own certificate is not under test.
    const cluster = { name: 'hosted', server, skipTLSVerify: true };
    this.#config.loadFromClusterAndUser(cluster, { name: 'admin', token });
  }

  async start(): Promise<void> {
    // After an error the informer resumes at its resourceVersion, unless that has expired.
    this.#informer.on('error', () => {
      setTimeout(() => void (this.#isInforming && this.#informer.start()), 1_000);
    });
    await this.#informer.start();
    this.isWriting = true;
    this.#writing = this.#write();
  }

  stopWriting(): Promise<void> {
    this.isWriting = false;
    return this.#writing;
  }

  async stop(): Promise<void> {
    this.#isInforming = false;
    await Promise.all([this.stopWriting(), this.#informer.stop()]);
  }

  /** Creates or changes a ConfigMap, and returns its resourceVersion. */
  async put(name: string, value: string): Promise<number> {
    return versionOf(await this.#api.apply(resources.configMap, configMap(name, value)));
  }

  async delete(name: string): Promise<void> {
    const at = { namespace, name };
    const uid = (await this.#api.get(resources.configMap, at))?.metadata?.uid ?? '';
    await this.#api.delete(resources.configMap, at, { uid });
  }

  async listed(): Promise<Versions> {
    return versionsOf((await this.#list()).items);
  }

  informed(): Versions {
    return versionsOf(this.#informer.list());
  }

  informedValue(name: string): string | undefined {
    return this.#informer.get(name, namespace)?.data?.['value'];
  }

  takeLongestGapMs(): number {
    const longestMs = this.#longestGapMs;
    this.#longestGapMs = 0;
    return Math.round(longestMs);
  }

  #list() {
    return this.#api.list<V1ConfigMap>(resources.configMap, namespace, matching({}));
  }

  /** Each name is tried once, so a write that failed and still took effect overwrites nothing. */
  async #write(): Promise<void> {
    this.#acknowledgedMs = performance.now();
    for (let count = 0; this.isWriting; count += 1) {
      const name = `written-${count}`;
      try {
        const created = await this.#api.create(resources.configMap, configMap(name, name));
        this.acknowledged.set(name, versionOf(created));
        const nowMs = performance.now();
        this.#longestGapMs = Math.max(this.#longestGapMs, nowMs - this.#acknowledgedMs);
        this.#acknowledgedMs = nowMs;
      } catch (error) {
        this.failures.push(String(error));
      }
      await sleep(PAUSE_MS);
    }
  }
}

function configMap(name: string, value: string): V1ConfigMap {
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata: { namespace, name }, data: { value } };
}

function versionOf({ metadata }: V1ConfigMap): number {
  return Number(metadata?.resourceVersion);
}

function versionsOf(objects: readonly V1ConfigMap[]): Versions {
  return new Map(objects.map((one) => [one.metadata?.name ?? '', versionOf(one)]));
}
