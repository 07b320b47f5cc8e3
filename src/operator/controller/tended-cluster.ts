import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { EtcdCluster, RestoredStatus } from '../api/etcd-cluster.ts';
import type { EtcdUser } from '../api/etcd-user.ts';
import { executeForgetLeader } from '../execute/member-actions.ts';
import { FailoverRecords } from '../failover/rate-limit.ts';
import type { MemberCredentials } from '../member-client/member-credentials.ts';
import { expectedClusterId } from '../member-client/member-identity.ts';
import type { ForgetLeader } from '../model/action.ts';
import type { Observed, ObservedTls } from '../model/observed.ts';
import { AccessObserver, type PasswordReader } from '../observe/access-observer.ts';
import { MemberConnections } from '../observe/member-connections.ts';
import {
  type ClusterObjects,
  instancesOf,
  observeObjects,
  streamTargets,
} from '../observe/observe-kubernetes.ts';
import { readObject } from '../observe/read-objects.ts';
import { OperatorCertificate, readTlsObjects, type SecretReader } from '../observe/tls-objects.ts';
import { annotationKeys } from '../resources/labels.ts';
import { podAddresses } from '../resources/member-addresses.ts';

/** An election that takes longer than this is not attributed to the failover. */
const ELECTION_MS_MAX = 60_000;
const SECRET_RETRY_MS = 30_000;

/**
 * The state kept for one cluster between passes: connections to its members, past failovers, and
 * whether one is in progress. Everything else is reread in each pass.
 */
export class TendedCluster {
  readonly uid: string;
  readonly access: AccessObserver;
  readonly connections: MemberConnections;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #onElected: (seconds: number) => void;
  cluster: EtcdCluster;
  statusWrittenMs = -Infinity;
  /** Whether a check for a dead leader is already scheduled. */
  isLookedAt = false;
  #tls: ObservedTls | undefined;
  readonly #certificate = new OperatorCertificate();
  /** Secrets that could not be written, by name, with the reason and the retry time. */
  readonly #unwritten = new Map<string, { readonly why: string; readonly untilMs: number }>();
  #restored: RestoredStatus | undefined;
  readonly #failovers = new FailoverRecords();
  #isFailingOver = false;
  #awaited:
    | { readonly leader: bigint; readonly term: number; readonly sinceMs: number }
    | undefined;

  constructor(
    cluster: EtcdCluster,
    clock: Clock,
    log: Log,
    onChange: () => void,
    onElected: (seconds: number) => void,
    passwords: PasswordReader,
  ) {
    this.uid = cluster.metadata.uid;
    this.cluster = cluster;
    this.#clock = clock;
    this.#log = log;
    this.#onElected = onElected;
    const expected = (member: string) => ({
      peerUrl: podAddresses.of(this.cluster, member).peerUrl,
      clusterId: expectedClusterId(this.cluster, this.#restored),
    });
    this.access = new AccessObserver(passwords, clock);
    const credentials = (member: string): MemberCredentials => {
      const tls = this.#certificate.for(this.cluster, member);
      const user = this.access.user();
      return { ...(tls && { tls }), ...(user && { user }) };
    };
    const noticed = (): void => {
      this.#noticeElection();
      onChange();
    };
    const { tokens } = this.access;
    this.connections = new MemberConnections(clock, expected, noticed, credentials, tokens);
  }

  get isFailingOver(): boolean {
    return this.#isFailingOver;
  }

  follow(found: ClusterObjects): void {
    const targets = streamTargets(this.cluster, found, this.connections.targets);
    this.connections.setTargets(targets);
    const instances = instancesOf(this.cluster, found.pods, undefined);
    this.#restored = instances.find(({ restored }) => restored !== undefined)?.restored;
  }

  /** Reads the TLS Secrets. Every pass does so, so that changes apply immediately. */
  async readTls(
    reader: SecretReader,
    { statefulSets }: ClusterObjects,
    users: readonly EtcdUser[],
  ): Promise<void> {
    const isSecured =
      this.cluster.status?.tlsStages !== undefined ||
      statefulSets.some(
        ({ metadata }) => metadata?.annotations?.[annotationKeys.tls] !== undefined,
      );
    this.#tls = await readTlsObjects(reader, this.cluster, isSecured, users);
    this.#certificate.take(this.cluster, this.#tls);
  }

  /** Suspends writes to this Secret for a while, so that its failure does not block later steps. */
  secretNotWritten(name: string, why: string): void {
    this.#unwritten.set(name, { why, untilMs: this.#clock.monotonicMs() + SECRET_RETRY_MS });
  }

  /** Queries all running members in parallel. */
  async refreshViews(found: ClusterObjects): Promise<void> {
    const running = instancesOf(this.cluster, found.pods, undefined).filter(
      ({ container }) => container.state === 'running',
    );
    await this.connections.refreshViews(new Set(running.map(({ uid }) => uid)));
  }

  observe(found: ClusterObjects): Observed {
    const observed = observeObjects(this.cluster, found);
    const tls = this.#tls;
    const objects = [...observed.objects, ...(tls?.managed ?? []).map(readObject)];
    const unwritten = this.#unwrittenNow();
    return { ...observed, objects, tls: tls && { ...tls, unwritten }, ...this.#memory() };
  }

  /** The input of a failover: the last pass's views, and the current streams and pods. */
  observeForFailover(found: ClusterObjects): Observed {
    const instances = instancesOf(this.cluster, found.pods, found.nodeNames);
    const objects = {
      objects: [],
      workloads: [],
      volumes: [],
      takenNames: [],
      keptVolumes: [],
      instances,
    };
    return { ...objects, ...this.#memory() };
  }

  /** Whether the leader may be dead or silent; only then is the cluster checked between passes. */
  get isUneasy(): boolean {
    const nowMs = this.#clock.wallMs();
    return this.connections.streams().some(({ state, last }) => {
      if (last === undefined) return false;
      if (state.kind !== 'connected' || last.leader === 0n) return true;
      return last.millisSinceLeaderHeard + nowMs - last.receivedMs > uneasyMs;
    });
  }

  /**
   * Runs a failover and resolves to whether the candidate was asked to campaign. The attempt is
   * recorded first, because the rate limit also counts failures.
   */
  async forgetLeader(action: ForgetLeader): Promise<boolean> {
    if (this.#isFailingOver) return false;
    this.#isFailingOver = true;
    const { leaderId: leader, term } = action;
    this.#failovers.add(action, this.#clock.wallMs());
    if (this.#awaited?.leader !== leader || this.#awaited.term !== term) {
      this.#awaited = { leader, term, sinceMs: this.#evidenceMs(leader) };
    }
    try {
      const { campaigned } = await executeForgetLeader(
        action,
        this.connections.clientOf,
        this.#log,
      );
      return campaigned;
    } finally {
      this.#isFailingOver = false;
    }
  }

  close(): void {
    this.connections.close();
  }

  #memory(): Pick<Observed, 'views' | 'streams' | 'failovers' | 'strangers'> {
    const { views } = this.connections;
    const streams = this.connections.streams();
    return { views, streams, failovers: this.#failovers.all, strangers: [] };
  }

  #unwrittenNow(): ReadonlyMap<string, string> {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, { untilMs }] of this.#unwritten) {
      if (untilMs <= nowMs) this.#unwritten.delete(name);
    }
    return new Map([...this.#unwritten].map(([name, { why }]) => [name, why]));
  }

  /** When the leader's stream broke, or now when it only went silent. */
  #evidenceMs(leader: bigint): number {
    const stream = this.connections.streams().find(({ last }) => last?.memberId === leader);
    return stream?.state.kind === 'broken' ? stream.state.sinceMs : this.#clock.wallMs();
  }

  #noticeElection(): void {
    const awaited = this.#awaited;
    if (awaited === undefined) return;
    const nowMs = this.#clock.wallMs();
    const elected = this.connections
      .streams()
      .some(({ last }) => last !== undefined && last.leader !== 0n && last.term > awaited.term);
    if (!elected && nowMs - awaited.sinceMs < ELECTION_MS_MAX) return;
    this.#awaited = undefined;
    if (elected) this.#onElected(Math.max(0, nowMs - awaited.sinceMs) / 1_000);
  }
}

/** Silence that triggers a closer check: a few heartbeats at the shortest usual interval. */
const uneasyMs = 250;
