import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { EtcdError } from '../../proto/errors.ts';
import {
  decodeLeaseTimeToLiveResponse,
  type LeaseTimeToLiveResponseInit,
} from '../../proto/generated/etcdserverpb.ts';
import type { Message } from '../../proto/generated/raftpb.ts';
import { formatId } from '../../proto/ids.ts';
import { servedEtcdVersion } from '../../version.ts';
import type { RpcServices } from '../api/grpc/rpcs.ts';
import { type VersionSource, versionJson } from '../api/http/version.ts';
import { peerDialTimeoutMs } from '../config/config.ts';
import type { Boot } from '../consensus/boot-state.ts';
import type { UsersHash } from '../consensus/leader/compare-members.ts';
import type { ConsensusLoop } from '../consensus/loop.ts';
import type {
  DisconnectEvidence,
  PeerHandlers,
  PeerHashKv,
  PeerTransport,
} from '../consensus/peer/transport.ts';
import type { ReplicatedLog } from '../consensus/replicated-log.ts';
import type { LiveState } from '../state/live-state.ts';
import { versionForPeers } from '../state/membership/etcd-version.ts';
import type { Member } from '../state/membership/member.ts';
import { comparedHash, comparedUsers } from './compared-state.ts';
import type { OpenedMember } from './open-member.ts';
import { peerListeners } from './security.ts';
import type { StartupGate } from './startup-gate.ts';

/** The running member as its peer port sees it. Its fields are read only once the port listens. */
interface PortOwner {
  readonly gate: StartupGate;
  readonly isUnfit: boolean;
  readonly version: VersionSource;
  readonly replicatedLog: ReplicatedLog;
  readonly services: Pick<RpcServices, 'cluster' | 'lease' | 'outageDrain'>;
  removed(): void;
}

/** Creates the transport that connects this member to its peers. */
export function createPeerPort(opened: OpenedMember, owner: PortOwner): PeerTransport {
  const { config, boot, state, security, metrics, environment } = opened;
  return environment.peerTransport({
    identity: {
      memberId: boot.memberId,
      clusterId: boot.clusterId,
      serverVersion: servedEtcdVersion,
      advertisePeerUrls: config.initialAdvertisePeerUrls,
      firstRevision: () => boot.firstRevision,
      isReplica: () => state.current.replica.isActive,
    },
    handlers: new MemberPeerHandlers(opened, owner),
    metrics: metrics.peerMeter(boot.memberId),
    endings: state.current.store.sharing.endings,
    clock: environment.clock,
    log: opened.log.child('peer'),
    listen: peerListeners(config, security),
    dialer: security.dialer,
    dialTimeoutMs: peerDialTimeoutMs(config),
    readTimeoutMs: config.peerReadTimeoutMs,
    writeTimeoutMs: config.peerWriteTimeoutMs,
  });
}

/** etcd's timeout for applying what was committed when a peer's request arrived. */
const APPLY_WAIT_MS = 1_000;
const APPLY_WAIT_STEP_MS = 10;

/** Handles the requests of other members on the peer port. */
class MemberPeerHandlers implements PeerHandlers {
  readonly #opened: OpenedMember;
  readonly #boot: Boot;
  readonly #state: LiveState;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #owner: PortOwner;
  readonly #holdsVersion: boolean;

  constructor(opened: OpenedMember, owner: PortOwner) {
    const { config, boot, state, log, environment } = opened;
    this.#opened = opened;
    this.#clock = environment.clock;
    this.#boot = boot;
    this.#state = state;
    this.#log = log.child('peer');
    this.#owner = owner;
    this.#holdsVersion = config.holdsClusterVersion;
  }

  get #loop(): ConsensusLoop {
    return this.#owner.replicatedLog.loop;
  }

  step(message: Message): 'ok' | 'removed' | 'not-for-us' {
    if (this.#state.current.membership.isRemoved(message.from)) return 'removed';
    if (message.to !== this.#boot.memberId) return 'not-for-us';
    // The gate is closed until the peers have confirmed that this member is new (startup-gate.ts).
    // Until then raft must not see the message, or it might vote or acknowledge.
    if (this.#owner.gate.isClosed) this.#owner.gate.overhear(message);
    else this.#loop.step(message);
    return 'ok';
  }

  reportUnreachable(id: bigint): void {
    this.#loop.reportUnreachable(id);
  }

  reportSnapshot(id: bigint, ok: boolean): void {
    this.#owner.replicatedLog.snapshots.delivered(id, ok);
  }

  peerDisconnected(id: bigint, evidence: DisconnectEvidence): void {
    this.#log.warn('lost the connection to a peer', { peer: formatId(id), evidence });
    if (evidence === 'refused') this.#loop.failureDetector?.refused(id);
  }

  async receiveSnapshot(message: Message, database: AsyncIterable<Uint8Array>): Promise<void> {
    if (this.#owner.gate.isClosed) throw new Error('this member does not take part in raft yet');
    await this.#owner.replicatedLog.snapshots.receive(message, database);
  }

  async members(): Promise<readonly Member[]> {
    if (!this.#owner.gate.isClosed) await this.#applied(this.#boot.hardState.commit);
    return this.#owner.replicatedLog.members();
  }

  logTerm(): number {
    return this.#loop.status().lastTerm;
  }

  versionJson(): string {
    const { version } = this.#owner;
    return versionJson(version, versionForPeers(this.#holdsVersion, version.clusterVersion()));
  }

  hashKv(revision: number, signal: AbortSignal): Promise<PeerHashKv> {
    return comparedHash(this.#opened, revision, signal);
  }

  users(): UsersHash {
    return comparedUsers(this.#opened);
  }

  promoteMember(id: bigint, token: string | undefined): Promise<readonly Member[]> {
    const metadata = (name: string): string | undefined => (name === 'token' ? token : undefined);
    return this.#owner.services.cluster.promoteHere(id, { metadata, viaGateway: false });
  }

  /**
   * Waits for committed entries as etcd does, so that a lease that was just revoked is not renewed.
   * But applying a very large entry, or applying on a slow disk, can take longer than a lease's
   * TTL. So in those cases the renewal is neither delayed nor failed. The service still waits if it
   * does not know the lease.
   */
  async renewLease(id: bigint): Promise<number> {
    const isExcused = (): boolean =>
      this.#loop.health.isStalled || this.#state.current.backend.longWrite !== undefined;
    await this.#appliedWhatIsCommitted(isExcused).catch(() => {});
    this.#assertLeads();
    return await this.#owner.services.lease.renew(id);
  }

  async leaseTimeToLive(id: bigint, keys: boolean): Promise<LeaseTimeToLiveResponseInit> {
    await this.#appliedWhatIsCommitted();
    this.#assertLeads();
    const answer = await this.#owner.services.lease.timeToLiveForPeer({ ID: id, keys });
    const response = decodeLeaseTimeToLiveResponse(answer.body);
    if (response.TTL === -1) throw new EtcdError('LeaseNotFound');
    return response;
  }

  async downgradeEnabled(): Promise<boolean> {
    await this.#loop.readBarrier();
    return this.#state.current.membership.downgrade.enabled;
  }

  isUnfit(): boolean {
    return this.#owner.isUnfit;
  }

  servingJson(): Promise<string> | undefined {
    return this.#owner.services.outageDrain?.servingJson();
  }

  removedByPeers(): void {
    this.#owner.removed();
  }

  /** A forwarded request is answered here or refused, never forwarded again. */
  #assertLeads(): void {
    if (this.#loop.status().role !== 'leader') throw new EtcdError('NotPrimaryLessor');
  }

  #appliedWhatIsCommitted(isExcused?: () => boolean): Promise<void> {
    return this.#applied(this.#loop.status().commitIndex, isExcused);
  }

  async #applied(commitIndex: number, isExcused = () => false): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + APPLY_WAIT_MS;
    while (this.#state.current.applier.appliedIndex < commitIndex && !isExcused()) {
      if (this.#clock.monotonicMs() > deadlineMs) throw new EtcdError('TimeoutWaitAppliedIndex');
      await this.#clock.after(APPLY_WAIT_STEP_MS);
    }
  }
}
