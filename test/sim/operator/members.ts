/** The operator's connections to the world's members: reports, streams, logins and calls. */

import type { Method } from '../../../src/client/channel.ts';
import { dialsTls } from '../../../src/operator/core/client-tls.ts';
import type { ObservedStream } from '../../../src/operator/core/observed/failover.ts';
import type {
  MemberReport,
  MemberView,
  PublicReport,
} from '../../../src/operator/core/observed.ts';
import type { MemberCalls } from '../../../src/operator/member-client/member-client.ts';
import type {
  ConnectionOptions,
  Members,
  MemberTarget,
} from '../../../src/operator/member-client/member-connections.ts';
import type { UserCredentials } from '../../../src/operator/member-client/member-credentials.ts';
import {
  foreignReason,
  verifyIdentity,
} from '../../../src/operator/member-client/member-identity.ts';
import {
  isAccessDenied,
  isAuthRefusal,
  isWrongPassword,
} from '../../../src/operator/member-client/user-tokens.ts';
import { mentions } from '../../../src/proto/errors.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { clientsOf } from './clients.ts';
import type { World } from './cluster-model.ts';
import { clusterHandlers } from './etcd-calls.ts';
import { listOf, type Pod } from './objects.ts';
import type { Wire } from './platform.ts';
import { refuse } from './rpc.ts';
import { OldWorld } from './takeover-model.ts';
import { formatOf, releaseOf } from './updates.ts';

/**
 * What the operator sees of members with users while it has no token. With `no voters` their
 * metrics lack the voters, as those of Go etcd do, so that the status stands in for them.
 * A `certificate` names a user without rights, which gets
 * reports but no stream. A `closed port` is a peer port that the operator cannot reach.
 */
export const loginKinds = [
  'password',
  'no voters',
  'certificate',
  'password, closed port',
  'no voters, closed port',
] as const;

export type Reach = {
  readonly loginKind: (typeof loginKinds)[number];
  /** Whether this question to a running member is lost. */
  readonly isUnanswered: (memberName: string) => boolean;
};

export class WorldMembers implements Members {
  targets: readonly MemberTarget[] = [];
  views: readonly MemberView[] = [];
  readonly #world: World;
  readonly #wire: Wire;
  readonly #reach: Reach;
  readonly #options: ConnectionOptions;
  readonly #streams = new Map<string, ObservedStream>();

  constructor(world: World, wire: Wire, reach: Reach, options: ConnectionOptions) {
    this.#world = world;
    this.#wire = wire;
    this.#reach = reach;
    this.#options = options;
    options.tokens.join((user) => this.#logIn(user, false));
  }

  setTargets(targets: readonly MemberTarget[]): void {
    this.targets = targets;
  }

  whenCaughtUp(work: () => void): void {
    work();
  }

  get isStable(): boolean {
    const led = this.streams().filter(
      ({ state, last }) => state.kind === 'connected' && last?.leader,
    );
    return this.#world.hasQuorum && led.length === this.targets.length;
  }

  pingAll(): void {}

  async refreshViews(): Promise<void> {
    await this.#wire.read('Status', () => {});
    const views = [];
    for (const { memberName } of this.targets) views.push(await this.#view(memberName));
    this.views = views;
    // An old member that the takeover has scaled away is not asked, though its pod may still run.
    const world = this.#world;
    const set = world instanceof OldWorld ? world.statefulSet : undefined;
    // Helm may have raised the replicas again, but not the takeover's note.
    const counts = [set?.spec?.replicas, set?.metadata?.annotations?.['etcd-ts.dev/replicas']];
    for (const retired of counts.map((count) => `old-${count}`)) {
      if (world.processes.has(retired) && !views.some(({ memberName }) => memberName === retired))
        world.unanswered.add(retired);
    }
  }

  /** A stream needs a token when it opens, and keeps its last report when it breaks. */
  streams(): readonly ObservedStream[] {
    const { pods, workloads, clock, leader, term } = this.#world;
    const nowMs = clock.wallMs();
    for (const [memberName, known] of this.#streams) {
      const isRefused =
        !pods.get(memberName)?.stale && !this.#world.strains.has('unseen', memberName);
      // A dead node and a partition send no reset: the stream stays open until its keepalive fails.
      const isSilent = !isRefused && nowMs - (known.last?.receivedMs ?? 0) < 20_000;
      const state = { kind: 'broken', sinceMs: nowMs, isRefused } as const;
      if (!workloads.has(memberName)) this.#streams.delete(memberName);
      else if (known.state.kind !== 'broken' && !isSilent)
        this.#streams.set(memberName, { ...known, state });
    }
    for (const [memberName, pod] of pods) {
      const { uid: podUid, memberId } = pod;
      const volume = this.#world.volumeOf(memberId);
      if (!this.#isReachable(memberName) || volume === undefined) continue;
      const isOpen = this.#streams.get(memberName)?.podUid === podUid;
      if (!isOpen && !this.#hasToken(memberName, podUid)) continue;
      const isLed = this.#world.runs(memberId);
      // A member reports the end of its log only along with another change.
      const told = isOpen ? this.#streams.get(memberName)?.last : undefined;
      const holds = isLed && this.#world.hasQuorum && told?.leader === leader && told.term === term;
      const lastIndex = holds ? told.lastIndex : volume.index;
      const last = {
        memberId,
        leader: isLed ? leader : 0n,
        term,
        storageWarnings: [],
        lastTerm: volume.term,
        lastIndex,
        receivedMs: nowMs,
        ...(this.#world.replica.isActiveOn(volume) && { isReplica: true as const }),
        ...this.#world.findings.report(volume),
        dataFormat: formatOf(pod),
        release: releaseOf(pod),
        clients: clientsOf(this.#world, pod),
        millisSinceLeaderHeard: isLed ? this.#leaderSilenceMs(memberId) : 60_000,
      };
      const state = { kind: 'connected', sinceMs: 0 } as const;
      this.#streams.set(memberName, { memberName, podUid, state, last });
    }
    return [...this.#streams.values()];
  }

  /** A leader that is cut off from the operator reaches only a bare quorum in time. */
  #leaderSilenceMs(memberId: bigint): number {
    const world = this.#world;
    if (!world.hasQuorum) return world.clock.wallMs() - world.ledMs;
    const voters = world.voters();
    const leader = voters.find(({ id }) => id === world.leader);
    if (leader === undefined || !world.strains.has('unseen', leader.name)) return 0;
    const followers = voters.filter((one) => one !== leader && world.runs(one.id));
    const late = followers.slice(Math.floor(voters.length / 2));
    return late.some(({ id }) => id === memberId) ? 900 : 0;
  }

  readonly clientOf = (name: string): MemberCalls | undefined => {
    if (!this.targets.some(({ memberName }) => memberName === name)) return undefined;
    const call = async <Q, R>(method: Method<Q, R>, request: Q, how: 'read' | 'write') => {
      const pod = await this.#enter(name).catch((error: unknown) => {
        this.#world.isLoginRefused ||= isAuthRefusal(error);
        // Like Status, this call needs a user, but no role.
        const isServed = method.path === methods.Replica.ReplicaState.path && this.#isUser(error);
        const known = this.#world.processes.get(name);
        if (isServed && known !== undefined) return known;
        throw error;
      });
      const rpc = method.path.slice(method.path.lastIndexOf('/') + 1);
      return await this.#wire[how](rpc, () => this.#answer(name, pod, method, request), name);
    };
    return {
      // Without quotas this call draws no fault, so that the fixed seeds keep their stories.
      read: (method, request) =>
        method.path === methods.Top.Space.path && !this.#world.quotas.isOn
          ? Promise.reject(new Error('unknown service'))
          : call(method, request, 'read'),
      change: async (method, request) => {
        const expected = this.#options.expected(name);
        if (expected === undefined) throw new Error('no member is expected at this address');
        verifyIdentity(expected, this.#identity());
        const isLong = /\/(Compact|Defragment)$/.test(method.path);
        const response = await call(method, request, 'write');
        if (isLong) await this.#world.store.slowDisk;
        return response;
      },
      tryLogin: (user) =>
        this.#logIn(user, false).then(
          () => 'let in' as const,
          (error: unknown) => {
            if (!isWrongPassword(error)) throw error;
            return mentions(error, 'NoPasswordUser') ? 'has no password' : 'wrong password';
          },
        ),
    };
  };

  #answer<Q, R>(name: string, { memberId }: Pod, method: Method<Q, R>, request: Q): R {
    const world = this.#world;
    const { path } = method;
    if (this.#isLearner(memberId)) refuse('NotSupportedForLearner');
    const isLocal =
      path === methods.Failover.ForgetLeader.path ||
      (path === methods.Replica.ReplicaState.path &&
        Reflect.get(request as object, 'serializable'));
    if (!(world.hasQuorum && world.runs(memberId)) && !isLocal) refuse('NoLeader');
    const handlers = path.includes('.Auth/')
      ? world.auth.handlers()
      : clusterHandlers(world, name, memberId);
    const answer = handlers.find(([one]) => one === path)?.[1];
    if (answer === undefined) world.accuse(`calls ${path}, which the world does not answer`);
    const response = answer?.(request as never) ?? {};
    const { user } = this.#options.credentials(name);
    if (path === methods.Auth.AuthEnable.path && !(user && world.auth.isRoot(user))) {
      world.accuse('locks itself out');
    }
    return response as R;
  }

  /** Connects, and logs in where the member asks for that, with the operator's own token cache. */
  async #enter(name: string): Promise<Pod> {
    const { tokens, credentials } = this.#options;
    const pod = this.#world.processes.get(name);
    if (pod === undefined || !this.#isReachable(name)) throw new Error('connection refused');
    for (let logins = 0; ; logins += 1) {
      const { user } = credentials(name);
      const token = tokens.tokenOf(user);
      try {
        this.#world.auth.requireRoot(token, pod.uid);
        return pod;
      } catch (error) {
        if (!tokens.needsNewToken(error, token) || user === undefined || logins === 8) throw error;
        const logIn = (one: UserCredentials) => this.#logIn(one, this.#isLearner(pod.memberId));
        await tokens.renew(user, token, logIn).catch((cause: unknown) => {
          throw new Error(`${(error as Error).message}; no login as ${user.name}`, { cause });
        });
      }
    }
  }

  async #logIn(user: UserCredentials, isLearner: boolean): Promise<string> {
    const world = this.#world;
    await Promise.resolve();
    if (isLearner) refuse('NotSupportedForLearner');
    if (!world.hasQuorum) refuse('NoLeader');
    const running = [...world.processes.values()].filter(({ memberId }) => memberId !== 0n);
    return world.auth.logIn(
      user,
      running.map(({ uid }) => uid),
      `token-${world.nextId()}`,
    );
  }

  /** Whether a caller whom this error denies root's rights is still a user. */
  #isUser(error: unknown): boolean {
    const hasCertificate = this.#reach.loginKind === 'certificate';
    return isAccessDenied(error) && (hasCertificate || mentions(error, 'PermissionDenied'));
  }

  #hasToken(name: string, podUid: string): boolean {
    const { tokens, credentials } = this.#options;
    try {
      this.#world.auth.requireRoot(tokens.tokenOf(credentials(name).user), podUid);
      return true;
    } catch {
      return false;
    }
  }

  #isReachable(name: string): boolean {
    const pod = this.#world.processes.get(name);
    if (pod === undefined || pod.memberId === 0n || pod.stopping > 0) return false;
    if (this.#world.strains.has('unseen', name)) return false;
    return (
      !dialsTls(this.#world.cluster, pod.tls?.client) ||
      this.#options.credentials(name).tls !== undefined
    );
  }

  #isLearner(memberId: bigint): boolean {
    return this.#world.members.some(({ id, isLearner }) => id === memberId && isLearner);
  }

  #identity() {
    const { clusterId, members } = this.#world;
    return { clusterId, peerUrls: members.map(({ peerUrl }) => peerUrl) };
  }

  async #view(memberName: string): Promise<MemberView> {
    const pod = this.#world.processes.get(memberName);
    const silent = { kind: 'unreachable', memberName, reason: 'connection refused' } as const;
    // A new operator whose read of its certificate has failed can ask no member with TLS.
    const isUnasked =
      dialsTls(this.#world.cluster, pod?.tls?.client) && !this.#options.credentials(memberName).tls;
    if (isUnasked || this.#world.strains.has('unseen', memberName))
      this.#world.unanswered.add(memberName);
    if (pod === undefined || !this.#isReachable(memberName)) return silent;
    if (this.#reach.isUnanswered(memberName)) {
      this.#world.trace.push(`  ${memberName} does not answer`);
      this.#world.unanswered.add(memberName);
      return silent;
    }
    let report = this.#report(memberName, pod.memberId);
    try {
      await this.#enter(memberName);
    } catch (error) {
      if (!isAccessDenied(error)) throw error;
      this.#world.isLoginRefused ||= isAuthRefusal(error);
      const shown = this.#publicReport(report);
      // Status and the member list need a user, but no role.
      if (this.#isUser(error)) {
        if (!shown.hasLeader) report = { ...report, lacksLogin: true, logEnd: shown.logEnd };
      } else if (isAuthRefusal(error)) return { kind: 'public', memberName, report: shown };
      else {
        const peerUrls = shown.members?.flatMap((one) => one.peerUrls);
        const leaderless = shown.hasLeader ? undefined : shown;
        return { ...silent, reason: 'no login', leaderless, peerUrls };
      }
    }
    const expected = this.#options.expected(memberName);
    const reason = expected && foreignReason(expected, this.#identity());
    return reason === undefined
      ? { kind: 'reported', memberName, report }
      : { kind: 'foreign', memberName, reason };
  }

  /** Followers name a dead leader until the next tick, but confirm no list. */
  #report(name: string, memberId: bigint): MemberReport {
    const { clusterId, term, store } = this.#world;
    const leader = this.#world.runs(memberId) ? this.#world.leader : 0n;
    const hasQuorum = this.#world.hasQuorum && leader !== 0n;
    const isLearner = this.#isLearner(memberId);
    const index = this.#world.indexOf(memberId);
    const { members, lags } = this.#listOf(memberId);
    // A learner shows its list only on its peer port, which is read when it has no leader.
    const hasList = !isLearner || (leader === 0n && !this.#world.isPeerPortClosed);
    return {
      clusterId,
      memberId,
      leader,
      term,
      isLearner,
      version: '3.7.0',
      raftIndex: index,
      raftAppliedIndex: Math.max(0, index - Number(lags)),
      revision: this.#world.replica.revisionOf(this.#world.volumeOf(memberId)),
      ...store.report(name, memberId, this.#world.voters().length),
      memberList: hasList ? { isConfirmed: hasQuorum, members } : undefined,
    };
  }

  /** A linearizable read brings a member's list up to date. */
  #listOf(memberId: bigint) {
    const world = this.#world;
    const own = world.hasQuorum && world.runs(memberId) ? undefined : world.lists.of(memberId);
    return { members: listOf(own ?? world.members), lags: own !== undefined };
  }

  #publicReport(report: MemberReport): PublicReport {
    const world = this.#world;
    const { memberId, raftIndex, raftAppliedIndex, revision, version, isLearner, leader } = report;
    const logEnd = { term: world.volumeOf(memberId)?.term ?? 0, index: raftIndex };
    const { members } = this.#listOf(memberId);
    const voterIds = members.flatMap((one) => (one.isLearner ? [] : one.id));
    return {
      memberId,
      raftIndex,
      raftAppliedIndex,
      revision,
      version,
      isLearner,
      dbSize: report.dbSize,
      dbSizeInUse: report.dbSizeInUse,
      hasQuorum: world.hasQuorum && leader !== 0n,
      hasLeader: leader !== 0n,
      isLeader: leader === memberId,
      members: world.isPeerPortClosed ? undefined : members,
      alarms: report.alarms,
      errors: report.errors,
      logEnd,
      ...(!this.#reach.loginKind.startsWith('no voters') && { voterIds }),
    };
  }
}
