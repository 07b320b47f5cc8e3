import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { EtcdError, unlessDamaged } from '../../proto/errors.ts';
import { formatId } from '../../proto/ids.ts';
import type { VersionSource } from '../api/http/version.ts';
import type { Config } from '../config/config.ts';
import type { PeerTransport } from '../consensus/peer/transport.ts';
import { ReplicatedLog } from '../consensus/replicated-log.ts';
import type { Bump } from '../state/apply/bump.ts';
import type { AuthStore } from '../state/auth/auth-store.ts';
import type { LiveState } from '../state/live-state.ts';
import { versionText } from '../state/membership/etcd-version.ts';
import { readStorageVersion } from '../state/membership/storage-version.ts';
import type { WatchHub } from '../state/watch/watch-hub.ts';
import { bumpedOrigin, type Origin, writeOrigin } from '../storage/data-dir/origin.ts';
import { type VolumeGuard, withSpaceAdvice } from '../storage/volume/volume-guard.ts';
import { samplePrefixQuotas } from '../telemetry/metrics/prefix-quota-metrics.ts';
import type { RequestTiming } from '../telemetry/timing/timing.ts';
import { BackgroundTasks, runInitialCorruptCheck } from './background-tasks.ts';
import { type Environment, type OpenPorts, systemEnvironment } from './environment.ts';
import { createVolumeGuard } from './guarded-member.ts';
import { advanceElectionTicks, handOverLeadership, type Participant, publish } from './joining.ts';
import { requestTiming, sampleBeforeScrapes } from './metrics.ts';
import { type OpenedMember, openMember } from './open-member.ts';
import { createPeerPort } from './peer-port.ts';
import { PrefixQuotaReloader } from './prefix-quota-reloader.ts';
import { checkQuotaAtStart } from './quota-at-start.ts';
import { applyRootPassword, type RootPassword } from './root-password.ts';
import { createHub, createServices, type MemberServices } from './services.ts';
import { awaitPeerApproval, StartupGate } from './startup-gate.ts';
import { rewriteOldStore, rewrittenMember } from './store-rewrite.ts';

export type MemberEnded =
  | { readonly kind: 'removed' }
  | { readonly kind: 'failed'; readonly error: Error };

/** A removed member stays long enough to acknowledge its own removal (etcd waits as long). */
const REMOVED_STOP_MS = 1_000;

/**
 * One etcd member: builds the parts, joins them and owns the order of starting and stopping.
 *
 *   start: lock → state → log → raft → peers → loop → probes → (joined) → clients
 *   stop:  hand over leadership → (shutdown delay) → clients → loop → peers → state → log
 */
export class RunningMember implements Participant {
  readonly config: Config;
  readonly log: Log;
  readonly clock: Clock;
  readonly gate: StartupGate;
  readonly version: VersionSource;
  readonly peers: PeerTransport;
  readonly replicatedLog: ReplicatedLog;
  readonly services: MemberServices;
  readonly #opened: OpenedMember;
  readonly #rootPassword: RootPassword | undefined;
  readonly #beganEmpty: boolean;
  readonly #timing: RequestTiming;
  readonly #hub: WatchHub;
  readonly #backgroundTasks: BackgroundTasks;
  readonly #volume: VolumeGuard | undefined;
  readonly #rewriting = new AbortController();
  #origin: Origin;
  #originWritten: Promise<void> | undefined;
  #ports: OpenPorts | undefined;
  #quotaReloader: PrefixQuotaReloader | undefined;
  #stopping: Promise<void> | undefined;
  #isServing = false;
  readonly #serving = Promise.withResolvers<void>();
  readonly #ended = Promise.withResolvers<MemberEnded>();
  /** Resolves when clients are served; stays pending if the member ends first. */
  readonly serving: Promise<void> = this.#serving.promise;
  /** Resolves when the member cannot continue. The caller of `start` must then call `stop`. */
  readonly stopped: Promise<MemberEnded> = this.#ended.promise;

  static async start(
    config: Config,
    log: Log,
    environment = systemEnvironment,
    rootPassword?: RootPassword,
  ): Promise<RunningMember> {
    try {
      const opened = await openMember(config, log, environment);
      await runInitialCorruptCheck(opened);
      const member = new RunningMember(opened, rootPassword);
      await member.#run();
      return member;
    } catch (error) {
      throw await explained(error, config, environment);
    }
  }

  private constructor(opened: OpenedMember, rootPassword: RootPassword | undefined) {
    const { config, log, boot, state, metrics, environment } = opened;
    const { clock } = environment;
    const timing = requestTiming(config, metrics, environment, log);
    const peers = createPeerPort(opened, this);
    const hub = createHub(config, state.current.store, environment);
    const replicatedLog = new ReplicatedLog({
      boot,
      state,
      peers,
      hub,
      config,
      timing,
      environment,
      log,
    });
    replicatedLog.on('leaderChanged', () => metrics.server.leaderChanges.inc());
    replicatedLog.on('removed', () => this.removed());
    replicatedLog.on('revisionBumped', (bump) => this.#renewOrigin(bump));
    replicatedLog.on('failed', (error) => this.#fail(error));
    this.config = config;
    this.log = log;
    this.clock = clock;
    this.gate = new StartupGate(boot.hasSeenNoLeader && replicatedLog.members().length > 1);
    this.version = versionSource(state);
    this.peers = peers;
    this.replicatedLog = replicatedLog;
    this.#opened = opened;
    this.#origin = opened.origin;
    this.#rootPassword = rootPassword;
    this.#beganEmpty = state.position().index === 0;
    this.#timing = timing;
    this.#hub = hub;
    this.#backgroundTasks = new BackgroundTasks(opened, replicatedLog);
    this.#volume = createVolumeGuard(opened, replicatedLog, peers);
    this.services = createServices({
      config,
      consensus: replicatedLog.loop,
      state,
      auth: opened.auth,
      hub,
      peers,
      dialer: opened.security.dialer,
      clientPortDialer: opened.security.clientPortDialer,
      members: () => replicatedLog.members(),
      isUnfit: () => this.isUnfit,
      version: this.version,
      compactionDone: (revision) => replicatedLog.compactionDone(revision),
      origin: () => ({ ...this.#origin, storeKind: opened.copied.isCopy ? 'copy' : 'original' }),
      contention: opened.contention,
      storageWarnings: () => opened.storage.warnings,
      volume: this.#volume,
      clock,
      turns: environment.turns,
      secretRandom: environment.secretRandom,
      log: log.child('service'),
      timing,
      metrics,
    });
  }

  get id(): bigint {
    return this.#opened.boot.memberId;
  }

  get authStore(): AuthStore {
    return this.#opened.state.current.auth;
  }

  get isStopping(): boolean {
    return this.#stopping !== undefined;
  }

  /** Other members must not send their clients or their leadership here. */
  get isUnfit(): boolean {
    return this.isStopping || this.#opened.state.damage.finding !== undefined;
  }

  async #run(): Promise<void> {
    const { config, log, clock, version, services, replicatedLog } = this;
    const { state, metrics, security, environment } = this.#opened;
    if (this.#volume !== undefined) await this.#volume.start();
    const quotas = services.prefixQuotas;
    if (quotas !== undefined) {
      const { disk } = environment;
      const path = config.prefixQuotaFile;
      this.#quotaReloader = new PrefixQuotaReloader({ path, quotas, disk, clock, log });
      await this.#quotaReloader.start();
      metrics.beforeScrape(() =>
        samplePrefixQuotas(metrics.prefixQuotas, quotas.report(), quotas.fileError === ''),
      );
    }
    await replicatedLog.start();
    if (!this.gate.isClosed) replicatedLog.loop.start();
    this.#backgroundTasks.start();
    sampleBeforeScrapes(this.#opened, replicatedLog, this.#hub);
    this.#ports = await environment.clientPorts({
      config,
      consensus: replicatedLog.loop,
      state,
      services,
      metrics,
      timing: this.#timing,
      volume: this.#volume,
      security: security.clients,
      version,
      isStopping: () => this.isStopping,
      clock,
      log,
    });
    await this.#ports.listenForProbes();
    void this.#takePart();
  }

  /**
   * A member with a fresh log stays out of raft until its peers confirm that it never ran before.
   */
  async #takePart(): Promise<void> {
    const { gate, clock, replicatedLog } = this;
    const { boot, dir, security } = this.#opened;
    const { firstRevision } = boot;
    const heard = awaitPeerApproval({
      claimed: { ...boot, firstRevision, members: replicatedLog.members(), dataDir: dir.root },
      gate,
      dialer: security.dialer,
      isOver: () => this.isStopping || replicatedLog.loop.leader !== 0n,
      clock,
      log: this.log.child('boot'),
    }).then(
      () => true,
      (error: unknown) => this.#fail(error),
    );
    if (gate.isClosed) {
      if ((await heard) !== true || this.isStopping) return;
      gate.open();
      replicatedLog.loop.start();
    }
    if (this.config.initialElectionTickAdvance) void advanceElectionTicks(this);
    await this.#join();
  }

  /** Serves clients as soon as the cluster knows where to find this member. */
  async #join(): Promise<void> {
    try {
      await publish(this);
      if (this.#rootPassword) await applyRootPassword(this, this.#opened, this.#rootPassword);
      // A damaged member may send its clients away and refuse requests. That must not begin
      // earlier: it would refuse the two steps above, and the member would then never report its
      // damage.
      if (!this.isStopping) this.services.damageOutage.start();
      const { state } = this.#opened;
      // A member that was restarted while it loaded a snapshot answers its probes, but is not
      // ready.
      const { loading } = state;
      if (loading !== undefined && !this.isStopping) await this.#ports?.listenForClients();
      await loading;
      if (this.isStopping) return;
      checkQuotaAtStart(state.current, this.id, this.config.quotaBytes, this.log);
      // The store must have committed before the first client is served. Otherwise a start without
      // the WAL would take the directory for a new one and found the cluster again.
      if (this.#beganEmpty) await state.current.backend.drain();
      if (loading === undefined) await this.#ports?.listenForClients();
      this.log.info('ready to serve client requests', {
        'member-id': formatId(this.id),
        'client-urls': this.config.listenClientUrls.map(({ text }) => text),
      });
      this.#isServing = true;
      this.#serving.resolve();
      this.#opened.storage.measure();
      const member = rewrittenMember(this.#opened, this.replicatedLog);
      void rewriteOldStore(member, this.clock, this.log.child('storage'), this.#rewriting.signal);
    } catch (error) {
      this.#fail(error);
    }
  }

  /** With `hand-over`, a leader first transfers its leadership, so that clients see no outage. */
  stop(how: 'hand-over' | 'at-once'): Promise<void> {
    this.#stopping ??= this.#stop(how);
    return this.#stopping;
  }

  async #stop(how: 'hand-over' | 'at-once'): Promise<void> {
    const { storage, state, boot, lock } = this.#opened;
    this.#rewriting.abort();
    if (how === 'hand-over') await this.#leave();
    else this.replicatedLog.loop.refuseRequests();
    this.#backgroundTasks.stop();
    this.#quotaReloader?.stop();
    if (this.#volume !== undefined) await this.#volume.stop();
    await storage.stop();
    this.services.damageOutage.stop();
    this.services.outageDrain?.stop();
    this.services.otherVoters.close();
    this.services.abandonedKeys?.stop();
    this.#hub.notifyLastProgress();
    await this.#ports?.stop();
    this.#hub.close(new EtcdError('Stopped'));
    await this.replicatedLog.stop();
    state.current.store.sharing.scheduler.threads?.stop();
    if (this.#originWritten !== undefined) await this.#originWritten;
    await state.close();
    await boot.wal.close();
    await lock.release();
    this.log.info('stopped', { 'member-id': formatId(this.id) });
  }

  /**
   * With `--shutdown-delay` the member keeps serving while load balancers take it out. It may be
   * elected again meanwhile, so it hands over the leadership once more at the end.
   */
  async #leave(): Promise<void> {
    const delayMs = this.config.shutdownDelayMs;
    if (delayMs > 0 && this.#isServing) {
      const over = new AbortController();
      const delay = this.clock.after(delayMs, over.signal).catch(() => {});
      this.log.info('serving until the shutdown delay is over', { 'delay-ms': delayMs });
      await handOverLeadership(this);
      await Promise.race([delay, this.stopped]);
      over.abort();
    }
    await handOverLeadership(this);
  }

  /** Ends the member after the log or a peer reported its removal from the cluster. */
  removed(): void {
    // Let the current batch finish first: the removal may have been requested on this member, and
    // its caller must still get the answer.
    queueMicrotask(() => this.replicatedLog.loop.refuseRequests());
    void this.clock.after(REMOVED_STOP_MS).then(() => this.#ended.resolve({ kind: 'removed' }));
  }

  /**
   * The origin (origin.ts) tells backups how this member's data began. An entry that makes the
   * revision jump ahead changes it. If it cannot be written, a later restore must be told
   * explicitly which sequence of revisions (which "history") to use.
   */
  #renewOrigin(bump: Bump): void {
    const { dir, environment } = this.#opened;
    this.#origin = bumpedOrigin(this.#origin, bump, environment.random);
    this.#originWritten = writeOrigin(
      environment.disk,
      join(dir.root, 'member'),
      this.#origin,
    ).catch((error: unknown) => this.log.warn('the origin of the data is not recorded', { error }));
  }

  #fail(cause: unknown): void {
    const error = cause instanceof Error ? cause : new Error(String(cause));
    const ended = explained(error, this.config, this.#opened.environment);
    this.#ended.resolve(ended.then((told) => ({ kind: 'failed', error: told as Error })));
  }
}

/** Says what to do if a full volume has caused the error. */
async function explained(error: unknown, config: Config, { volumeSpace }: Environment) {
  const dirs = [config.dataDir, config.walDir].filter((dir) => dir !== '');
  return volumeSpace === undefined ? error : await withSpaceAdvice(error, dirs, volumeSpace);
}

function versionSource(state: LiveState): VersionSource {
  return {
    clusterVersion: () => state.current.membership.clusterVersion,
    storageVersion: () => {
      const version = unlessDamaged(() => state.current.backend.read(readStorageVersion));
      return version && versionText(version);
    },
  };
}
