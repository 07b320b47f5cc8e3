import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import { clusterPhases, type EtcdCluster } from './api/etcd-cluster.ts';
import type { BackupSample } from './backup-samples.ts';
import { clusterMetrics } from './cluster-metrics.ts';

/** The values that gauges read when they are scraped. */
export type MetricsSource = {
  readonly queueDepth: () => number;
  readonly isLeading: () => boolean;
  readonly clusters?: () => readonly EtcdCluster[];
  /** One sample for each cluster that has backups configured. */
  readonly backups?: () => readonly BackupSample[];
};

/** The operator's own metrics. Members export theirs separately. */
export class OperatorMetrics {
  readonly #registry = new Registry();
  readonly #source: MetricsSource;
  readonly #passes: Counter<'outcome'>;
  readonly #passSeconds: Histogram;
  readonly #actions: Counter<'kind' | 'outcome'>;
  readonly #failovers: Counter<'namespace' | 'name' | 'evidence'>;
  readonly #failoverSeconds: Histogram;

  constructor(source: MetricsSource) {
    this.#source = source;
    const registers = [this.#registry];
    this.#passes = new Counter({
      name: 'etcd_ts_operator_passes_total',
      help: 'Reconcile passes, by outcome: act, wait, continue, fail or error.',
      labelNames: ['outcome'],
      registers,
    });
    this.#passSeconds = new Histogram({
      name: 'etcd_ts_operator_pass_seconds',
      help: 'How long one pass took, asking the members and executing actions included.',
      buckets: [0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30],
      registers,
    });
    this.#actions = new Counter({
      name: 'etcd_ts_operator_actions_total',
      help: 'Actions by kind and outcome: done, not-needed, too-early (etcd asks for a retry) or failed.',
      labelNames: ['kind', 'outcome'],
      registers,
    });
    this.#failovers = new Counter({
      name: 'etcd_ts_operator_failovers_total',
      help: 'Dead leaders whose survivors were asked to forget them, by the evidence.',
      labelNames: ['namespace', 'name', 'evidence'],
      registers,
    });
    this.#failoverSeconds = new Histogram({
      name: 'etcd_ts_operator_failover_seconds',
      help: 'From the first evidence of a dead leader to a survivor that follows a new one.',
      buckets: [0.005, 0.01, 0.02, 0.03, 0.05, 0.1, 0.2, 0.5, 1, 2, 5],
      registers,
    });
    this.#registerGauges(source);
  }

  pass(outcome: string, seconds: number): void {
    this.#passes.inc({ outcome });
    this.#passSeconds.observe(seconds);
  }

  action(kind: string, outcome: 'done' | 'not-needed' | 'too-early' | 'failed'): void {
    this.#actions.inc({ kind, outcome });
  }

  failover(namespace: string, name: string, evidence: string): void {
    this.#failovers.inc({ namespace, name, evidence });
  }

  failoverEnded(seconds: number): void {
    this.#failoverSeconds.observe(seconds);
  }

  /** If `only` names a cluster as `namespace/name`, the text has only that cluster's metrics. */
  async text(only?: string): Promise<string> {
    const all = this.#source.clusters?.() ?? [];
    if (only === undefined)
      return `${await this.#registry.metrics()}\n${await clusterMetrics(all)}`;
    return await clusterMetrics(
      all.filter(({ metadata }) => `${metadata.namespace}/${metadata.name}` === only),
    );
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  #registerGauges(source: MetricsSource): void {
    const registers = [this.#registry];
    new Gauge({
      name: 'etcd_ts_operator_queue_depth',
      help: 'Clusters that wait for a worker.',
      registers,
      collect() {
        this.set(source.queueDepth());
      },
    });
    new Gauge({
      name: 'etcd_ts_operator_clusters',
      help: 'EtcdClusters by the phase of their status.',
      labelNames: ['phase'],
      registers,
      collect() {
        const present = (source.clusters?.() ?? []).map(
          ({ status }) => status?.phase ?? 'Creating',
        );
        for (const phase of clusterPhases) {
          this.set({ phase }, present.filter((one) => one === phase).length);
        }
      },
    });
    this.#registerBackups(source);
    new Gauge({
      name: 'etcd_ts_operator_leading',
      help: '1 while this operator pod is the leader.',
      registers,
      collect() {
        this.set(source.isLeading() ? 1 : 0);
      },
    });
  }

  #registerBackups({ backups = () => [] }: MetricsSource): void {
    const registers = [this.#registry];
    new Gauge({
      name: 'etcd_ts_operator_backup_ready',
      help: '1 while the newest backup of a cluster with backups succeeded, else 0.',
      labelNames: ['namespace', 'name'],
      registers,
      collect() {
        this.reset();
        for (const { namespace, name, isReady } of backups()) {
          this.set({ namespace, name }, isReady ? 1 : 0);
        }
      },
    });
    new Gauge({
      name: 'etcd_ts_operator_backup_age_seconds',
      help: "Age of a cluster's last good backup, by kind: successful, and verified.",
      labelNames: ['namespace', 'name', 'kind'],
      registers,
      collect() {
        this.reset();
        for (const { namespace, name, ...ages } of backups()) {
          const { successfulAgeSeconds: successful, verifiedAgeSeconds: verified } = ages;
          for (const [kind, age] of Object.entries({ successful, verified })) {
            if (age !== undefined) this.set({ namespace, name, kind }, age);
          }
        }
      },
    });
  }
}
