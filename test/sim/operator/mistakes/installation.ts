/** The operator's whole controller on the model of Kubernetes, and the judge of every step. */
import { silentLog } from '../../../../src/base/log.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { conditionIn } from '../../../../src/operator/api/conditions.ts';
import type { EtcdClusterStatus } from '../../../../src/operator/api/etcd-cluster.ts';
import { parseStored } from '../../../../src/operator/kubernetes/cluster-caches.ts';
import { Controller } from '../../../../src/operator/kubernetes/controller.ts';
import { EventRecorder } from '../../../../src/operator/kubernetes-client/event-recorder.ts';
import { OperatorMetrics } from '../../../../src/operator/metrics.ts';
import { ManualClock, turns } from '../../../support/manual-clock.ts';
import { clusterOf, podSettings } from '../../../support/operator/operator-fixtures.ts';
import { World } from '../cluster-model.ts';
import { WorldMembers } from '../members.ts';
import { checkSafety } from '../rest.ts';
import { runHelperPods } from './helper-pods.ts';
import { Kubernetes, type Stored } from './kubernetes.ts';

const metrics = new OperatorMetrics({
  queueDepth: () => 0,
  isLeading: () => true,
});
const call = <T>(_: string, work: () => T) => Promise.resolve().then(work);

export class Installation {
  readonly world = new World(clusterOf({}), seededRandom(1));
  readonly api: Kubernetes;
  /** What the administrator has in a repository, and applies again when it is missing. */
  manifests: readonly Stored[];
  /** Further checks after every step. */
  readonly checks: (() => void)[] = [];
  #operator: { readonly clock: ManualClock; readonly abort: AbortController } | undefined;

  /** With `original`, this begins as its copy, which is quicker than living its history again. */
  constructor(from: Installation | readonly Stored[]) {
    const { world } = this;
    const original = from instanceof Installation ? from : undefined;
    this.api = new Kubernetes(world, original?.api);
    this.manifests = original?.manifests ?? (from as readonly Stored[]);
    if (original === undefined) return;
    const { members, leader, term, committed, isFormed, token, pods } = original.world;
    const { cluster, clusterId, recoveries } = original.world;
    Object.assign(
      world,
      structuredClone({ members, leader, term, committed, isFormed, token, pods, recoveries }),
    );
    Object.assign(world, { cluster, clusterId, auth: original.world.auth.copy() });
    world.clock.advance(original.world.clock.wallMs() - world.clock.wallMs());
    for (const used = original.world.nextId(); world.nextId() < used; );
    this.api.tick(0);
  }

  get status(): EtcdClusterStatus | undefined {
    return this.api.find('EtcdCluster', 'main')?.status as EtcdClusterStatus | undefined;
  }

  startOperator(): void {
    if (this.#operator !== undefined) return;
    const { world, api: client } = this;
    const [clock, abort] = [new ManualClock(world.clock.wallMs()), new AbortController()];
    const reach = { loginKind: 'password', isUnanswered: () => false } as const;
    const note = (text: string, fields?: Record<string, unknown>) =>
      void world.trace.push(`  ${text}: ${String(fields?.['error'])}`);
    const log = { ...silentLog, warn: note, error: note };
    // The controller passes its options on to the controller of backups.
    const backupOptions = { readReport: async () => client.data.streamReport() };
    const controller = new Controller({
      client,
      ...backupOptions,
      clock,
      log,
      metrics,
      namespaces: [],
      settings: { ...podSettings, operatorNamespace: 'operator' },
      events: new EventRecorder(client, 'model', clock, log),
      mayAct: () => !abort.signal.aborted,
      connect: (options) => new WorldMembers(world, { read: call, write: call }, reach, options),
    });
    void controller.run(abort.signal);
    this.#operator = { clock, abort };
  }

  stopOperator(): void {
    this.#operator?.abort.abort();
    this.#operator = undefined;
  }

  async step(ms = 10_000): Promise<void> {
    const { world, api } = this;
    const parsed = parseStored(api.find('EtcdCluster', 'main') ?? {});
    if (parsed.kind === 'cluster') world.cluster = parsed.cluster;
    world.store.compact();
    api.tick(ms);
    api.data.tick(runHelperPods(api));
    this.#operator?.clock.advance(ms);
    await turns(4);
    const { status: ready, reason, message } = conditionIn(this.status, 'Ready') ?? {};
    const writes = api.writes.splice(0).filter((write) => !write.startsWith('status'));
    world.trace.push(`${this.status?.phase} ${ready} ${reason}: ${message} [${writes.join(', ')}]`);
    checkSafety(world);
    for (const check of this.checks) check();
  }
}
