import { EventEmitter } from 'node:events';
import type { Log } from '../../base/log.ts';
import type { Random } from '../../base/random.ts';
import { memoryShare } from '../../base/system/memory-share.ts';
import { humanBytes } from '../../base/text/human-bytes.ts';
import type { AlarmRequest } from '../../proto/generated/etcdserverpb.ts';
import type { ConfChange } from '../../proto/generated/raftpb.ts';
import { type Config, requestTimeoutMs } from '../config/config.ts';
import type { Bump } from '../state/apply/bump.ts';
import type { LiveState } from '../state/live-state.ts';
import type { Machine } from '../state/machine.ts';
import type { Member } from '../state/membership/member.ts';
import type { WatchHub } from '../state/watch/watch-hub.ts';
import type { RequestTiming } from '../telemetry/timing/timing.ts';
import { ApplyPipeline, type PipelineOwner } from './apply-pipeline.ts';
import type { Boot } from './boot-state.ts';
import { ConsensusLoop, type LoopOwner } from './loop.ts';
import type { PeerTransport } from './peer/transport.ts';
import { Proposals } from './proposals.ts';
import { etcdRaftConfig } from './raft/config.ts';
import { Raft } from './raft/raft.ts';
import type { SoftState } from './raft/ready.ts';
import { type ExchangeOwner, SnapshotExchange } from './snapshot-exchange.ts';
import { SnapshotPolicy } from './snapshot-policy.ts';

type ReplicatedLogOptions = {
  readonly boot: Boot;
  readonly state: LiveState;
  readonly peers: PeerTransport;
  readonly hub: WatchHub;
  readonly config: Config;
  readonly timing: RequestTiming;
  readonly environment: Pick<Machine, 'clock' | 'turns' | 'limits'> & {
    readonly random: Random;
    readonly cpus: number;
  };
  readonly log: Log;
};

type Events = {
  leaderChanged: [];
  /** This member leads and has applied the first entry of its term. */
  leadershipStarted: [];
  leadershipEnded: [];
  /** The member list may have changed, because a membership change or a snapshot was applied. */
  peersUpdated: [];
  /**
   * This member has applied an entry that makes the store's revision jump ahead. Such an entry is a
   * request to raise the revision, or forces a replica to become independent of the cluster it
   * copies.
   */
  revisionBumped: [bump: Bump];
  /** This member has applied its own removal from the cluster. */
  removed: [];
  /** The disk or the state machine failed, so the member must stop. */
  failed: [error: unknown];
};

type Compaction = { readonly revision: number; readonly done: Promise<void> };

/**
 * A member's replicated log. Builds and owns everything between a service and the state.
 *
 * The path of a Put:
 *
 * 1. `ConsensusLoop.proposeFor` encodes the request; `Proposals.wait` registers its caller.
 * 2. `ConsensusLoop.#drive` passes the turn's proposals to raft and takes a `Ready`: `#send` ships
 *    the entries to the peers while `#append` writes them to the WAL.
 * 3. The finished write and the peers' acknowledgements (`step`) advance the commit index, and the
 *    next drive passes the committed entries to `#apply`.
 * 4. `ApplyPipeline.apply` changes the state, answers the caller (`Proposals.answer`) and notifies
 *    the watchers.
 * 5. `SnapshotPolicy.applied` later checkpoints the state and trims the log. A follower that needs
 *    trimmed entries gets the whole state through `SnapshotExchange`.
 */
export class ReplicatedLog
  extends EventEmitter<Events>
  implements LoopOwner, PipelineOwner, ExchangeOwner
{
  readonly proposals: Proposals;
  /** The entry point for requests and peer messages. Services see it as `Consensus`. */
  readonly loop: ConsensusLoop;
  readonly snapshots: SnapshotExchange;
  readonly #options: ReplicatedLogOptions;
  readonly #raft: Raft;
  readonly #policy: SnapshotPolicy;
  #compaction: Compaction | undefined;

  constructor(options: ReplicatedLogOptions) {
    super();
    const { boot, state, peers, hub, config, timing } = options;
    const { clock, turns, limits } = options.environment;
    const { memberId, clusterId, wal } = boot;
    const raft = createRaft(options);
    const proposals = new Proposals({
      memberId,
      clock,
      timing,
      timeoutMs: requestTimeoutMs(config),
      pendingMax: limits.pendingProposalsMax,
      pendingBytesMax: memoryShare(limits.pendingProposalBytesMax, 1 / 4),
    });
    const log = options.log.child('snapshot');
    const policy = new SnapshotPolicy(
      { owner: this, state, raft, wal, config, clock, limits, log },
      boot.snapshotIndex,
    );
    this.#options = options;
    this.#raft = raft;
    this.#policy = policy;
    this.proposals = proposals;
    this.snapshots = new SnapshotExchange({
      owner: this,
      state,
      raft,
      peers,
      hub,
      policy,
      clock,
      limits,
      log,
    });
    this.loop = new ConsensusLoop({
      memberId,
      clusterId,
      owner: this,
      proposals,
      raft,
      wal,
      peers,
      machine: new ApplyPipeline({ ...pipelineParts(options), owner: this, proposals, policy }),
      snapshots: this.snapshots,
      clock,
      turns,
      log: options.log.child('raft'),
      heartbeatMs: config.heartbeatIntervalMs,
      electionTimeoutMs: config.electionTimeoutMs,
      requestTimeoutMs: requestTimeoutMs(config),
      requestBytesMax: config.requestBytesMax,
      prefersRevokes: config.gates.PriorityRequest,
      fastFailover: config.failsOverFast ? { cpus: options.environment.cpus } : undefined,
    });
  }

  /** Connects to the peers and starts checkpointing. Raft stays idle until `loop.start()`. */
  async start(): Promise<void> {
    this.updatePeers();
    this.snapshots.start(this.#options.boot.entries);
    await this.#options.peers.start();
    this.#policy.start();
  }

  /** Resolves when the last write and checkpoint are done, so the state and WAL can be closed. */
  async stop(): Promise<void> {
    await this.loop.stop();
    await this.#options.peers.stop();
    await this.snapshots.stop();
    await this.#policy.stop();
  }

  members(): readonly Member[] {
    return membersOf(this.#options.state, this.#options.boot);
  }

  isLeader(): boolean {
    return this.#raft.role === 'leader';
  }

  isLearner(): boolean {
    return this.#options.state.current.membership.member(this.loop.memberId)?.isLearner ?? false;
  }

  /** Resolves when the compaction at `revision` has deleted its old revisions. */
  async compactionDone(revision: number): Promise<void> {
    if (this.#compaction?.revision === revision) await this.#compaction.done;
  }

  // The loop, the pipeline, the policy and the exchange call the methods below.

  softStateChanged(now: SoftState, before: SoftState | undefined): void {
    if (before?.role === 'leader' && now.role !== 'leader') this.emit('leadershipEnded');
    if (now.lead !== 0n && now.lead !== before?.lead) this.emit('leaderChanged');
  }

  leaderEntryApplied(term: number): void {
    this.loop.leaderEntryApplied(term);
    if (this.isLeader() && this.#raft.term === term) this.emit('leadershipStarted');
  }

  confChangeApplied(change: ConfChange): void {
    this.#raft.applyConfChange(change);
    this.updatePeers();
    if (this.#options.state.current.membership.isRemoved(this.loop.memberId)) this.emit('removed');
  }

  updatePeers(): void {
    const { membership } = this.#options.state.current;
    this.#options.peers.setPeers(this.members(), (id) => membership.isRemoved(id));
    this.emit('peersUpdated');
  }

  compactionStarted(compaction: Compaction): void {
    this.#compaction = compaction;
    compaction.done.catch((error: unknown) => this.fail(error));
  }

  revisionBumped(bump: Bump): void {
    this.emit('revisionBumped', bump);
  }

  async raiseAlarm(alarm: AlarmRequest): Promise<void> {
    const { config, log } = this.#options;
    log.warn('message exceeded backend quota; raising alarm', {
      'quota-size-bytes': config.quotaShownBytes,
      'quota-size': humanBytes(config.quotaShownBytes),
    });
    try {
      await this.loop.propose({ alarm });
    } catch (error) {
      log.warn('failed to raise an alarm', { error });
    }
  }

  fail(error: unknown): void {
    this.emit('failed', error);
  }
}

/** The cluster's members: from the state or, while that is empty, from flags or peers. */
export function membersOf(state: LiveState, { knownMembers }: Boot): readonly Member[] {
  const members = state.current.membership.members();
  return members.length > 0 ? members : knownMembers;
}

function pipelineParts({ state, hub, timing, environment }: ReplicatedLogOptions) {
  const { clock, turns, limits } = environment;
  const { scheduler } = state.current.store.sharing;
  return { state, hub, timing, clock, turns, scheduler, sliceKeysMax: limits.applySliceKeysMax };
}

/** Creates raft with etcd's settings, restored from the WAL and the applied state. */
function createRaft({ config, boot, state, environment }: ReplicatedLogOptions): Raft {
  const { memberId, hardState, snapshotIndex, snapshotTerm, entries } = boot;
  const { index: appliedIndex, confState } = state.position();
  const settings = etcdRaftConfig(
    {
      id: memberId,
      electionTicks: config.electionTimeoutTicks,
      heartbeatTicks: 1,
      preVote: config.preVote,
      random: environment.random,
    },
    environment.limits,
  );
  const maxInflightBytes = memoryShare(settings.maxInflightBytes, 1 / 16);
  return new Raft(
    { ...settings, maxInflightBytes, tellsCommitAtOnce: false },
    { hardState, confState, snapshotIndex, snapshotTerm, entries, appliedIndex },
  );
}
