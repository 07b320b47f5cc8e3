import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { V1ConfigMap } from '@kubernetes/client-node';
import type { Clock } from '../../base/clock.ts';
import { httpGet } from '../../base/net/http-get.ts';
import { declaredNamesVariable } from '../../base/reports/reserved-users.ts';
import { timedBumpVariable } from '../../base/revision-bump.ts';
import { invocationCommand } from '../../base/system/invocation-command.ts';
import { needsRootLogin, rootSecret } from '../api/cluster/users.ts';
import { warningSections } from '../api/cluster/warnings.ts';
import { isoSeconds } from '../api/conditions.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { EventNote, EventSubject, PlatformAction } from '../core/action.ts';
import { bootstrapSource, formedClusterId } from '../core/active-restore.ts';
import { dialsTls } from '../core/client-tls.ts';
import { type MemberPlan, securedUrl, templateIn, type VolumePlan } from '../core/member-plan.ts';
import type { DeclaredAccess } from '../core/observed/users.ts';
import type { MemberView, ObservedWorkload } from '../core/observed.ts';
import { secretOf } from '../features/tls/io/secret-of.ts';
import { securedPorts, withPeerTls, withRecordedTls } from '../features/tls/secret-names.ts';
import type { Platform, PlatformObserved, Snapshot } from '../platform.ts';
import { founderVariables } from '../resources/founder-password.ts';
import { restoreHash } from '../resources/founder-restore.ts';
import { maybeOrdinal } from '../resources/names.ts';
import { quotaFileName, quotaFileVariable } from '../resources/quota-file.ts';
import { serverFlags } from '../resources/server-flags.ts';
import { tlsFlags } from '../resources/tls-flags.ts';
import { peerSecretName, serverSecretName } from '../resources/tls-names.ts';
import { addressConflict, portConflict } from './address-check.ts';
import { type ClientAccess, clientAccess } from './client-access.ts';
import { DeclaredObjects } from './declared-objects.ts';
import { FirstQuorum } from './first-quorum.ts';
import { replaceFile, safeJoin } from './folder-files.ts';
import { restoreArguments, restoredIn } from './local-backup.ts';
import { LocalFollower } from './local-follower.ts';
import { LocalSecrets } from './local-secrets.ts';
import { LocalTrial } from './local-trial.ts';
import { LocalVolumes } from './local-volumes.ts';
import { loopbackUrls, probesOf } from './loopback-addresses.ts';
import { recordFileOf } from './process-record.ts';
import {
  type LocalState,
  type LocalWorkload,
  mismatchOf,
  persistedStatusText,
  readState,
  writeState,
} from './state-file.ts';
import { type ProcessPlan, Supervisor } from './supervisor.ts';
import { LocalUpdateBackup } from './update-backup.ts';

export type LocalClusterOptions = {
  readonly dir: string;
  readonly clusterName: string;
  readonly basePort: number;
  /** Returns the current manifest's cluster. It is not called during construction. */
  readonly cluster: () => EtcdCluster;
  /** Program and leading arguments that start `etcd-ts`. */
  readonly program: readonly string[];
  /** False for `--no-failover`. */
  readonly fastFailover?: boolean;
  readonly clock: Clock;
  /** Called on any change that could affect a failover or the next reconcile pass. */
  readonly onChange: () => void;
  /** Reports an action to the user. */
  readonly onEvent: (message: string) => void;
  /** Reports a failure, which may recur in every pass. */
  readonly onFailure: (message: string) => void;
};

/** Hidden events: those about Kubernetes objects, and those that are printed in another form. */
const hiddenEvents: ReadonlySet<string> = new Set([
  'ServiceApplied',
  'DisruptionBudgetApplied',
  'PassedOver',
  'Refused',
  'EvenSize',
  'RestoreNotStarted',
  'MemberSilent',
  'StoreDamaged',
  'QuotasApplied',
  ...Object.keys(warningSections['Prefix quotas']),
]);

/**
 * Runs a cluster on this machine for `etcd-ts up`, with the same observations and actions as on
 * Kubernetes. A supervised process replaces a StatefulSet (the workload), a directory a volume
 * claim, and a file the API server. A run is one invocation of `etcd-ts up`.
 */
export class LocalCluster implements Platform {
  readonly #options: LocalClusterOptions;
  readonly #stateFile: string;
  readonly #volumes: LocalVolumes;
  readonly #secrets: LocalSecrets;
  readonly #trial: LocalTrial;
  readonly #backup: LocalUpdateBackup;
  readonly #follower: LocalFollower;
  readonly #supervisors = new Map<string, Supervisor>();
  readonly #firstQuorum: FirstQuorum;
  readonly users: DeclaredObjects;
  readonly objects: Platform['objects'];
  #state: LocalState;
  #savedStatus = '';
  #stopping = false;

  constructor(options: LocalClusterOptions) {
    this.#options = options;
    this.#stateFile = join(options.dir, 'up-state.json');
    this.#volumes = new LocalVolumes(options.dir);
    this.#trial = new LocalTrial(options);
    this.#backup = new LocalUpdateBackup(options);
    this.#state = readState(this.#stateFile) ?? {
      uid: randomUUID(),
      clusterName: options.clusterName,
      basePort: options.basePort,
      workloads: [],
      objects: [],
      status: undefined,
    };
    const { dir, clock, onEvent } = options;
    const secrets = new LocalSecrets(join(dir, 'secrets'), this.#state.uid);
    this.#secrets = secrets;
    this.#follower = new LocalFollower(options, (name) => secrets.folderOf(name));
    this.#firstQuorum = new FirstQuorum(clock.wallMs());
    this.users = new DeclaredObjects(
      join(dir, 'declared.json'),
      () => isoSeconds(clock.wallMs()),
      onEvent,
    );
    this.objects = {
      get: async (resource, name) =>
        resource.kind === 'Secret' ? await secrets.get(resource, name) : undefined,
      list: async () => ({ items: [], resourceVersion: '' }),
      create: secrets.create.bind(secrets),
      mergePatch: this.users.mergePatch,
    };
  }

  /**
   * Starts the members of an earlier run. A formed cluster is never bootstrapped again: two members
   * with emptied disks could form a quorum before the member with the data answers.
   */
  start(): void {
    if (this.#hasFormed) this.#settle(this.#plans.map(({ name }) => name));
    for (const plan of this.#plans) this.#supervise(plan);
  }

  get uid(): string {
    return this.#state.uid;
  }

  /** Why this directory's cluster cannot be run under this name and port; undefined when it can. */
  get mismatch(): string | undefined {
    return mismatchOf(this.#state, this.#options);
  }

  /**
   * Describes a port conflict of the current or initial members, with advice. Changing the base
   * port helps only before the members have recorded each other's addresses.
   */
  async conflict(size: number): Promise<string | undefined> {
    const { dir, basePort, clusterName } = this.#options;
    const [tls] = securedPorts(withPeerTls(this.#options.cluster()));
    const first = Array.from({ length: size }, (_, ordinal) => ({
      name: `${clusterName}-${ordinal}`,
      ...loopbackUrls(basePort, ordinal),
      tls,
    }));
    const conflict = await addressConflict(dir, this.#plans.length > 0 ? this.#plans : first);
    if (conflict === undefined) return undefined;
    return existsSync(this.#stateFile)
      ? `${conflict}; stop it: the members in ${dir} know each other by their ports`
      : `${conflict}; stop it or choose another --port`;
  }

  get status(): EtcdClusterStatus | undefined {
    return this.#state.status;
  }

  get workloads(): readonly LocalWorkload[] {
    return this.#state.workloads;
  }

  /** Whether a member has exited unexpectedly in this run. */
  get #hasFailed(): boolean {
    return [...this.#supervisors.values()].some((supervisor) => {
      const { restartCount, container } = supervisor.observed();
      return restartCount > 0 || container.state === 'terminated';
    });
  }

  /** The command that starts the member manually; undefined for an unknown name. */
  commandOf(memberName: string): readonly string[] | undefined {
    const plan = this.#planOf(memberName);
    if (plan === undefined) return undefined;
    const args = this.#processPlan(plan).args.slice(this.#options.program.length - 1);
    return [...invocationCommand(process, process.cwd()), ...args];
  }

  pidOf(memberName: string): number | undefined {
    return this.#supervisors.get(memberName)?.pid;
  }

  dataDirOf(memberName: string): string {
    return this.#volumes.dataDirOf(memberName);
  }

  /** The credentials that clients need; undefined if the cluster is open. */
  get clientAccess(): ClientAccess | undefined {
    return this.#accessTo(this.#options.cluster());
  }

  #accessTo(cluster: EtcdCluster): ClientAccess | undefined {
    const folderOf = (name: string) => this.#secrets.folderOf(name);
    return clientAccess(cluster, this.#plans, this.#state.status, folderOf);
  }

  declared(): DeclaredAccess {
    return this.users.all;
  }

  mayAct(): boolean {
    return !this.#stopping;
  }

  /** Keeps the status for the next pass, and persists it unless only volatile figures changed. */
  async writeStatus(_: EtcdCluster, computed: EtcdClusterStatus): Promise<boolean> {
    const status = this.#firstQuorum.shown(computed, this.#hasFailed, this.#options.clock.wallMs());
    this.#state = { ...this.#state, status };
    const lasting = persistedStatusText(status);
    if (lasting !== this.#savedStatus) this.#save({ status });
    this.#savedStatus = lasting;
    return true;
  }

  async record({ kind, metadata }: EventSubject, { reason, message }: EventNote): Promise<void> {
    const { onEvent, onFailure } = this.#options;
    if (reason === 'ActionFailed') onFailure(message);
    else if (!hiddenEvents.has(reason))
      onEvent(`${kind ? `${kind} ${metadata.name}` : reason}: ${message}`);
  }

  async observe(_: EtcdCluster, views: readonly MemberView[]): Promise<PlatformObserved> {
    const probe = async ({ plan }: LocalWorkload): Promise<void> => {
      const isForeign = views.some(
        ({ memberName, kind }) => memberName === plan.name && kind === 'foreign',
      );
      const isReady = !isForeign && (await isMemberReady(plan));
      this.#supervisors.get(plan.name)?.setReady(isReady);
    };
    await Promise.all(this.#state.workloads.map(probe));
    return { ...this.snapshot(), follower: this.#follower.observed };
  }

  snapshot(): Snapshot {
    const pods = [...this.#supervisors.values()].map((supervisor) => {
      const one = supervisor.observed();
      const resultFile = this.#volumes.resultFileOf(one.memberName);
      return { ...one, restored: this.#planOf(one.memberName)?.restore && restoredIn(resultFile) };
    });
    const targets = pods.flatMap(({ memberName, uid: podUid, container }) => {
      const plan = this.#planOf(memberName);
      // A dead process keeps its Failover.Observe stream, because the break and the refused
      // reconnect are the evidence for a failover.
      if (plan === undefined || container.state === 'waiting') return [];
      const isSecured = dialsTls(this.#options.cluster(), plan.tls?.client);
      const endpoint = isSecured ? securedUrl(plan.clientUrl) : plan.clientUrl;
      const urls = { endpoint, probesUrl: probesOf(plan) };
      return [{ memberName, podUid, ...urls, isRunning: true }];
    });
    return {
      pods,
      targets,
      takenNames: [],
      keptVolumes: [],
      foreignObjects: [],
      objects: this.#state.objects,
      workloads: this.#state.workloads.map(observedWorkload),
      volumes: this.#volumes.observed(),
      volumeReadings: this.#volumes.readings(),
      replacedVolumes: this.#volumes.replaced,
      trial: this.#trial.observed,
      updateBackup: this.#backup.observed,
    };
  }

  async execute(cluster: EtcdCluster, action: PlatformAction): Promise<void> {
    if (this.#stopping) throw new Error('stopping');
    switch (action.kind) {
      case 'apply-object':
        return this.#rememberObject(action.object, action.hash);
      case 'ensure-volume':
        return this.#ensureVolume(action.volume);
      case 'delete-network-policy':
      case 'label-volume':
      case 'mark-volume':
      case 'modify-volume':
      case 'own-volume':
      case 'grow-volume':
      case 'adopt-volume':
      case 'run-member':
      case 'start-instance':
      case 'delete-instance':
      case 'refresh-instance':
      case 'mark-unready':
        return; // A directory has no size and no owner, and nothing else changes a process.
      case 'write-secret':
        return this.#secrets.write(secretOf(cluster, action.secret));
      case 'settle-member':
        return this.#settle([action.memberName]);
      case 'retain-volume':
        return this.#volumes.retain(action);
      case 'set-volume-aside':
        return this.#volumes.setAside(action.memberName, action.clusterId);
      case 'take-volume-back':
        return this.#volumes.takeBack(action.memberName, action.volumeName);
      case 'delete-volume':
        return this.#volumes.delete(action.memberName);
      case 'ensure-member':
        return await this.#ensureMember(action.member);
      case 'delete-member':
        return await this.#deleteMember(action.memberName);
      case 'record-volume':
        return this.#changePlans([action.memberName], () => ({ volumeId: action.volumeId }));
      case 'save-backup': {
        const endpoints = this.#plans.map(({ clientUrl }) => clientUrl);
        // The backup logs in as root, so it uses the default TLS, although a person is not told to
        // use it.
        const cluster = withRecordedTls({ ...this.#options.cluster(), status: this.#state.status });
        return this.#backup.save(action, this.#accessTo(cluster) ?? { endpoints });
      }
      case 'try-restore':
      case 'end-trial':
        return await this.#trial.execute(action);
      case 'run-follower':
      case 'stop-follower':
        return await this.#follower.execute(cluster, action);
    }
  }

  /** Stops the followers first and the leader last. */
  async stop(leaderName: string | undefined): Promise<void> {
    this.#stopping = true;
    this.#backup.end();
    const names = [...this.#supervisors.keys()];
    const followers = names.filter((name) => name !== leaderName);
    const stops = followers.map((name) => this.#supervisors.get(name)?.stop());
    await Promise.all([...stops, this.#trial.end(), this.#follower.stop()]);
    if (leaderName !== undefined) await this.#supervisors.get(leaderName)?.stop();
  }

  /** Kills all members without a graceful shutdown. */
  kill(): void {
    for (const supervisor of this.#supervisors.values()) supervisor.kill();
    this.#follower.kill();
  }

  async admit(name: string): Promise<void> {
    const ordinal = maybeOrdinal(this.#cluster, name) ?? 0;
    const place = { name, ...loopbackUrls(this.#options.basePort, ordinal) };
    const conflict = await addressConflict(this.#options.dir, [place]);
    if (conflict !== undefined) throw new Error(conflict);
  }

  /** The keys of a ConfigMap become files. After a crash in between, they are written again. */
  #rememberObject({ kind = '', metadata, data = {} }: V1ConfigMap, hash: string): void {
    for (const [key, text] of Object.entries(data))
      replaceFile(safeJoin(this.#options.dir, key), text);
    const name = metadata?.name ?? '';
    const uid = `${kind}/${name}`;
    const remembered = { kind, name, uid, hash, content: undefined, isBeingDeleted: false };
    const others = this.#state.objects.filter((one) => one.kind !== kind || one.name !== name);
    this.#save({ objects: [...others, remembered] });
  }

  /**
   * An initial member of a new cluster may start on data that the user has placed in its directory.
   * A joining or restored member may not.
   */
  #ensureVolume({ memberName, replaces }: VolumePlan): void {
    const isGiven = !this.#hasFormed && bootstrapSource(this.#cluster) === undefined;
    const aside = this.#volumes.ensure(memberName, isGiven ? 'as-found' : 'empty', replaces);
    if (aside === undefined) return;
    this.#options.onEvent(
      `${memberName} starts empty; the former contents of its folder are in ${aside}`,
    );
  }

  async #ensureMember(plan: MemberPlan): Promise<void> {
    const known = this.#state.workloads.find((workload) => workload.plan.name === plan.name);
    // With TLS the member needs one more port; do not stop it if that port is taken.
    if (known && known.plan.tls === undefined && plan.tls) {
      const conflict = await portConflict(plan.name, probesOf(plan));
      if (conflict !== undefined) throw new Error(conflict);
    }
    const workload: LocalWorkload = { uid: known?.uid ?? randomUUID(), plan };
    const others = this.#state.workloads.filter((other) => other.plan.name !== plan.name);
    // Persist before starting, so that the next run starts it after a crash in between.
    this.#save({
      workloads: [...others, workload].sort((a, b) => a.plan.ordinal - b.plan.ordinal),
    });
    const supervisor = this.#supervisors.get(plan.name);
    if (supervisor === undefined) this.#supervise(plan);
    else await supervisor.update(this.#processPlan(plan));
  }

  async #deleteMember(memberName: string): Promise<void> {
    await this.#supervisors.get(memberName)?.stop();
    this.#supervisors.delete(memberName);
    this.#save({
      workloads: this.#state.workloads.filter(({ plan }) => plan.name !== memberName),
    });
  }

  /** Running processes are untouched; the new arguments apply at their next start. */
  #settle(memberNames: readonly string[]): void {
    this.#changePlans(memberNames, ({ bootstrap }) => ({
      bootstrap: { ...bootstrap, initialClusterState: 'existing' },
      restore: undefined,
    }));
    for (const plan of this.#plans)
      this.#supervisors.get(plan.name)?.replan(this.#processPlan(plan));
  }

  #supervise(plan: MemberPlan): void {
    this.#supervisors.set(plan.name, new Supervisor(this.#processPlan(plan), this.#options));
  }

  #processPlan(plan: MemberPlan): ProcessPlan {
    const [command = '', ...leading] = this.#options.program;
    const dataDir = this.dataDirOf(plan.name);
    const resultFile = this.#volumes.resultFileOf(plan.name);
    const cluster = this.#options.cluster();
    const root = rootSecret(cluster);
    const password = join(this.#secrets.folderOf(root.name), root.key);
    const hasPassword = needsRootLogin(cluster) && existsSync(password);
    const first = restoreArguments(plan, dataDir, resultFile, hasPassword ? password : undefined);
    const secrets = { peer: peerSecretName(cluster), client: serverSecretName(cluster) };
    const tls = tlsFlags(cluster, plan.tls, (port) => this.#secrets.folderOf(secrets[port]));
    const flags = serverFlags(plan, {
      dataDir,
      listenPeerUrl: plan.peerUrl,
      listenClientUrl: plan.clientUrl,
      listenMetricsUrl: plan.tls && probesOf(plan),
    });
    return {
      memberName: plan.name,
      templateHash: plan.templateHash,
      recovery: plan.recovery,
      command,
      args: [...leading, 'server', ...browserFlags(plan), ...flags, ...tls],
      first: first && [...leading, ...first],
      env: {
        ...(plan.rootSecret && {
          [founderVariables.passwordFile]: password,
          [founderVariables.state]: plan.bootstrap.initialClusterState,
        }),
        ...(first && { [timedBumpVariable]: 'true' }),
        ...(plan.declaredNames && { [declaredNamesVariable]: plan.declaredNames }),
        [quotaFileVariable]: join(this.#options.dir, quotaFileName),
        ETCDTS_DRAIN_WHEN_UNHEALTHY: 'true',
        ETCDTS_COMPARE_MEMBERS_TIME: '24h',
        ETCDTS_FAST_FAILOVER: String(
          cluster.spec.fastFailover.enabled && this.#options.fastFailover !== false,
        ),
      },
      logFile: join(this.#options.dir, `${plan.name}.log`),
      recordFile: recordFileOf(this.#options.dir, plan.name),
    };
  }

  get #hasFormed(): boolean {
    return formedClusterId(this.#cluster) !== '';
  }

  get #cluster(): EtcdCluster {
    return { ...this.#options.cluster(), status: this.#state.status };
  }

  get #plans(): readonly MemberPlan[] {
    return this.#state.workloads.map(({ plan }) => plan);
  }

  #planOf(memberName: string): MemberPlan | undefined {
    return this.#plans.find(({ name }) => name === memberName);
  }

  #changePlans(names: readonly string[], change: (plan: MemberPlan) => Partial<MemberPlan>): void {
    const workloads = this.#state.workloads.map(({ uid, plan }) => ({
      uid,
      plan: names.includes(plan.name) ? { ...plan, ...change(plan) } : plan,
    }));
    this.#save({ workloads });
  }

  #save(change: Partial<LocalState>): void {
    this.#state = { ...this.#state, ...change };
    writeState(this.#stateFile, this.#state);
  }
}

/** A member that takes longer to answer its probe is not ready. */
const ANSWER_MS_MAX = 2_000;
const ANSWER_BYTES_MAX = 64 * 1024;

/** Queries the member's readiness endpoint. */
async function isMemberReady(plan: MemberPlan): Promise<boolean> {
  const signal = AbortSignal.timeout(ANSWER_MS_MAX);
  const answer = httpGet(`${probesOf(plan)}/readyz`, signal, ANSWER_BYTES_MAX);
  return (await answer.catch(() => undefined))?.ok === true;
}

/** A local workload never drifts: only this program changes it, and it does so at once. */
function observedWorkload({ uid, plan }: LocalWorkload): ObservedWorkload {
  const { name, ordinal, bootstrap, templateHash, image, volumeId, tls, recovery } = plan;
  return {
    name,
    uid,
    ordinal,
    bootstrap,
    templateHash,
    image,
    volumeId,
    tls,
    recovery,
    memberName: name,
    // 0.2.0 and earlier recorded no pod template.
    template: plan.podTemplate && templateIn(plan),
    address: { peerUrl: plan.peerUrl, clientUrl: plan.clientUrl },
    restoreHash: plan.restore && restoreHash(plan.restore),
    isAltered: false,
    replicas: 1,
    revision: undefined,
    isBeingDeleted: false,
  };
}

/**
 * Limits origins and hosts, because any page in a browser can reach loopback. The manifest's
 * options come later, and so take precedence.
 */
function browserFlags({ clientUrl }: MemberPlan): readonly string[] {
  return [`--cors=${new URL(clientUrl).origin}`, '--host-whitelist=localhost,127.0.0.1,::1'];
}
