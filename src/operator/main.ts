import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { KubeConfig } from '@kubernetes/client-node';
import { systemClock } from '../base/clock.ts';
import { jsonLog, type Log } from '../base/log.ts';
import { messageOf } from '../base/text/error-text.ts';
import { etcdTsVersion } from '../version.ts';
import { backupSamples } from './backup-samples.ts';
import { type OperatorConfig, operatorUsage, parseOperatorConfig } from './config.ts';
import { type EndpointTable, serveEndpoints } from './http-endpoints.ts';
import { Controller, type ControllerOptions } from './kubernetes/controller.ts';
import { InstalledCrds } from './kubernetes/installed-crds.ts';
import { LeaderElection, leaderElectionTimes } from './kubernetes/leader-election.ts';
import { Leadership } from './kubernetes/leadership.ts';
import { hasStatus, KubernetesClient } from './kubernetes-client/kubernetes-client.ts';
import { type ObjectName, resources } from './kubernetes-client/resources.ts';
import { OperatorMetrics } from './metrics.ts';
import { operatorPage } from './page/operator-page.ts';
import { RecentEventRecorder } from './page/recent-events.ts';
import { withPassFields } from './pass-log.ts';
import { clusterDomainOf, kubectlAdvice, podAddresses } from './resources/pod-settings.ts';

const namespaceFile = '/var/run/secrets/kubernetes.io/serviceaccount/namespace';

const resolvFile = '/etc/resolv.conf';

/** The lease that elects one of several cluster-wide installations. */
const sharedLeaseName = 'etcd-ts-operator-all-namespaces';

/** How long the process may linger after everything has been closed. */
const EXIT_MS_MAX = 500;

/**
 * Runs the operator and resolves to its exit code: 0 after a signal or after yielding the Lease, 1
 * after losing the Lease or an error, and 2 for wrong flags.
 */
export async function runOperator(argv: readonly string[]): Promise<number> {
  const parsed = parseOperatorConfig(argv, process.env);
  if (parsed.kind === 'help') {
    process.stdout.write(operatorUsage);
    return 0;
  }
  if (parsed.kind === 'refused') {
    process.stderr.write(`etcd-ts operator: ${parsed.message}\n\n${operatorUsage}`);
    return 2;
  }
  const log = withPassFields(jsonLog(parsed.config.logLevel, process.stdout)).child('operator');
  const kubeConfig = loadKubeConfig(parsed.config.kubeconfig);
  if (typeof kubeConfig === 'string') {
    log.error(kubeConfig);
    return 1;
  }
  const stop = new AbortController();
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      log.info('stopping', { signal });
      stop.abort();
    });
  }
  const exitCode = await new Operator(parsed.config, kubeConfig, log).run(stop.signal);
  // A connection attempt to an address that is gone can hold the process for two minutes.
  setTimeout(() => process.exit(exitCode), EXIT_MS_MAX).unref();
  return exitCode;
}

/** Returns an error message if no Kubernetes cluster is configured. */
function loadKubeConfig(file: string): KubeConfig | string {
  const kubeConfig = new KubeConfig();
  try {
    if (file === '') kubeConfig.loadFromDefault();
    else kubeConfig.loadFromFile(file);
  } catch (error) {
    return `the kubeconfig cannot be read: ${messageOf(error)}`;
  }
  if (kubeConfig.getCurrentCluster() !== null) return kubeConfig;
  return 'no Kubernetes cluster is configured: set KUBECONFIG or run in a pod with a service account';
}

class Operator {
  readonly #config: OperatorConfig;
  readonly #log: Log;
  readonly #client: KubernetesClient;
  /**
   * A separate client for the Lease, so that a renewal never queues behind the reconcile passes'
   * handshakes.
   */
  readonly #leaseClient: KubernetesClient;
  readonly #identity = `${hostname()}_${randomUUID()}`;
  readonly #ownLease: ObjectName;
  /** Undefined until all leases are known. */
  #leadership: Leadership | undefined;
  readonly #controller: Controller;
  /**
   * The passive controller. It only watches the members, while this pod lacks the Lease. It is a
   * separate controller, so that the acting controller begins with fresh caches.
   */
  #passive: Controller | undefined;
  readonly #metrics: OperatorMetrics;
  readonly #events: RecentEventRecorder;
  readonly #crds: InstalledCrds;
  #isPassive = false;

  constructor(config: OperatorConfig, kubeConfig: KubeConfig, log: Log) {
    this.#config = config;
    this.#log = log;
    const client = new KubernetesClient(kubeConfig);
    this.#client = client;
    this.#leaseClient = new KubernetesClient(kubeConfig);
    const clock = systemClock;
    this.#ownLease = {
      namespace: config.leaderElectionNamespace || ownNamespace(kubeConfig),
      name: config.leaderElectionName,
    };
    this.#metrics = new OperatorMetrics({
      queueDepth: () => this.#controller.queueDepth,
      isLeading: () => this.#isLeading(),
      clusters: () => this.#controller.clusters,
      backups: () => backupSamples(this.#controller.clusters, clock.wallMs()),
    });
    const eventLog = log.child('operator/events');
    this.#events = new RecentEventRecorder(client, this.#identity, clock, eventLog);
    this.#crds = new InstalledCrds(client, log);
    const options: ControllerOptions = {
      client,
      namespaces: config.watchNamespaces,
      settings: {
        defaultImage: config.defaultImage,
        fastFailover: config.fastFailover,
        assignedUserIds: config.assignedUserIds,
        defaultRequests: config.defaultRequests,
        endpointSyncMs: config.endpointSyncMs,
        secretSyncMs: config.secretSyncMs,
        operatorNamespace: ownNamespace(kubeConfig),
        runsInPod: kubeConfig.getCurrentCluster()?.name === 'inCluster',
        addresses: podAddresses,
        advice: kubectlAdvice,
        clusterDomain: existsSync(resolvFile)
          ? clusterDomainOf(readFileSync(resolvFile, 'utf8'))
          : undefined,
      },
      clock,
      log: log.child('operator/controller'),
      metrics: this.#metrics,
      events: this.#events,
      crds: this.#crds,
      copiesMax: config.copiesMax,
      mayAct: () => this.#isLeading(),
    };
    this.#controller = new Controller(options);
    this.#passive = new Controller({ ...options, mayAct: () => false, isPassive: true });
  }

  async run(signal: AbortSignal): Promise<number> {
    const { watchNamespaces, defaultImage, leaderElect } = this.#config;
    const facts = { version: etcdTsVersion, watchNamespaces, defaultImage, leaderElect };
    this.#log.info('the operator starts', facts);
    const stopServing = await this.#serve();
    const running = new AbortController();
    void this.#crds.follow(systemClock, running.signal);
    try {
      return await this.#lead(signal);
    } catch (error) {
      if (signal.aborted) return 0;
      this.#log.error('the operator ends', { error });
      return 1;
    } finally {
      running.abort();
      for (const stop of stopServing) await stop();
      this.#client.close();
      this.#leaseClient.close();
    }
  }

  /**
   * Acquires the leases and runs the controller while they last. Losing any lease ends the process.
   */
  async #lead(signal: AbortSignal): Promise<number> {
    if (!this.#config.leaderElect) {
      await this.#controller.run(signal);
      return 0;
    }
    this.#isPassive = true;
    const { namespace, name } = this.#ownLease;
    const elections = [
      this.#electionFor(
        this.#ownLease,
        this.#identity,
        () => this.#passive?.passiveReachesMore() ?? false,
      ),
    ];
    for (const lease of await this.#sharedLeases(signal)) {
      // All pods of an installation hold the shared lease under one name, so a new leader need not
      // wait for it to expire.
      elections.push(this.#electionFor(lease, `${namespace}/${name}`));
    }
    const leadership = new Leadership(elections);
    this.#leadership = leadership;
    const waiting = new AbortController();
    // The passive controller starts late, so that a pod that gets the lease at once opens no second
    // set of watches.
    systemClock.after(leaderElectionTimes.retryMs, waiting.signal).then(
      () => this.#passive?.run(waiting.signal),
      () => {},
    );
    try {
      await leadership.acquire(signal);
    } catch (error) {
      await leadership.release();
      throw error;
    } finally {
      waiting.abort();
      this.#passive = undefined; // Its caches would stay in memory.
    }
    this.#isPassive = false;
    const acting = new AbortController();
    const running = this.#controller.run(AbortSignal.any([signal, acting.signal]));
    const end = await leadership.hold();
    acting.abort();
    if (end === 'lost') return 1;
    await running;
    await leadership.release();
    return 0;
  }

  #electionFor(lease: ObjectName, identity: string, asksForLease?: () => boolean): LeaderElection {
    const options = { lease, identity, asksForLease, ...leaderElectionTimes };
    const log = this.#log.child('operator/leader-election');
    return new LeaderElection(options, this.#leaseClient, systemClock, log);
  }

  /** Skips the shared lease if custom roles forbid it; a single installation works without it. */
  async #sharedLeases(signal: AbortSignal): Promise<readonly ObjectName[]> {
    const { sharedLeaseNamespace, watchNamespaces } = this.#config;
    if (sharedLeaseNamespace === '' || watchNamespaces.length > 0) return [];
    const lease = { namespace: sharedLeaseNamespace, name: sharedLeaseName };
    // The election retries and logs other errors.
    const isForbidden = await this.#client.get(resources.lease, lease, signal).then(
      () => false,
      (error: unknown) => hasStatus(error, 403),
    );
    if (!isForbidden) return [lease];
    this.#log.warn(
      'no permission for the shared lease: a second installation would act too',
      lease,
    );
    return [];
  }

  async #serve(): Promise<readonly (() => Promise<void>)[]> {
    const { metricsAddress, healthAddress } = this.#config;
    const page = operatorPage({
      clock: systemClock,
      namespaces: this.#config.watchNamespaces,
      state: () => (this.#isPassive ? 'waits' : this.#controller.isSynced ? 'acts' : 'starts'),
      clusters: () => this.#controller.clusters,
      events: () => this.#events.recent,
    });
    const metrics: EndpointTable = {
      ...page,
      '/metrics': async ({ query }) => ({
        status: 200,
        contentType: this.#metrics.contentType,
        body: await this.#metrics.text(query?.get('cluster') ?? undefined),
      }),
    };
    const health: EndpointTable = {
      '/healthz': () => Promise.resolve(answerOf(true)),
      // A passive pod is always ready; the leader is ready once its caches are synced.
      '/readyz': () => Promise.resolve(answerOf(this.#isPassive || this.#controller.isSynced)),
    };
    if (metricsAddress && isDeepStrictEqual(metricsAddress, healthAddress))
      return [await serveEndpoints(metricsAddress, { ...metrics, ...health })];
    const stops: (() => Promise<void>)[] = [];
    if (metricsAddress) stops.push(await serveEndpoints(metricsAddress, metrics));
    if (healthAddress) stops.push(await serveEndpoints(healthAddress, health));
    return stops;
  }

  #isLeading(): boolean {
    return !this.#config.leaderElect || this.#leadership?.isLeading === true;
  }
}

function answerOf(isOk: boolean): { status: number; contentType: string; body: string } {
  const [status, body] = isOk ? [200, 'ok\n'] : [503, 'not ready\n'];
  return { status, contentType: 'text/plain', body };
}

function ownNamespace(kubeConfig: KubeConfig): string {
  const own = process.env['POD_NAMESPACE'];
  if (own) return own;
  if (existsSync(namespaceFile)) return readFileSync(namespaceFile, 'utf8').trim();
  return kubeConfig.getContextObject(kubeConfig.getCurrentContext())?.namespace ?? 'default';
}
